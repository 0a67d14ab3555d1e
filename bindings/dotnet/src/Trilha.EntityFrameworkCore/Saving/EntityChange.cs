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

    /// <summary>The change has only stamps, and they are written with other values.</summary>
    Restamped,
}

/// <summary>What it means that a changed property has a third value, neither its old one nor that of the change.</summary>
internal enum Overwriting
{
    /// <summary>Nothing has failed, so the work went on.</summary>
    Continues,

    /// <summary>The change was given up, and the value belongs to later work.</summary>
    Undoes,

    /// <summary>The value may correct the change or take it back.</summary>
    IsUnclear,
}

/// <summary>A copy of an entity's unsaved change, by which Trilha later tells whether that change still exists.</summary>
internal sealed class EntityChange
{
    private readonly List<(IProperty Property, object? Value)> originalRow = [];
    private readonly IEntityType type;
    private List<PropertyChange> changed = [];
    private bool hasLostElements;

    // Set if the entity has a complex collection. EF Core may not have detected its change yet.
    private ComplexValues? collections;

    // The stamps that have made way for marked properties. They may have been the whole change.
    private List<PropertyChange> stampsOfMarked = [];

    private EntityChange(IEntityType type, EntityState kind) => (this.type, Kind) = (type, kind);

    /// <summary>Added, Modified or Deleted.</summary>
    public EntityState Kind { get; }

    /// <summary>Whether its properties were only marked as modified, as by Update(), so that their old values are unknown.</summary>
    public bool IsOnlyMarked { get; private set; }

    /// <summary>Whether EF Core has detected a change of a complex collection, or marked one.</summary>
    public bool WritesCollection { get; private set; }

    /// <summary>Whether it only raises a version or notes a time, as a root does whose children hold the work.</summary>
    public bool IsOnlyStamps =>
        Kind == EntityState.Modified && !WritesCollection && changed.TrueForAll(each => each.IsStamp);

    /// <summary>Whether it has no new value. EF Core removes the marks of Update() before it reports a change to Unchanged.</summary>
    public bool HasNoNewValue =>
        Kind == EntityState.Modified
        && changed.TrueForAll(each => each.Property.GetValueComparer().Equals(each.Before, each.After));

    /// <summary>Returns null if there is no change. It also finds new values that EF Core has not detected yet.</summary>
    public static EntityChange? Of(IUpdateEntry entry) => Of(entry, wasMarked: false);

    /// <summary>What was only marked at first stays a part of the change, even if other properties get new values afterwards.</summary>
    public static EntityChange? Of(IUpdateEntry entry, bool wasMarked)
    {
        if (!Exists(entry))
            return null;
        EntityChange change = new(entry.EntityType, KindOf(entry));
        if (change.Kind == EntityState.Added)
            return change;

        foreach (var property in entry.EntityType.GetFlattenedProperties().Where(entry.CanHaveOriginalValue))
        {
            var original = entry.GetOriginalValue(property);
            change.originalRow.Add((property, original));
            if (change.Kind == EntityState.Modified && HasNewValue(entry, property) && IsSetByCode(property))
                change.changed.Add(new(property, original, Copy(entry, property)));
        }
        if (change.Kind == EntityState.Deleted)
            return change;
        change.WritesCollection = HasModifiedCollection(entry);
        change.collections = CollectionsOf(entry);
        if (wasMarked || change.changed.TrueForAll(each => each.IsStamp))
            change.AddMarked(entry);
        if (change.IsOnlyMarked)
            change.stampsOfMarked = change.changed.FindAll(each => each.IsStamp);
        change.RemoveStamps();
        return change;
    }

    /// <summary>Stands for an unknown change of an entity that has lost its original values.</summary>
    public static EntityChange WholeRowOf(IUpdateEntry entry)
    {
        EntityChange change = new(entry.EntityType, EntityState.Modified) { IsOnlyMarked = true };
        change.changed.AddRange(
            entry
                .EntityType.GetFlattenedProperties()
                .Where(property => IsWrittenByUpdate(entry, property) && !property.IsConcurrencyToken)
                .Select(property => new PropertyChange(property, null, Copy(entry, property)))
                .Where(each => !each.IsStamp)
        );
        return change;
    }

