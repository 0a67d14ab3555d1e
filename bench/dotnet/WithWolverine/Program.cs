using JasperFx;
using JasperFx.CodeGeneration;
using Wolverine;
using Wolverine.EntityFrameworkCore;
using Wolverine.Postgresql;
using Wolverine.Runtime;
using Wolverine.Transports;

WolverineSide side = new(args.Length > 0 ? TypeLoadMode.Dynamic : TypeLoadMode.Static);
return await (args.Length > 0 ? side.Build().RunJasperFxCommands(args) : side.RunAsync());

/// <summary>As Wolverine's guides advise for production: mapped envelopes, singleton options, transactional middleware and code that was generated before.</summary>
internal sealed class WolverineSide(TypeLoadMode code) : Side
{
    protected override void Configure(HostApplicationBuilder builder) =>
        builder.UseWolverine(options =>
        {
            options.ApplicationAssembly = typeof(ShopHandler).Assembly;
            options.CodeGeneration.TypeLoadMode = code;
            options.PersistMessagesWithPostgresql(Database, "wolverine");
            options.Services.AddDbContextWithWolverineIntegration<Shop>(
                context => context.UseNpgsql(Database),
                "wolverine"
            );
            ((IIdleModules)new IdleModules(options.Services)).AddAll();
            options.Policies.AutoApplyTransactions();
            options.Policies.UseDurableLocalQueues();
            if (!Installs)
                options.AutoBuildMessageStorageOnStartup = AutoCreate.None;
            if (Mode is "16" or "tuned")
                options.LocalQueueFor<Charge>().MaximumParallelMessages(16);
            if (Mode != "partitioned")
                return;
            options
                .MessagePartitioning.ByMessage<IAccountMessage>(message => $"{message.Account}")
                .PublishToPartitionedLocalMessaging("accounts", 4, topology =>
                {
                    topology.MessagesImplementing<IAccountMessage>();
                    topology.ConfigureQueues(queue => queue.UseDurableInbox());
                });
        });

    // A paused queue leaves its messages in their table.
    protected override async Task StartAsync(IHost host)
    {
        await host.StartAsync();
        if (Mode != "producer")
            return;
        var queue = host
            .Services.GetRequiredService<IWolverineRuntime>()
            .Endpoints.GetOrBuildSendingAgent(new("local://bench.charge"));
        await ((IListenerCircuit)queue).PauseAsync(TimeSpan.FromHours(1));
    }

    protected override async Task CommitAsync(
        IServiceProvider scope,
        Shop db,
        IAccountMessage[] messages,
        bool inTransaction
    )
    {
        var outbox = scope.GetRequiredService<IDbContextOutbox<Shop>>();
        await using var transaction = inTransaction ? await db.Database.BeginTransactionAsync() : null;
        foreach (var message in messages)
            await outbox.PublishAsync(message);
        await outbox.SaveChangesAndFlushMessagesAsync(); // also commits
    }

    /// <summary>All contexts share one message store.</summary>
    private sealed class IdleModules(IServiceCollection services) : IIdleModules
    {
        public void Add<T>(string name) =>
            services.AddDbContextWithWolverineIntegration<IdleDb<T>>(
                context => context.UseNpgsql(Database),
                "wolverine"
            );
    }
}

public static class ShopHandler
{
    public static Task Handle(Charge message, Shop db) => Batch.Current.ApplyAsync(message, db);

    public static Task Handle(Step message, Shop db) => Batch.Current.ApplyAsync(message, db);
}
