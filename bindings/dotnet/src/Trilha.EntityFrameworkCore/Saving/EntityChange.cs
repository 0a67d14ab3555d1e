using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>How much of an earlier change a save would write.</summary>
internal enum ChangeExtent
{
    Nothing,
    Part,
    Whole,

    /// <summary>The row is written, but the change has no values to compare, as after Update().</summary>
    Unknown,
}

/// <summary>A copy of an entity's unsaved change, by which Trilha later tells whether that change still exists.</summary>
internal sealed class EntityChange
{
    private readonly List<PropertyChange> changed = [];
    private readonly List<(IProperty Property, object? Value)> originalRow = [];

    private EntityChange(EntityState kind) => Kind = kind;

    /// <summary>Added, Modified or Deleted.</summary>
    public EntityState Kind { get; }

    /// <summary>Returns null if there is no change. It also finds new values that EF Core has not detected yet.</summary>
    public static EntityChange? Of(IUpdateEntry entry)
    {
        if (!Exists(entry))
            return null;
        EntityChange change = new(KindOf(entry));
        if (change.Kind == EntityState.Added)
            return change;

        foreach (var property in entry.EntityType.GetFlattenedProperties().Where(entry.CanHaveOriginalValue))
        {
            var original = entry.GetOriginalValue(property);
            change.originalRow.Add((property, original));
            if (change.Kind == EntityState.Modified && !Holds(entry, property, original))
                change.changed.Add(new(property, original, Copy(entry, property)));
        }
        // Every change raises the version, so the version does not identify this one.
        if (change.changed.Exists(each => !each.Property.IsConcurrencyToken))
            change.changed.RemoveAll(each => each.Property.IsConcurrencyToken);
        return change;
    }

    public static bool Exists(IUpdateEntry entry) =>
        IsWritten(entry) || (entry.EntityState == EntityState.Unchanged && HasNewValues(entry));

    public static bool IsWritten(IUpdateEntry entry) =>
        entry.EntityState is not (EntityState.Unchanged or EntityState.Detached);

    public static bool WritesWholeRow(IUpdateEntry row) =>
        row.EntityState is EntityState.Added or EntityState.Deleted
        || row.EntityType.GetProperties()
            .All(property => row.IsModified(property) || property.GetAfterSaveBehavior() != PropertySaveBehavior.Save);

    /// <summary>Stricter than <see cref="Exists"/>: a failed save marks all entities of a shared table as modified.</summary>
    public static bool AltersRow(IUpdateEntry entry) =>
        entry.EntityState switch
        {
            EntityState.Detached => false,
            EntityState.Added or EntityState.Deleted => true,
            _ => HasNewValues(entry) || entry.EntityType.GetFlattenedComplexProperties().Any(entry.IsModified),
        };

    public static bool HasNewValues(IUpdateEntry entry) =>
        entry.EntityType.GetFlattenedProperties().Any(property => HasNewValue(entry, property));

    /// <summary>Takes the present values of the same properties, which later steps of the same work may have set.</summary>
    public EntityChange UpdatedFrom(IUpdateEntry entry)
    {
        if (KindOf(entry) != Kind)
            return Of(entry) ?? this;
        return Rewritten(each =>
            Holds(entry, each.Property, each.Before) ? each : each with { After = Copy(entry, each.Property) }
        );
    }

    /// <summary>Starts from the reloaded row, so that a value that someone else stored does not count as this change.</summary>
    public EntityChange RebasedOn(IUpdateEntry entry) =>
        Rewritten(each => each with { Before = Copy(entry, each.Property) });

    public ChangeExtent ExtentIn(IUpdateEntry entry)
    {
        if (!IsWritten(entry))
            return ChangeExtent.Nothing;
        if (Kind == EntityState.Deleted)
            return entry.EntityState == Kind ? ChangeExtent.Whole : ChangeExtent.Nothing;
        if (Kind == EntityState.Added && entry.EntityState == Kind)
            return ChangeExtent.Whole;
        if (changed.Count == 0)
            return ChangeExtent.Unknown;

        var kept = changed.Count(each =>
            Holds(entry, each.Property, each.After) && !Holds(entry, each.Property, each.Before)
        );
        if (kept == 0)
            return ChangeExtent.Nothing;
        return kept == changed.Count ? ChangeExtent.Whole : ChangeExtent.Part;
    }

    /// <summary>Whether any of its properties has a new value, whichever that is.</summary>
    public bool Overlaps(IUpdateEntry entry) => changed.Exists(each => !Holds(entry, each.Property, each.Before));

    /// <summary>Whether the entity still has this kind of change, with values that its row lacks.</summary>
    public bool IsPendingIn(IUpdateEntry entry) =>
        entry.EntityState == Kind
        && changed.TrueForAll(each =>
            HasNewValue(entry, each.Property) || each.Property.ValueGenerated.HasFlag(ValueGenerated.OnUpdate)
        );

    /// <summary>Whether a fresh copy writes one of its values again, or recomputes one that someone else has changed, as an increment does.</summary>
    public bool MayBeRepeatedIn(IUpdateEntry copy) =>
        changed.Count == 0
            ? ExtentIn(copy) != ChangeExtent.Nothing
            : changed.Exists(each =>
                Holds(copy, each.Property, each.After)
                    ? copy.IsModified(each.Property)
                    : HasNewValue(copy, each.Property)
                        && !each.Property.GetValueComparer().Equals(copy.GetOriginalValue(each.Property), each.Before)
            );

    /// <summary>Whether a fresh copy gives one of its properties any new value.</summary>
    public bool IsTouchedIn(IUpdateEntry copy) => changed.Exists(each => HasNewValue(copy, each.Property));

    /// <summary>Whether the row of an entity that is unchanged again proves that nobody has stored this change.</summary>
    public bool IsRevertedIn(IUpdateEntry entry) =>
        (Kind == EntityState.Deleted || changed.Count > 0)
        && originalRow.TrueForAll(each => Holds(entry, each.Property, each.Value));

    /// <summary>Whether the entity has this change and no other.</summary>
    public bool IsAllOf(IUpdateEntry entry) =>
        Of(entry) is { } present
        && present.Kind == Kind
        && present.changed.Count == changed.Count
        && changed.TrueForAll(each => Holds(entry, each.Property, each.After));

    private static EntityState KindOf(IUpdateEntry entry) =>
        IsWritten(entry) ? entry.EntityState : EntityState.Modified;

    public static bool HasNewValue(IUpdateEntry entry, IProperty property) =>
        entry.CanHaveOriginalValue(property) && !Holds(entry, property, entry.GetOriginalValue(property));

    private static bool Holds(IUpdateEntry entry, IProperty property, object? value) =>
        property.GetValueComparer().Equals(entry.GetCurrentValue(property), value);

    private static object? Copy(IUpdateEntry entry, IProperty property) =>
        property.GetValueComparer().Snapshot(entry.GetCurrentValue(property));

    private EntityChange Rewritten(Func<PropertyChange, PropertyChange> rewrite)
    {
        EntityChange copy = new(Kind);
        copy.originalRow.AddRange(originalRow);
        copy.changed.AddRange(changed.Select(rewrite));
        return copy;
    }

    private sealed record PropertyChange(IProperty Property, object? Before, object? After);
}