    /// <summary>The extent of a change whose parts have these. Null if it has no parts.</summary>
    public static ChangeExtent? Sum(IEnumerable<ChangeExtent?> parts) =>
        parts.OfType<ChangeExtent>().Distinct().ToList() switch
        {
            [] => null,
            [var only] => only,
            var mixed => mixed.TrueForAll(each => each >= ChangeExtent.Whole)
                ? ChangeExtent.Restamped
                : ChangeExtent.Part,
        };

    public static bool Exists(IUpdateEntry entry) =>
        IsWritten(entry) || (entry.EntityState == EntityState.Unchanged && HasNewValues(entry));

    public static bool IsWritten(IUpdateEntry entry) =>
        entry.EntityState is not (EntityState.Unchanged or EntityState.Detached);

    public static bool WritesWholeRow(IUpdateEntry row) =>
        row.EntityState is EntityState.Added or EntityState.Deleted
        || row.EntityType.GetProperties()
            .All(property => row.IsModified(property) || !IsWrittenByUpdate(row, property));

    /// <summary>Stricter than <see cref="Exists"/>: a failed save marks all entities of a shared table as modified.</summary>
    public static bool AltersRow(IUpdateEntry entry) =>
        entry.EntityState switch
        {
            EntityState.Detached => false,
            EntityState.Added or EntityState.Deleted => true,
            _ => HasNewValues(entry) || entry.EntityType.GetFlattenedComplexProperties().Any(entry.IsModified),
        };

    /// <summary>Leaves out the unchanged owned entities that a save adds to its rows, because they share a table with a changed one.</summary>
    public static bool IsWrittenOnPurpose(IUpdateEntry entry) =>
        IsWritten(entry) && (!entry.EntityType.IsOwned() || AltersRow(entry));

    /// <summary>Whether it has a complex collection, whose changes show in no property.</summary>
    public static bool HasCollection(IUpdateEntry entry) =>
        entry.EntityType.GetFlattenedComplexProperties().Any(complex => complex.IsCollection);

    public static ComplexValues? CollectionsOf(IUpdateEntry entry) =>
        HasCollection(entry) ? ComplexValues.OfCollections(entry.EntityType, TrackedEntities.EntityOf(entry)) : null;

    public static bool HasNewValues(IUpdateEntry entry) =>
        entry.EntityType.GetFlattenedProperties().Any(property => HasNewValue(entry, property));

    /// <summary>A property that is not loaded may have got the row's value as its original, without having a value of its own.</summary>
    public static bool HasNewValue(IUpdateEntry entry, IProperty property) =>
        entry.CanHaveOriginalValue(property)
        && !Holds(entry, property, entry.GetOriginalValue(property))
        && (entry.IsLoaded(property) || !Holds(entry, property, property.Sentinel));

    public static bool Holds(IUpdateEntry entry, IProperty property, object? value) =>
        property.GetValueComparer().Equals(entry.GetCurrentValue(property), value);

    public static bool IsSetByCode(IProperty property) => property.GetAfterSaveBehavior() == PropertySaveBehavior.Save;

    public static object? Copy(IUpdateEntry entry, IProperty property) =>
        property.GetValueComparer().Snapshot(entry.GetCurrentValue(property));

    /// <summary>False for an entity of another model, as in a context of another class, whose properties cannot be compared.</summary>
    public bool IsOfModel(IUpdateEntry entry) => entry.EntityType == type;

    /// <summary>Takes the present values of the same properties, which later steps of the same work may have set.</summary>
    /// <param name="entry">The entity.</param>
    /// <param name="isReset">Whether the entity is being reset, so that an old value means a lost change.</param>
    public EntityChange? UpdatedFrom(IUpdateEntry entry, bool isReset)
    {
        if (isReset && !Exists(entry))
            return this;
        if (!Exists(entry) || KindOf(entry) != Kind || IsOnlyMarked || IsOnlyStamps)
            return Of(entry, wasMarked: IsOnlyMarked);
        var copy = Rewritten(each =>
            Holds(entry, each.Property, each.Before) ? each : each with { After = Copy(entry, each.Property) }
        );
        if (!isReset)
            copy.changed.RemoveAll(each => Holds(entry, each.Property, each.Before));
        copy.WritesCollection |= HasModifiedCollection(entry);
        copy.collections = CollectionsOf(entry);
        return copy.changed.Count > 0 ? copy : Of(entry);
    }

