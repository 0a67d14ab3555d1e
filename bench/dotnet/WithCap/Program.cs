using DotNetCore.CAP;
using DotNetCore.CAP.Internal;
using DotNetCore.CAP.Persistence;
using DotNetCore.CAP.Transport;

return await new CapSide().RunAsync();

/// <summary>Only CAP's save, because its delivery needs a broker. It always takes an explicit transaction.</summary>
internal sealed class CapSide : Side
{
    protected override void Configure(HostApplicationBuilder builder)
    {
        base.Configure(builder);
        builder.Services.AddCap(options => options.UsePostgreSql(Database));
        builder.Services.AddSingleton<IDispatcher, NoDispatcher>();
    }

    protected override Task StartAsync(IHost host) =>
        host.Services.GetRequiredService<IStorageInitializer>().InitializeAsync(default);

    protected override async Task CommitAsync(
        IServiceProvider scope,
        Shop db,
        IAccountMessage[] messages,
        bool inTransaction
    )
    {
        var publisher = scope.GetRequiredService<ICapPublisher>();
        await using var transaction = db.Database.BeginTransaction(publisher);
        foreach (var message in messages)
            await publisher.PublishAsync("shop.charge", message);
        await db.SaveChangesAsync();
        await transaction.CommitAsync();
    }
}

/// <summary>Leaves committed messages in their table, as the other producers do.</summary>
internal sealed class NoDispatcher : IDispatcher
{
    public ValueTask StartAsync(CancellationToken stoppingToken) => default;

    public ValueTask EnqueueToPublish(MediumMessage message) => default;

    public ValueTask EnqueueToExecute(MediumMessage message, ConsumerExecutorDescriptor? descriptor = null) => default;

    public Task EnqueueToScheduler(MediumMessage message, DateTime publishTime, object? transaction = null) =>
        Task.CompletedTask;

    public void Dispose() { }
}
