using System.Collections;
using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Looks for entities that DetectChanges would begin to track, without its hundreds of bytes for each entry.</summary>
internal static class UntrackedEntities
{
    private static readonly ConditionalWeakTable<IEntityType, INavigationBase[]> Navigations = [];

    public static bool AnyHeldBy(IUpdateEntry entry, TrackedEntities tracked)
    {
        foreach (var navigation in Navigations.GetValue(entry.EntityType, DetectedNavigationsOf))
        {
            if (entry.GetCurrentValue(navigation) is not { } value)
                continue;
            // EF Core ignores an object that the entity already held when it was loaded, as from `= new()`.
            if (
                navigation.IsCollection
                    ? AnyIn((IEnumerable)value, tracked)
                    : !tracked.Contains(value) && value != entry.GetRelationshipSnapshotValue(navigation)
            )
                return true;
        }
        return false;
    }

    // An entity that notifies has its new neighbours tracked at once.
    private static INavigationBase[] DetectedNavigationsOf(IEntityType type) =>
        type.GetChangeTrackingStrategy() == ChangeTrackingStrategy.Snapshot
            ? [.. type.GetNavigations(), .. type.GetSkipNavigations()]
            : [];

    private static bool AnyIn(IEnumerable collection, TrackedEntities tracked)
    {
        foreach (var entity in collection)
        {
            if (entity is not null && !tracked.Contains(entity))
                return true;
        }
        return false;
    }
}
