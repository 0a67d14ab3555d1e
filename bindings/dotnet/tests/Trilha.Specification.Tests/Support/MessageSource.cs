using System.Runtime.CompilerServices;
using System.Transactions;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha.Specification.Tests;

public sealed record Saved(Guid Id);

public sealed record Noticed;

/// <summary>Gives every save a message, and asserts after the save that the outbox has it.</summary>
/// <remarks>Each changed entity raises it, so all the suites' key types name an aggregate, and a save whose context commits it has post-commit events too.</remarks>
public sealed class MessageSource(ScratchDatabase database) : SaveChangesInterceptor
{
    private const string Module = "suite";

    private readonly ConditionalWeakTable<object, object[]> events = [];
    private (Saved Message, long Copies)? expected;

    public long Committed => (long)database.Execute(CountAll)!;

    private string CountAll => $"SELECT count(*) FROM {database.Outbox(Module, "outbox_message")}";

    public DbContextOptionsBuilder UseModule(DbContextOptionsBuilder options) =>
        options.UseTrilha<DbContext>(Module, t =>
            t.CollectFrom<object>(
                    entity => events.TryGetValue(entity, out var raised) ? raised : null,
                    entity => events.Remove(entity)
                )
                .Message<Saved>("suite.saved")
                .AfterCommit<Noticed>((_, _) => Task.CompletedTask)
        );

    public override InterceptionResult<int> SavingChanges(DbContextEventData eventData, InterceptionResult<int> result)
    {
        var (context, message) = (eventData.Context!, new Saved(Guid.NewGuid()));
        var changed = context.ChangeTracker.Entries().Where(entry => entry.State != EntityState.Unchanged).ToList();
        object[] raised = HasOwnCommit(context) ? [message, new Noticed()] : [message];
        foreach (var entry in changed)
            events.AddOrUpdate(
                entry.Entity,
                [.. events.TryGetValue(entry.Entity, out var unsaved) ? unsaved : [], .. raised]
            );
        if (changed.Count == 0)
            context.Enqueue(message, new AggregateKey("save", $"{message.Id}"));
        // This interceptor is the last, so a result means that another one has suppressed the save.
        expected = (message, result.HasResult ? 0 : Math.Max(changed.Count, 1));
        return result;
    }

    public override int SavedChanges(SaveChangesCompletedEventData eventData, int result)
    {
        var facade = eventData.Context!.Database;
        var (message, copies) = expected!.Value;
        expected = null;
        // A scope is SERIALIZABLE, so this scan would make two of them conflict. Those cases count their messages afterwards.
        if (Transaction.Current is not null)
            return result;
        // Most cases never commit, so only their own connection sees the message.
        facade.OpenConnection();
        using var command = facade.GetDbConnection().CreateCommand();
        command.Transaction = facade.CurrentTransaction?.GetDbTransaction();
        command.CommandText = $"{CountAll} WHERE CAST(payload AS text) LIKE '%{message.Id}%'";
        var stored = (long)command.ExecuteScalar()!;
        facade.CloseConnection();
        Assert.Equal(copies, stored);
        return result;
    }

    public override ValueTask<InterceptionResult<int>> SavingChangesAsync(
        DbContextEventData eventData,
        InterceptionResult<int> result,
        CancellationToken cancellationToken = default
    ) => new(SavingChanges(eventData, result));

    public override ValueTask<int> SavedChangesAsync(
        SaveChangesCompletedEventData eventData,
        int result,
        CancellationToken cancellationToken = default
    ) => new(SavedChanges(eventData, result));

    private static bool HasOwnCommit(DbContext context) =>
        context.Database.CurrentTransaction is RelationalTransaction open
            ? IsOwned(open)
            : Transaction.Current is null && context.Database.GetEnlistedTransaction() is null;

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_transactionOwned")]
    private static extern ref bool IsOwned(RelationalTransaction transaction);
}
