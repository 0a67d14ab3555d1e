using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Remembers the messages that were stored in a transaction. If that rolls back, their entities keep the change and have lost the events.</summary>
internal static class RolledBackMessages
{
    // By entity, because a retry may give it to a new context.
    private static readonly ConditionalWeakTable<object, Dictionary<Type, TransactionSpan>> Stored = [];

    /// <summary>Notes the messages that a save has taken. A save that committed by itself has no span.</summary>
    public static void Saved(SaveBatch batch, TransactionSpan? span)
    {
        foreach (var (entity, message) in TakenBy(batch))
        {
            Restored(entity);
            if (span is not null)
                Stored.GetOrCreateValue(entity)[message] = span;
        }
    }

    /// <summary>The entity no longer holds changes that rolled back.</summary>
    public static void Restored(object entity)
    {
        if (!Stored.TryGetValue(entity, out var earlier))
            return;
        foreach (var (message, span) in earlier)
        {
            if (span.Outcome != SpanOutcome.Intact)
                earlier.Remove(message);
        }
    }

    /// <summary>Finds the messages that rolled back with an entity that this save writes again as a whole.</summary>
    public static IEnumerable<(IUpdateEntry Row, Type Message, SpanOutcome Outcome)> MissingFrom(SaveBatch batch)
    {
        ILookup<object, Type>? taken = null;
        foreach (var row in batch.Rows)
        {
            var entity = TrackedEntities.EntityOf(row);
            if (!Stored.TryGetValue(entity, out var earlier) || !EntityChange.WritesWholeRow(row))
                continue;
            taken ??= TakenBy(batch)
                .ToLookup(
                    each => each.Entity,
                    each => each.Message,
                    (IEqualityComparer<object>)ReferenceEqualityComparer.Instance
                );
            foreach (var (message, span) in earlier)
            {
                if (span.Outcome != SpanOutcome.Intact && !taken[entity].Contains(message))
                    yield return (row, message, span.Outcome);
            }
        }
    }

    private static IEnumerable<(object Entity, Type Message)> TakenBy(SaveBatch batch)
    {
        foreach (var message in batch.Durable)
        {
            if (message.Source is { } source)
                yield return (source.Entity, message.Value.GetType());
        }
        // An audit entry names its entity only by text, so it counts for every row.
        if (!batch.Durable.Exists(message => message.Origin == MessageOrigin.Audit))
            yield break;
        foreach (var row in batch.Rows)
            yield return (TrackedEntities.EntityOf(row), typeof(AuditEntry));
    }
}
