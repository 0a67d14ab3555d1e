using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Trilha;

/// <summary>Remembers each message that was dropped after a failed save, until it is replaced or reported.</summary>
/// <remarks>The application may store the same change again without it: in a retry loop after the Enqueue, or with ExecuteUpdate.</remarks>
internal sealed class FailedWork(TrackedEntities entities)
{
    // Bounds the memory and the work of each save in a context that lives long.
    private const int MaxKept = 100;

    private readonly List<Dropped> dropped = [];

    public BulkWrites BulkWrites { get; } = new();

    public void Remember(IEnumerable<PendingMessage> messages)
    {
        var failed = messages.Where(message => message.HasFailed).ToList();
        if (failed.Count == 0)
            return;
        Trim();
        var changed = entities.All.Where(EntityChange.IsWritten).Select(entry => entry.EntityType).ToHashSet();
        dropped.AddRange(failed.Select(message => new Dropped(message, Row.Of(message), changed)));
    }

    /// <summary>Forgets those that these messages stand for.</summary>
    public void ReplaceWith(IEnumerable<PendingMessage> stored)
    {
        if (dropped.Count == 0)
            return;
        var byType = stored.ToLookup(message => message.Value.GetType(), Row.Of);
        foreach (var group in byType)
        {
            HashSet<Row?> rows = [.. group];
            HashSet<IEntityType?> tables = [.. rows.Select(row => row?.Type)];
            // Only stored rows of one entity type can be told apart: a retry may give a new entity another key.
            dropped.RemoveAll(each =>
                each.Message.Value.GetType() == group.Key
                && (
                    each.Message.Change?.Kind is null or EntityState.Added
                    || rows.Contains(each.Row)
                    || tables.Any(type => type != each.Row!.Type)
                )
            );
        }
    }

    /// <summary>Returns and forgets those whose change a bulk write may have stored.</summary>
    public List<PendingMessage> TakeWrittenInBulk() => Take(MayBeWrittenInBulk);

    /// <summary>Returns and forgets those that this save does not replace, although it or a bulk write may store their change.</summary>
    public List<PendingMessage> TakeMissingFrom(SaveBatch batch)
    {
        if (dropped.Count == 0)
            return [];
        ReplaceWith(batch.Actions.Keys.Where(batch.Stores));
        return Take(each => MayBeWrittenInBulk(each) || MayBeWrittenBy(batch, each));
    }

    public void Saved(SaveBatch batch)
    {
        BulkWrites.Clear();
        if (batch.Actions.ContainsValue(SaveAction.Drop))
        {
            Remember(batch.Actions.Where(each => each.Value == SaveAction.Drop).Select(each => each.Key));
            ReplaceWith(batch.Actions.Keys.Where(batch.Stores));
        }
        Trim();
    }

    // A retry raises an entity's events again, and repeats what its transaction enqueued, though perhaps in a later save.
    private static bool ComesWithItsWork(PendingMessage message) =>
        message.Origin == MessageOrigin.Collected || message.Span is { Outcome: not SpanOutcome.Intact };

    private void Trim() => dropped.RemoveRange(0, Math.Max(0, dropped.Count - MaxKept));

    private List<PendingMessage> Take(Func<Dropped, bool> isMissing)
    {
        var missing = dropped.Where(isMissing).ToHashSet();
        dropped.RemoveAll(missing.Contains);
        return [.. missing.Select(each => each.Message)];
    }

    private bool MayBeWrittenInBulk(Dropped each) =>
        each.Message is { Change: not null, Source.Entry.EntityType: var type }
            ? BulkWrites.Includes(type) || each.ChangedTypes.Any(BulkWrites.Includes)
            : BulkWrites.Any;

    private bool MayBeWrittenBy(SaveBatch batch, Dropped each)
    {
        var (message, _, changedTypes) = each;
        // Without a change of its own entity, it may describe any row that was cleared, or reloaded before that.
        if (message is not { Change: { } change, Source.Entry.EntityType: var type })
        {
            return !ComesWithItsWork(message)
                && batch.Rows.Any(row => changedTypes.Count == 0 || changedTypes.Contains(row.EntityType));
        }
        // A new entity may have had no key yet, so any new one of its type may take its place.
        if (change.Kind == EntityState.Added)
        {
            return !ComesWithItsWork(message)
                && batch.Rows.Any(row => row.EntityState == EntityState.Added && row.EntityType == type);
        }
        if (entities.Find(type.FindPrimaryKey(), each.Row!.Key) is not { } copy || copy.EntityType != type)
            return false;
        return ComesWithItsWork(message)
            ? change.Kind == EntityState.Modified && change.ExtentIn(copy) == ChangeExtent.Whole
            : change.ExtentIn(copy) != ChangeExtent.Nothing || change.MayBeRecomputedIn(copy);
    }

    /// <summary>A message with its entity's row, and the types that had unsaved changes when it was dropped.</summary>
    private sealed record Dropped(PendingMessage Message, Row? Row, HashSet<IEntityType> ChangedTypes);

    private sealed record Row(IEntityType Type, object?[] Key)
    {
        private IEnumerable<ValueComparer> Comparers =>
            Type.FindPrimaryKey()!.Properties.Select(part => part.GetKeyValueComparer());

        public static Row? Of(PendingMessage message) =>
            message.Source?.Entry is { EntityType: var type } entry
                ? new(type, [.. type.FindPrimaryKey()!.Properties.Select(entry.GetCurrentValue)])
                : null;

        public bool Equals(Row? other) =>
            Type == other?.Type
            && Comparers.Zip(Key, other.Key).All(part => part.First.Equals(part.Second, part.Third));

        public override int GetHashCode() =>
            Comparers
                .Zip(Key, (comparer, part) => part is null ? 0 : comparer.GetHashCode(part))
                .Aggregate(HashCode.Combine);
    }
}
