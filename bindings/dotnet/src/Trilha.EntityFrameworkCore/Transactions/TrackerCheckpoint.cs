using System.Collections;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Trilha;

/// <summary>Puts a context back to its state before a transaction, so that a retry does not take rolled-back changes for saved.</summary>
/// <remarks>Entities of the failed attempt are detached, and earlier ones get their values back. Where that is not enough, the retry is refused.</remarks>
internal sealed class TrackerCheckpoint(ContextOutbox outbox)
{
    // Entities of failed attempts whose events were not saved, and may be raised twice.
    private readonly HashSet<object> spent = new(ReferenceEqualityComparer.Instance);
    private List<EarlierEntity> earlier = [];
    private bool hadChanges,
        rewound;

    public Exception? Failure
    {
        get;
        set
        {
            field = value;
            rewound = false;
        }
    }

    public void BeginAttempt()
    {
        if (Failure is not null && !rewound)
            Rewind();
        hadChanges = outbox.Context.ChangeTracker.HasChanges();
        earlier = outbox
            .Pending.Entries()
            .ConvertAll(entry => new EarlierEntity(
                entry,
                entry.OriginalValues.Clone(),
                ComplexValues.Of(entry),
                Related(entry),
                Unloaded(entry)
            ));
    }

    public void CheckAttempt()
    {
        if (
            spent.Count > 0
            && outbox.Pending.Entries().Select(entry => entry.Entity).FirstOrDefault(spent.Contains) is { } reused
        )
        {
            throw NotRepeatable($"it adds a {reused.GetType().Name} with events that was created outside it");
        }
    }

    private static List<object?> Related(EntityEntry entry) =>
        [
            .. entry.Navigations.SelectMany(navigation =>
                navigation.Metadata.IsCollection
                    ? (navigation.CurrentValue as IEnumerable)?.Cast<object?>() ?? []
                    : [navigation.CurrentValue]
            ),
        ];

    private static List<IProperty> Unloaded(EntityEntry entry) =>
        [
            .. entry
                .Metadata.GetFlattenedProperties()
                .Where(property => !property.IsAutoLoaded && !entry.Property(property).IsLoaded),
        ];

    private static void Restore(EntityEntry entry, PropertyValues values)
    {
        if (!entry.Metadata.GetFlattenedComplexProperties().Any(complex => complex.IsCollection))
        {
            entry.CurrentValues.SetValues(values);
            entry.OriginalValues.SetValues(values);
            return;
        }
        // SetValues also replaces complex collections, after which EF Core no longer saves the entity's changes.
        foreach (var property in values.Properties)
        {
            var (comparer, value) = (property.GetValueComparer(), values[property]);
            if (!comparer.Equals(entry.CurrentValues[property], value))
                entry.CurrentValues[property] = comparer.Snapshot(value);
            if (!comparer.Equals(entry.OriginalValues[property], value))
                entry.OriginalValues[property] = value;
        }
    }

    private void Rewind()
    {
        if (hadChanges)
            throw NotRepeatable("the context had unsaved changes when it began");
        foreach (var (entry, _, _, related, _) in earlier)
        {
            if (
                entry.State is EntityState.Detached or EntityState.Deleted
                || !Related(entry).SequenceEqual(related, ReferenceEqualityComparer.Instance)
            )
            {
                throw NotRepeatable(
                    $"it removed a {entry.Metadata.ClrType.Name} that was loaded before it, or changed its related entities"
                );
            }
        }
        var kept = earlier.Select(each => each.Entry.Entity).ToHashSet(ReferenceEqualityComparer.Instance);
        foreach (var entry in outbox.Pending.Entries().Where(entry => !kept.Contains(entry.Entity)))
        {
            if (outbox.Pending.Events.Read(entry.Entity).Count > 0)
                spent.Add(entry.Entity);
            entry.State = EntityState.Detached;
        }
        foreach (var (entry, values, complexValues, _, unloaded) in earlier)
        {
            Restore(entry, values);
            if (complexValues?.Matches(ComplexValues.Of(entry)) == false)
                throw NotRepeatable(
                    $"it changed a complex property of a {entry.Metadata.ClrType.Name} that was loaded before it"
                );
            entry.State = EntityState.Unchanged;
            foreach (var property in unloaded)
                entry.Property(property).IsLoaded = false;
            outbox.Pending.Events.Clear(entry.Entity);
            RolledBackMessages.Restored(entry.Entity);
        }
        outbox.Pending.Forget(isExpected: _ => true);
        rewound = true;
    }

    private TrilhaException NotRepeatable(string reason) =>
        new(
            "TRANSACTION_NOT_REPEATABLE",
            $"The transaction rolled back after a transient error, and cannot be repeated because {reason}. Load, create and change its entities inside ExecuteInTransactionAsync.",
            Failure,
            isTransient: true
        );

    private sealed record EarlierEntity(
        EntityEntry Entry,
        PropertyValues Values,
        ComplexValues? ComplexValues,
        List<object?> Related,
        List<IProperty> Unloaded
    );
}
