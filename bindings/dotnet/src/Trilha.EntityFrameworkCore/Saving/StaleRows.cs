using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Knows the messages whose save has rolled back, although the context still takes its rows for saved.</summary>
/// <remarks>If the application repeats its work on them, EF Core finds nothing to write, and only the message would be stored.</remarks>
internal sealed class StaleRows
{
    private readonly HashSet<IUpdateEntry> reloaded = [];
    private Dictionary<object, Save> stored = [];
    private TransactionRecord? transaction;

    public void Saved(SaveBatch batch, TransactionRecord? record, TransactionSpan? span)
    {
        // What is intact after its transaction has committed.
        if (stored.Count > 0 && (record != transaction || record is null))
            stored = stored.Where(each => each.Value.Span.Outcome != SpanOutcome.Intact).ToDictionary();
        transaction = record;
        if (reloaded.Count > 0)
            reloaded.ExceptWith(batch.Rows);
        Dictionary<IUpdateEntry, EntityState>? rows = null;
        foreach (var message in batch.Durable)
        {
            if (span is not null)
            {
                rows ??= batch
                    .Rows.Where(EntityChange.IsWrittenOnPurpose)
                    .Distinct()
                    .ToDictionary(row => row, row => row.EntityState);
                stored[message.Subject] = new(span, rows, message.Change);
            }
            else if (stored.Count > 0)
            {
                stored.Remove(message.Subject);
            }
        }
    }

    public void Reloaded(IUpdateEntry entry)
    {
        if (stored.Count > 0)
            reloaded.Add(entry);
    }

    /// <summary>Whether the message repeats one that rolled back, and this save leaves out a row of that one's change.</summary>
    public bool HidesChangeOf(PendingMessage message, TrackedEntities entities, SavedRows rows)
    {
        if (
            stored.Count == 0
            || stored.GetValueOrDefault(message.Subject) is not { Span.Outcome: not SpanOutcome.Intact } save
        )
            return false;
        var own = message.Source?.Entry;
        var earlier = own is null
            ? save.Rows.Keys
            : entities.DependentsOf(own).Append(own).Where(save.Rows.ContainsKey);
        return earlier.Any(row =>
            row.EntityState != EntityState.Detached && !reloaded.Contains(row) && !IsWritten(row)
        );

        // A retry may add another object in place of one that rolled back.
        bool IsWritten(IUpdateEntry row) =>
            save.Rows[row] == EntityState.Added && row != own
                ? rows.All.Any(other => other.EntityState == EntityState.Added && other.EntityType == row.EntityType)
                : EntityChange.IsWritten(row)
                    && (row == own ? save.Change?.IsRewrittenBy(row) != false : HasData(row, save));
    }

    public void Reset()
    {
        stored.Clear();
        reloaded.Clear();
    }

    // A new stamp alone repeats the work only if that was in other rows.
    private static bool HasData(IUpdateEntry row, Save save) =>
        save.Rows.Count > 1 || EntityChange.Of(row)?.IsOnlyStamps == false;

    private sealed record Save(TransactionSpan Span, Dictionary<IUpdateEntry, EntityState> Rows, EntityChange? Change);
}
