using System.Threading.Channels;

return await new PlainSide().RunAsync();

/// <summary>EF Core alone, which stores no messages. Unless it is a producer, it hands them to a handler in memory: that is the application's own work.</summary>
internal sealed class PlainSide : Side
{
    private readonly Channel<Charge> charges = Channel.CreateUnbounded<Charge>();

    protected override Task StartAsync(IHost host)
    {
        _ = Task.Run(() => HandleAsync(host.Services));
        return host.StartAsync();
    }

    // Each has a transaction, as with an outbox.
    protected override async Task CommitAsync(
        IServiceProvider scope,
        Shop db,
        IAccountMessage[] messages,
        bool inTransaction
    )
    {
        if (Mode == "producer")
        {
            await base.CommitAsync(scope, db, messages, inTransaction);
            return;
        }
        db.Database.AutoSavepointsEnabled = false;
        await base.CommitAsync(scope, db, messages, inTransaction: true);
        foreach (var message in messages)
            await charges.Writer.WriteAsync((Charge)message);
    }

    private async Task HandleAsync(IServiceProvider services)
    {
        await foreach (var charge in charges.Reader.ReadAllAsync())
        {
            await using var scope = services.CreateAsyncScope();
            var db = scope.ServiceProvider.GetRequiredService<Shop>();
            db.Database.AutoSavepointsEnabled = false;
            await using var transaction = await db.Database.BeginTransactionAsync();
            await Batch.Current.ApplyAsync(charge, db);
            await db.SaveChangesAsync();
            await transaction.CommitAsync();
        }
    }
}