    /// <summary>Adds the properties that the entity has changed since, any of which may belong to a message that was enqueued first.</summary>
    public EntityChange WithLaterProperties(IUpdateEntry entry)
    {
        if (Kind != EntityState.Modified || Of(entry) is not { IsOnlyMarked: false } present)
            return this;
        var copy = Rewritten(each => each);
        copy.changed.AddRange(
            present.changed.Where(each => !each.IsStamp && !changed.Exists(known => known.Property == each.Property))
        );
        return copy;
    }

    /// <summary>Takes for stamps the properties that interceptors have set, unless they got a third value, which the application had set.</summary>
    public EntityChange WithStamps(IUpdateEntry entry, List<PropertyChange> ofInterceptors)
    {
        var copy = Rewritten(each =>
            ofInterceptors.Exists(set => Follows(set, each)) ? each with { IsStamp = true } : each
        );
        copy.RemoveStamps();
        return copy;

        bool Follows(PropertyChange set, PropertyChange own) =>
            set.Property == own.Property
            && set.Property.GetValueComparer() is var comparer
            && (
                comparer.Equals(set.Before, own.After)
                || comparer.Equals(set.Before, entry.GetOriginalValue(own.Property))
            );
    }

    /// <summary>A reset has met a changed complex collection. It may have put back the old values of elements, as even Attach() does.</summary>
    public EntityChange WithResetCollection()
    {
        var copy = Rewritten(each => each);
        copy.WritesCollection = copy.hasLostElements = true;
        return copy;
    }

    /// <summary>Starts from the reloaded row, so that a value that someone else stored does not count as this change.</summary>
    public EntityChange RebasedOn(IUpdateEntry entry) =>
        Rewritten(each => each with { Base = Copy(entry, each.Property) });

    /// <param name="entry">The entity, or another object for the same row.</param>
    /// <param name="overwriting">How to read a third value.</param>
    /// <param name="wasReset">Whether its original values may come from the entity itself, as after Attach(), and so say nothing of the row.</param>
    public ChangeExtent ExtentIn(IUpdateEntry entry, Overwriting overwriting, bool wasReset)
    {
        var extent = ExtentOfProperties(entry, overwriting, wasReset);
        if (extent < ChangeExtent.Whole)
            return extent;
        var mayBeOverwritten = overwriting != Overwriting.Continues && (WritesCollection || IsOnlyStamps);
        var isLacking =
            LacksCollectionIn(entry)
            || (mayBeOverwritten && collections?.MatchesButForStamps(CollectionsOf(entry)) == false);
        return isLacking ? ChangeExtent.Part : extent;
    }

