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
        for (var n = 1; n < 5 && Mode == "five"; n++)
        {
            var destination = $"step-{n}";
            builder.Services.AddTrilha<Shop>("shop", t =>
                t.Message<Step>("shop.step", to: destination).HandleAt<Step, Handler>(destination)
            );
        }
        ((IIdleModules)new IdleModules(builder.Services)).AddAll();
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

    /// <summary>Each has its own outbox, and is the destination of one message.</summary>
    private sealed class IdleModules(IServiceCollection services) : IIdleModules
    {
        public void Add<T>(string name) =>
            services
                .AddDbContext<IdleDb<T>>(
                    options => options.UseNpgsql(Database),
                    optionsLifetime: ServiceLifetime.Singleton
                )
                .AddTrilha<IdleDb<T>>(name, t =>
                    t.Message<Unsent<T>>($"{name}.unsent", to: name).Handle<Unsent<T>, IdleHandler<T>>()
                );
    }
}

internal sealed record Unsent<T>(int Number);

internal sealed class IdleHandler<T> : IMessageHandler<Unsent<T>>
{
    public Task HandleAsync(Unsent<T> message, MessageContext context, CancellationToken cancellationToken) =>
        Task.CompletedTask;
}

internal sealed class Handler(Shop db) : IMessageHandler<Charge>, IMessageHandler<Step>
{
    public Task HandleAsync(Charge message, MessageContext context, CancellationToken cancellationToken) =>
        Batch.Current.ApplyAsync(message, db);

    public Task HandleAsync(Step message, MessageContext context, CancellationToken cancellationToken) =>
        Batch.Current.ApplyAsync(message, db);
}
