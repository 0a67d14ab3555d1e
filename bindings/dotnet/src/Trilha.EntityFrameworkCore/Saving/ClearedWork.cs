using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Remembers, until the next save, the messages of failed work that Clear() has dropped.</summary>
/// <remarks>A retry loop may make the same change again, while its Enqueue stands before the loop.</remarks>
internal sealed class ClearedWork(TrackedEntities entities)
{
    private readonly List<(PendingMessage Message, object?[] Key)> dropped = [];
    private readonly HashSet<IEntityType> changedTypes = [];
    private bool hasBulkWrite;

    public void Remember(IEnumerable<PendingMessage> messages)
    {
        foreach (var message in messages.Where(message => message.HasFailed))
            dropped.Add((message, message.Change is null ? [] : KeyOf(message.Source!.Entry)));
        if (dropped.Count > 0)
            changedTypes.UnionWith(entities.All.Where(EntityChange.IsWritten).Select(entry => entry.EntityType));
    }

    public void BulkWriting() => hasBulkWrite = dropped.Count > 0;

    /// <summary>Forgets those that this message, written outside a save, stands for.</summary>
    public void ReplaceWith(object message) =>
        dropped.RemoveAll(each => each.Message.Value.GetType() == message.GetType());

    /// <summary>Those whose change ExecuteUpdate or ExecuteDelete may have written since.</summary>
    public IEnumerable<PendingMessage> MissingFromBulkWrite() =>
        hasBulkWrite ? dropped.Select(each => each.Message).Where(message => !ComesWithItsWork(message)) : [];

    /// <summary>Returns those whose change this save may write without a message of their type, and forgets all.</summary>
    public List<PendingMessage> TakeMissingFrom(SaveBatch batch)
    {
        List<PendingMessage> missing = [];
        HashSet<Type>? types = null;
        foreach (var (message, key) in dropped)
        {
            types ??= [.. batch.Actions.Keys.Select(each => each.Value.GetType())];
            if (types.Contains(message.Value.GetType()))
                continue;
            var copy = FindCopy(message, key);
            if (
                ComesWithItsWork(message)
                    ? Repeats(message.Change, copy)
                    : hasBulkWrite || MayRepeat(batch, message, copy)
            )
                missing.Add(message);
        }
        dropped.Clear();
        changedTypes.Clear();
        hasBulkWrite = false;
        return missing;
    }

    // A retry raises an entity's events again, and repeats what its transaction enqueued, though perhaps in a later save.
    private static bool ComesWithItsWork(PendingMessage message) =>
        message.Origin == MessageOrigin.Collected || message.Span is { Outcome: not SpanOutcome.Intact };

    private static object?[] KeyOf(IUpdateEntry entry) =>
        [.. entry.EntityType.FindPrimaryKey()!.Properties.Select(entry.GetCurrentValue)];

    private static bool Repeats(EntityChange? change, IUpdateEntry? copy) =>
        change?.Kind == EntityState.Modified && copy is not null && change.ExtentIn(copy) == ChangeExtent.Whole;

    private bool MayRepeat(SaveBatch batch, PendingMessage message, IUpdateEntry? copy)
    {
        // Without a change of its own entity, it may describe any row that was cleared, or reloaded before that.
        if (message is not { Change: { } change, Source.Entry.EntityType: var type })
            return batch.Rows.Any(row => changedTypes.Count == 0 || changedTypes.Contains(row.EntityType));
        // A new entity may have had no key yet, so any new one of its type may take its place.
        if (change.Kind == EntityState.Added)
            return batch.Rows.Any(row => row.EntityState == EntityState.Added && row.EntityType == type);
        return copy is not null && (change.ExtentIn(copy) != ChangeExtent.Nothing || change.MayBeRecomputedIn(copy));
    }

    private IUpdateEntry? FindCopy(PendingMessage message, object?[] key)
    {
        var type = message.Source?.Entry.EntityType;
        return entities.Find(type?.FindPrimaryKey(), key) is { } copy && copy.EntityType == type ? copy : null;
    }
}