    /// <summary>How much of it the row has in the database, where the application may have stored it with its own SQL.</summary>
    /// <param name="stored">Reads the row, or is null if there is none.</param>
    /// <param name="hasBulkWrite">Whether ExecuteUpdate has run, which may have computed another number.</param>
    public ChangeExtent ExtentInRow(Func<IProperty, object?>? stored, bool hasBulkWrite)
    {
        if (stored is null)
            return Kind == EntityState.Deleted ? ChangeExtent.Whole : ChangeExtent.Nothing;
        // EF Core reads a row's values without its complex collections.
        if (WritesCollection)
            return ChangeExtent.Part;
        if (Kind == EntityState.Deleted || changed.Count == 0)
        {
            return originalRow.TrueForAll(each => !each.Property.IsAutoLoaded || Has(each.Property, each.Value))
                    ? ChangeExtent.Nothing
                : hasBulkWrite ? ChangeExtent.Whole
                : ChangeExtent.Part;
        }
        if (changed.TrueForAll(IsStored))
        {
            var lacksStamps = stampsOfMarked.Count > 0 && stampsOfMarked.TrueForAll(IsAsBefore);
            return lacksStamps && changed.TrueForAll(IsAsBefore) ? ChangeExtent.Part : ChangeExtent.Whole;
        }
        return changed.TrueForAll(IsAsBefore) ? ChangeExtent.Nothing : ChangeExtent.Part;

        // PostgreSQL keeps only microseconds.
        bool Has(IProperty property, object? value) =>
            (stored(property), value) switch
            {
                (DateTime row, DateTime own) => (row - own).Duration().TotalMicroseconds < 1,
                (DateTimeOffset row, DateTimeOffset own) => (row - own).Duration().TotalMicroseconds < 1,
                var (row, own) => property.GetValueComparer().Equals(row, own),
            };

        bool IsStored(PropertyChange each) =>
            Has(each.Property, each.After)
            || (hasBulkWrite && (each.IsNumber || each.IsStamp) && each.Property.IsAutoLoaded && !IsAsBefore(each));

        // The old value of a property that queries leave out is unknown.
        bool IsAsBefore(PropertyChange each) =>
            each.Property.IsAutoLoaded ? Has(each.Property, each.Before) : !hasBulkWrite && !IsStored(each);
    }

    /// <summary>Whether the row is written with the same values again, or with the same increments.</summary>
    public bool IsRepeatedIn(IUpdateEntry copy, bool isSameObject) =>
        copy.EntityState == Kind
        && !IsOnlyStamps
        && (
            Kind != EntityState.Modified
            || (
                changed.TrueForAll(each => each.IsHeldBy(copy) || each.IsRecomputedIn(copy))
                && changed.Exists(each =>
                    isSameObject || IsOnlyMarked ? copy.IsModified(each.Property) : HasNewValue(copy, each.Property)
                )
            )
        );

    /// <summary>Whether the same object writes any value that it still has from this change.</summary>
    public bool IsLeftIn(IUpdateEntry entry) =>
        Kind == EntityState.Deleted ? entry.EntityState == Kind
        : entry.EntityState == EntityState.Deleted ? false
        : IsOnlyStamps || changed.Count == 0 ? WritesWholeRow(entry)
        : changed.Exists(each => each.IsHeldBy(entry) && each.IsWrittenBy(entry));

    /// <summary>Whether the entity writes each of its properties, with whatever value, and its collections.</summary>
    public bool IsRewrittenBy(IUpdateEntry entry) =>
        IsWritten(entry) && changed.TrueForAll(each => each.IsWrittenBy(entry)) && !LacksCollectionIn(entry);

    /// <summary>Whether a fresh copy writes one of its values again, or recomputes one that someone else has changed.</summary>
    public bool MayBeRepeatedIn(IUpdateEntry copy) =>
        changed.Count == 0 || IsOnlyMarked
            ? copy.EntityState == Kind
            : changed.Exists(each =>
                each.IsHeldBy(copy)
                    ? copy.IsModified(each.Property)
                    : HasNewValue(copy, each.Property)
                        && !each.Property.GetValueComparer().Equals(copy.GetOriginalValue(each.Property), each.Before)
            );

    /// <summary>Whether a fresh copy gives one of its properties any new value.</summary>
    public bool IsTouchedIn(IUpdateEntry copy) => changed.Exists(each => HasNewValue(copy, each.Property));

    /// <summary>Whether the entity writes a new value to each of its properties.</summary>
    public bool IsSetAgainIn(IUpdateEntry entry) =>
        changed.Count > 0 && IsWritten(entry) && changed.TrueForAll(each => HasNewValue(entry, each.Property));

    /// <summary>Whether the entity has any of its values.</summary>
    public bool IsHeldBy(IUpdateEntry entry) => changed.Exists(each => each.IsHeldBy(entry));

    /// <summary>Whether the entity takes one of its values for original, as after Attach().</summary>
    public bool IsAcceptedBy(IUpdateEntry entry) =>
        !IsOnlyMarked && changed.Exists(each => each.IsHeldBy(entry) && !HasNewValue(entry, each.Property));

