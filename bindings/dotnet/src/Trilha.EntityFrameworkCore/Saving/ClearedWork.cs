using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Trilha;

/// <summary>Remembers, until the next save, the messages of failed work that Clear() has dropped.</summary>
/// <remarks>A retry loop may make the same change on a fresh copy of the entity, while its Enqueue stands before the loop.</remarks>
internal sealed class ClearedWork(TrackedEntities entities)
{
    private readonly List<(PendingMessage Message, IKey Key, object?[] Values)> dropped = [];

    public void Remember(IEnumerable<PendingMessage> messages)
    {
        foreach (var message in messages)
        {
            if (message is not { HasFailed: true, Change.Kind: EntityState.Modified, Source.Entry: var entry })
                continue;
            var key = entry.EntityType.FindPrimaryKey()!;
            dropped.Add((message, key, [.. key.Properties.Select(entry.GetCurrentValue)]));
        }
    }

    /// <summary>Returns those whose change this save writes without a message of their type, and forgets all.</summary>
    public List<PendingMessage> TakeMissingFrom(SaveBatch batch)
    {
        List<PendingMessage> missing = [];
        HashSet<Type>? types = null;
        foreach (var (message, key, values) in dropped)
        {
            types ??= [.. batch.Actions.Keys.Select(each => each.Value.GetType())];
            if (
                !types.Contains(message.Value.GetType())
                && entities.Find(key, values) is { } copy
                && copy.EntityType == message.Source!.Entry.EntityType
                && message.Change!.ExtentIn(copy) == ChangeExtent.Whole
            )
                missing.Add(message);
        }
        dropped.Clear();
        return missing;
    }
}
