using System.Data.Common;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha.Simulation.Tests;

/// <summary>Stores one effect for each message, and often fails after it has saved.</summary>
public sealed class Handler(BankDb db, Dice dice) : IMessageHandler<Posted>, IMessageHandler<Booked>
{
    public Task HandleAsync(Posted message, MessageContext context, CancellationToken cancellationToken) =>
        ApplyAsync(message.Token, context);

    public Task HandleAsync(Booked message, MessageContext context, CancellationToken cancellationToken) =>
        ApplyAsync(message.Token, context);

    private async Task ApplyAsync(string token, MessageContext context)
    {
        if (dice.OneIn(10))
        {
            await Savepoint(context, open => open.SaveAsync("trial"), seen => seen.CreateSavepointAsync("trial"));
            Add(token, context);
            await db.SaveChangesAsync();
            await Savepoint(
                context,
                open => open.RollbackAsync("trial"),
                seen => seen.RollbackToSavepointAsync("trial")
            );
            db.ChangeTracker.Clear();
        }
        Add(token, context);
        if (dice.OneIn(2))
            await dice.Either(() => db.SaveChanges(), () => db.SaveChangesAsync());
        switch (dice.Next(40))
        {
            case 0:
                throw new PlannedFailure();
            case 1: // an inner transaction that is not committed
                await (await db.Database.BeginTransactionAsync()).DisposeAsync();
                break;
            case 2: // a swallowed error, which aborts a transaction of PostgreSQL
                await Assert.ThrowsAnyAsync<DbException>(() => db.Database.ExecuteSqlRawAsync("SELECT no_such_column"));
                break;
        }
    }

    // Only the handler of Booked names a level, and so may bypass its context.
    private Task Savepoint(
        MessageContext context,
        Func<DbTransaction, Task> unseen,
        Func<IDbContextTransaction, Task> seen
    ) => context.Name == BankDb.BookedName ? unseen(context.Transaction) : seen(db.Database.CurrentTransaction!);

    private void Add(string token, MessageContext context)
    {
        var effect = db.Add(
            new Effect
            {
                Message = context.Name,
                Account = context.Aggregate.Key,
                Token = token,
            }
        ).Entity;
        effect.Events.Add(new Applied(effect.Attempt));
        if (context.Name == BankDb.PostedName)
            db.Enqueue(new Booked(token), new AggregateKey("book", effect.Account));
    }
}

/// <summary>Fails some deliveries after their commit, so that they come again.</summary>
public sealed class LostAcknowledgements(Dice dice, Action<Note> record) : IMessageMiddleware
{
    public async Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken)
    {
        await next();
        if (!dice.OneIn(25))
            return;
        record(new(Fact.AcknowledgementLost));
        throw new PlannedFailure();
    }
}