    /// <summary>Whether the entity has got other original values, as after a conflict, and changes no further property.</summary>
    public bool IsRefreshedIn(IUpdateEntry entry) =>
        originalRow.Exists(each =>
            !each.Property.GetValueComparer().Equals(entry.GetOriginalValue(each.Property), each.Value)
        )
        && Of(entry)?.changed.Exists(each => !each.IsStamp && !changed.Exists(own => own.Property == each.Property))
            != true;

    /// <summary>Whether the entity has this change and no other.</summary>
    public bool IsAllOf(IUpdateEntry entry) =>
        Of(entry) is { } present
        && present.Kind == Kind
        && present.changed.Count == changed.Count
        && changed.TrueForAll(each => each.IsHeldBy(entry));

    private static bool IsWrittenByUpdate(IUpdateEntry entry, IProperty property) =>
        IsSetByCode(property) && entry.IsLoaded(property);

    private static bool HasModifiedCollection(IUpdateEntry entry) =>
        entry
            .EntityType.GetFlattenedComplexProperties()
            .Any(complex => complex.IsCollection && entry.IsModified(complex));

    private static EntityState KindOf(IUpdateEntry entry) =>
        IsWritten(entry) ? entry.EntityState : EntityState.Modified;

    // An element may also stay in a collection that EF Core no longer writes.
    private bool LacksCollectionIn(IUpdateEntry entry) =>
        hasLostElements
        || (WritesCollection && entry.EntityState == EntityState.Modified && !HasModifiedCollection(entry));

    private ChangeExtent ExtentOfProperties(IUpdateEntry entry, Overwriting overwriting, bool wasReset)
    {
        if (!IsWritten(entry))
            return ChangeExtent.Nothing;
        // A soft delete turns a removal into an update, and an upsert an insert. After a failure, so does a catch block.
        if (entry.EntityState != Kind && (Kind, entry.EntityState) != (EntityState.Modified, EntityState.Added))
        {
            return overwriting == Overwriting.Continues ? ChangeExtent.Whole
                : overwriting == Overwriting.Undoes ? ChangeExtent.Nothing
                : ChangeExtent.Part;
        }
        if (changed.Count == 0)
            return ChangeExtent.Whole;
        if (IsOnlyMarked)
            return MarkedExtentIn(entry, overwriting, wasReset);
        return Sum(changed.Select(each => each.ExtentIn(entry, overwriting, wasReset))) ?? ChangeExtent.Nothing;
    }

    // Every change has a new stamp, so a stamp does not identify this one.
    private void RemoveStamps()
    {
        if (changed.Exists(each => !each.IsStamp))
            changed.RemoveAll(each => each.IsStamp);
    }

    private void AddMarked(IUpdateEntry entry)
    {
        foreach (var (property, original) in originalRow)
        {
            if (property.IsConcurrencyToken || !entry.IsModified(property) || !IsSetByCode(property))
                continue;
            if (changed.Exists(each => each.Property == property))
                continue;
            if (new PropertyChange(property, original, Copy(entry, property)) is { IsStamp: false } marked)
            {
                changed.Add(marked);
                IsOnlyMarked = true;
            }
        }
    }

    // Any of the marked values may be the change, so it is whole only with all of them.
    private ChangeExtent MarkedExtentIn(IUpdateEntry entry, Overwriting overwriting, bool wasReset)
    {
        if (
            overwriting == Overwriting.Continues
            || changed.TrueForAll(each => each.IsHeldBy(entry) && each.IsWrittenBy(entry))
        )
            return ChangeExtent.Whole;
        var isUndone = overwriting == Overwriting.Undoes;
        var mayRemain =
            (wasReset && !isUndone)
            || changed.Exists(each => HasNewValue(entry, each.Property) && (!isUndone || each.IsHeldBy(entry)));
        return mayRemain ? ChangeExtent.Part : ChangeExtent.Nothing;
    }

    private EntityChange Rewritten(Func<PropertyChange, PropertyChange> rewrite)
    {
        var copy = (EntityChange)MemberwiseClone();
        copy.changed = [.. changed.Select(rewrite)];
        return copy;
    }
}
