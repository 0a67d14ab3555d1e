// What every module has. A module's messages go to the next module, whose handlers store an effect and send the message of the next step.
using Microsoft.EntityFrameworkCore;
using Trilha;

record Work(int Account, int Number, int WorkMs);

abstract record Message(int Step, Work Work);

[PrimaryKey(nameof(Account), nameof(Number))]
sealed record Entry(int Account, int Number);

sealed record Effect(long Id, int Account, int Step, int Number, int Attempt, string Host);

/// <summary>The next release renames the destination of the module that RENAMED names.</summary>
static class Release
{
    public static string? FormerNameOf(string module) =>
        module == Environment.GetEnvironmentVariable("RENAMED") ? module : null;

    public static string DestinationOf(string module) => FormerNameOf(module) is null ? module : $"{module}-renamed";
}

abstract class ModuleDb(DbContextOptions options, string schema) : DbContext(options)
{
    public void Send(int step, Work work)
    {
        if (MessageOf(step, work) is { } message)
            this.Enqueue(message, new AggregateKey("account", $"{work.Account}"));
    }

    /// <summary>Returns null after the last step.</summary>
    protected abstract Message? MessageOf(int step, Work work);

    protected override void OnModelCreating(ModelBuilder modelBuilder)
    {
        modelBuilder.Entity<Entry>().ToTable("entries", schema);
        modelBuilder.Entity<Effect>().ToTable("effects", schema);
    }
}

sealed class Handler<TDb, TMessage>(TDb db) : IMessageHandler<TMessage>
    where TDb : ModuleDb
    where TMessage : Message
{
    public async Task HandleAsync(TMessage message, MessageContext context, CancellationToken cancellationToken)
    {
        var (step, work) = message;
        if (work.WorkMs < 0)
            throw new MessageRejectedException("The test asked for a dead letter.");
        if (work.WorkMs == Bugs.Unbookable && step == 2)
            await Bugs.BookAsync(db, work);
        if (work.WorkMs < Bugs.Unbookable)
            await Task.Delay(work.WorkMs, cancellationToken);
        else if (work.WorkMs == Bugs.Marked && step == 1)
            await Bugs.MailAsync(db, work);
        db.Add(new Effect(0, work.Account, step, work.Number, context.Attempt, Environment.MachineName));
        db.Send(step + 1, work);
    }
}
