using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Remembers the messages that were stored in a transaction. If that rolls back, their entities keep the change and have lost the events.</summary>
internal static class RolledBackMessages
{
    private static readonly TransactionSpan NeverStored = new() { Outcome = SpanOutcome.RolledBack };

    // By entity, because a retry may give it to a new context.
    private static readonly ConditionalWeakTable<
        object,
        Dictionary<Type, (TransactionSpan Span, EntityChange? Change)>
    > Stored = [];

    /// <summary>Notes the messages that a save has taken. A save that committed by itself has no span.</summary>
    public static void Saved(SaveBatch batch, TransactionSpan? span, TrackedEntities entities)
    {
        if (span is null && !batch.Rows.Any(row => Stored.TryGetValue(TrackedEntities.EntityOf(row), out _)))
            return;
        foreach (var (row, message, change) in TakenBy(batch, entities))
        {
            var entity = TrackedEntities.EntityOf(row);
            if (span is not null)
                Stored.GetOrCreateValue(entity)[message] = (span, change ?? EntityChange.Of(row));
            else if (Stored.TryGetValue(entity, out var earlier))
                earlier.Remove(message);
        }
    }

    /// <summary>Notes a dropped message whose entity still has the values, as after Attach(), so that a later Update() would store them.</summary>
    public static void Dropped(PendingMessage message)
    {
        foreach (var row in message.Work?.Rows ?? [])
        {
            var isKept = row is { WasReset: true, IsUndone: false, Entry.EntityState: not EntityState.Detached };
            if (!isKept || row.Change.IsOnlyStamps || !row.Change.IsHeldBy(row.Entry))
                continue;
            var messages = Stored.GetOrCreateValue(TrackedEntities.EntityOf(row.Entry));
            messages[message.Value.GetType()] = (NeverStored, row.Change);
        }
    }

    /// <summary>The entity no longer holds changes that rolled back.</summary>
    public static void Restored(object entity)
    {
        if (!Stored.TryGetValue(entity, out var earlier))
            return;
        foreach (var (message, (span, _)) in earlier)
        {
            if (span.Outcome != SpanOutcome.Intact)
                earlier.Remove(message);
        }
    }

    /// <summary>Finds a message that rolled back with a change that this save writes again.</summary>
    public static (IUpdateEntry Row, Type Message)? FindMissingFrom(SaveBatch batch, TrackedEntities entities)
    {
        HashSet<(IUpdateEntry, Type)>? taken = null;
        foreach (var row in batch.Rows)
        {
            if (!Stored.TryGetValue(TrackedEntities.EntityOf(row), out var earlier))
                continue;
            foreach (var (message, (span, change)) in earlier)
            {
                if (span.Outcome == SpanOutcome.Intact)
                    continue;
                taken ??= [.. TakenBy(batch, entities).Select(each => (each.Row, each.Message))];
                var isLeft = change is null
                    ? EntityChange.WritesWholeRow(row)
                    : !change.IsOfModel(row) || change.IsLeftIn(row);
                if (isLeft && !taken.Contains((row, message)))
                    return (row, message);
            }
        }
        return null;
    }

    private static IEnumerable<(IUpdateEntry Row, Type Message, EntityChange? Change)> TakenBy(
        SaveBatch batch,
        TrackedEntities entities
    )
    {
        HashSet<(IUpdateEntry?, Type)> seen = [];
        foreach (var message in batch.Durable)
        {
            var (own, type) = (message.Source?.Entry, message.Value.GetType());
            if (!seen.Add((own, type)))
                continue;
            if (own is not null)
                yield return (own, type, message.Change?.UpdatedFrom(own, isReset: false));
            if (own is not null && batch.Rows.Count == 1 && batch.Rows[0] == own)
                continue;
            // An audit entry or a plain key names its entity only by text, so it counts for every row.
            foreach (var row in own is null ? batch.Rows : entities.DependentsOf(own))
            {
                if (EntityChange.IsWrittenOnPurpose(row))
                    yield return (row, type, null);
            }
        }
    }
}
