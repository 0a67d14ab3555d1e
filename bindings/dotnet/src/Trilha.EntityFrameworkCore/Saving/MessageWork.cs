using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>The unsaved changes that a message may describe, as they were at its first failure, rollback or reset.</summary>
/// <param name="Rows">The changed rows.</param>
/// <param name="Anchor">The message's entity, if these are its own change and its children's. Otherwise they are whatever the context held.</param>
/// <param name="Before">The number of the next message at that time. A message from that number on may repeat this one.</param>
internal sealed record MessageWork(List<WorkRow> Rows, IUpdateEntry? Anchor, long Before)
{
    public WorkRow? Own => Anchor is null ? null : Rows.Find(row => row.Entry == Anchor);
}

/// <summary>One changed row of a <see cref="MessageWork"/>.</summary>
internal sealed class WorkRow(IUpdateEntry entry, EntityChange change)
{
    private List<IProperty> setByInterceptors = [];

    public IUpdateEntry Entry => entry;

    // Taken at once, because a detached entity loses a temporary key.
    public AggregateKey Key { get; } = EntityKeys.Of(entry);

    public EntityChange Change { get; set; } = change;

    /// <summary>Whether the entity has passed through Unchanged or Detached, and may take its new values for original ones.</summary>
    public bool WasReset { get; set; } = change.IsAcceptedBy(entry);

    /// <summary>Whether the entity lost the values of the change then.</summary>
    public bool IsUndone { get; set; }

    /// <summary>Whether a save of it failed or its transaction rolled back.</summary>
    public bool HasFailed { get; set; }

    /// <summary>How much of the change the database has from the application's own SQL, if Trilha has seen the row.</summary>
    public ChangeExtent? Stored { get; set; }

    /// <summary>Whether it is a child that Update() of its graph had only marked, and that was then reset to leave it unwritten.</summary>
    public bool IsLeftOutOfGraph { get; init; }

    /// <summary>Whether the interceptors of the latest save have set anything but stamps in it.</summary>
    public bool IsChangedByInterceptors { get; private set; }

    /// <summary>Whether it went on after its reset, as after Attach() and Update(), or in a soft delete.</summary>
    public bool IsTakenUp => !IsUndone && EntityChange.IsWritten(entry) && (IsOtherKind || Change.IsRewrittenBy(entry));

    private bool IsOtherKind => entry.EntityState != Change.Kind;

    public void FailedAfter(InterceptedSave save) =>
        setByInterceptors = save.ChangesOf(entry).ConvertAll(each => each.Property);

    /// <summary>What the interceptors set in the failed save and again in this one is a stamp, whatever its name.</summary>
    public void RetriedAfter(InterceptedSave save)
    {
        var changes = save.ChangesOf(entry);
        IsChangedByInterceptors = changes.Exists(each => !each.IsStamp);
        if (changes.FindAll(each => setByInterceptors.Contains(each.Property)) is { Count: > 0 } again)
            Change = Change.WithStamps(entry, again);
    }
}

/// <summary>The rows of one save, by which a change is found again in a new entry or a fresh copy of its entity.</summary>
internal sealed class SavedRows(IList<IUpdateEntry> rows)
{
    public IList<IUpdateEntry> All => rows;

    private ILookup<AggregateKey, IUpdateEntry> ByKey => field ??= rows.ToLookup(EntityKeys.Of);

    private ILookup<object, IUpdateEntry> ByEntity =>
        field ??= rows.ToLookup(
            TrackedEntities.EntityOf,
            (IEqualityComparer<object>)ReferenceEqualityComparer.Instance
        );

    /// <summary>Returns null if the row's entry is detached, and this save has no other for it.</summary>
    public IUpdateEntry? Find(WorkRow row) =>
        row.Entry.EntityState != EntityState.Detached ? row.Entry : FindWritten(row);

    /// <summary>Looks only among this save's rows. Clear() leaves the old entries in their states.</summary>
    public IUpdateEntry? FindWritten(WorkRow row)
    {
        // An owned entity in the same table has the same key. An update of the row that an insert collided with is other work.
        return ByEntity[TrackedEntities.EntityOf(row.Entry)].FirstOrDefault(IsSameType)
            ?? ByKey[row.Key]
                .FirstOrDefault(copy =>
                    IsSameType(copy) && (row.Change.Kind != EntityState.Added || copy.EntityState == EntityState.Added)
                );

        bool IsSameType(IUpdateEntry other) => other.EntityType == row.Entry.EntityType;
    }
}
