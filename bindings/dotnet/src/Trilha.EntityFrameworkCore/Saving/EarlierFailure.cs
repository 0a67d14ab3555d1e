using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>The failed work of an event that stays in its entity after Clear() or Dispose(), and returns if that object is tracked again.</summary>
internal sealed class EarlierFailure(object entity, IEntityType type, EntityChange? change)
{
    // By event, because a retry may give its entity to a new context.
    private static readonly ConditionalWeakTable<object, EarlierFailure> ByEvent = [];

    private object Entity => entity;

    public static void Remember(IEnumerable<MessageSource> sources)
    {
        foreach (var source in sources)
        {
            foreach (var message in source.Events.Where(each => each.IsGivenUp || each.Earlier is not null))
            {
                var change = message.HasEnded ? null : message.Change;
                ByEvent.AddOrUpdate(
                    message.Value,
                    message.Earlier ?? new(source.Entity, source.Entry.EntityType, change)
                );
            }
        }
    }

    public static EarlierFailure? Take(object raised, object entity)
    {
        if (!ByEvent.TryGetValue(raised, out var failure) || failure.Entity != entity)
            return null;
        ByEvent.Remove(raised);
        return failure;
    }

    /// <summary>The entity has lost its original values, so only a write of the whole row is known to store the change.</summary>
    public bool IsRepeatedBy(IUpdateEntry entry) =>
        entry.EntityType == type
        && change?.ExtentIn(entry) is ChangeExtent.Whole or ChangeExtent.Unknown
        && EntityChange.WritesWholeRow(entry);
}
