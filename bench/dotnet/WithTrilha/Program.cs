using Trilha;

return await new TrilhaSide().RunAsync();

/// <summary>Default settings, which run 16 handlers at once.</summary>
internal sealed class TrilhaSide : Side
{
    protected override void Configure(HostApplicationBuilder builder)
    {
        base.Configure(builder);
        builder.Services.AddTrilha<Shop>("shop", t =>
            t.CollectFrom<Order>(order => order.Events, order => order.Events.Clear())
                .Message<Charge>("shop.charge", to: "shop")
                .Handle<Charge, Handler>()
                .Message<Step>("shop.step", to: "shop")
                .Handle<Step, Handler>()
        );
        if (Mode != "producer")
            builder.Services.AddTrilhaRelay();
    }

    protected override async Task StartAsync(IHost host)
    {
        if (Installs)
            await host.Services.GetRequiredService<TrilhaOutbox>().InstallAsync();
        await host.StartAsync();
    }

    protected override Task CommitAsync(IServiceProvider scope, Shop db, IAccountMessage[] messages, bool inTransaction)
    {
        foreach (var message in messages)
            db.Enqueue(message, new AggregateKey("account", $"{message.Account}"));
        return base.CommitAsync(scope, db, messages, inTransaction);
    }
}

internal sealed class Handler(Shop db) : IMessageHandler<Charge>, IMessageHandler<Step>
{
    public Task HandleAsync(Charge message, MessageContext context, CancellationToken cancellationToken) =>
        Batch.Current.ApplyAsync(message, db);

    public Task HandleAsync(Step message, MessageContext context, CancellationToken cancellationToken) =>
        Batch.Current.ApplyAsync(message, db);
}
