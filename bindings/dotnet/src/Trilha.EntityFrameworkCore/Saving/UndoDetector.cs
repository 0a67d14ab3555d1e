using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Notices that the application resets, reloads or detaches a changed entity, and notes the work of the messages that this concerns.</summary>
/// <remarks>
/// A change to Unchanged proves nothing by itself: Attach() and a soft delete pass through that state and keep their
/// work, and so does the reload of an entity that had no change. The next save shows what is left.
/// </remarks>
internal sealed class UndoDetector(DbContext context, TrackedEntities entities, MessageTracker tracker)
{
    // From StateChanging to StateChanged: whether the entity gets its row's values.
    private readonly Dictionary<IUpdateEntry, bool> resetting = [];

    // When the last reload began: the change of each entity that it may concern, and the number of the next message.
    private Dictionary<IUpdateEntry, EntityChange?>? changesAtReload;
    private long reloadBefore;

    // EF Core reports the reset of an entity with a changed complex collection twice, and puts its old values back only in the second.
    private (IUpdateEntry? Entry, bool IsReload) justReset;

    /// <summary>Raised when an entity has got its row's values.</summary>
    public event Action<IUpdateEntry>? Reloaded;

    /// <summary>Whether ExecuteUpdate or ExecuteDelete has run since the last save, and may have stored what a message describes.</summary>
    public bool HasBulkWrite { get; private set; }

    public ScopeWatcher Scopes { get; } = new();

    public void BulkWriting() => HasBulkWrite = true;

    /// <summary>EF Core reads an entity's database values, with which a reload then overwrites the entity.</summary>
    /// <param name="target">That entity, or null if it may be any.</param>
    public void ReadingDatabaseValues(IUpdateEntry? target)
    {
        if (tracker.IsSaving)
            return;
        List<IUpdateEntry> candidates = target is null ? [.. entities.All] : [target];
        foreach (var entry in candidates)
        {
            // Only EF Core's detection finds new children and changed complex collections.
            if (tracker.Observe(entry) is not null && context.ChangeTracker.AutoDetectChangesEnabled)
                entry.ToEntityEntry().DetectChanges();
        }
        reloadBefore = tracker.NextNumber;
        changesAtReload = candidates.ToDictionary(entry => entry, EntityChange.Of);
    }

    public void StateChanging(IUpdateEntry entry, EntityState next)
    {
        var isLeaving =
            entry.EntityState != EntityState.Detached && next is EntityState.Unchanged or EntityState.Detached;
        var isRepeated = entry == justReset.Entry && next == EntityState.Unchanged;
        if (isRepeated)
        {
            resetting[entry] = justReset.IsReload;
            // A reload itself changes every collection.
            foreach (var row in justReset.IsReload ? [] : tracker.RowsOf(entry))
                row.Change = row.Change.WithResetCollection();
        }
        justReset = default;
        if (tracker.IsSaving || !isLeaving || isRepeated)
            return;
        var source = tracker.Observe(entry);
        var isReload =
            next == EntityState.Unchanged
            && changesAtReload?.ContainsKey(entry) == true
            && tracker.NextNumber == reloadBefore
            && !EntityChange.HasNewValues(entry);
        if (next == EntityState.Unchanged)
            resetting[entry] = isReload;
        if (!(isReload ? changesAtReload![entry] is not null : EntityChange.Exists(entry)) && source is null)
            return;

        var holders = entities.HoldersOf(entry);
        foreach (var holder in holders)
            tracker.Observe(holder);
        if (!tracker.IsEmpty && !IsRoutine(entry, next, holders))
            NoteWork(entry, isReload ? changesAtReload![entry] : EntityChange.Of(entry), holders, isReload);
        foreach (var row in tracker.RowsOf(entry))
            row.WasReset = true;
    }

    public void StateChanged(IUpdateEntry entry)
    {
        if (tracker.IsSaving || entry.EntityState == EntityState.Detached)
            return;
        tracker.Observe(entry);
        if (entry.EntityState != EntityState.Unchanged || !resetting.Remove(entry, out var isReload))
            return;
        changesAtReload = null;
        justReset = (entry, isReload);
        if (isReload)
        {
            MarkLoaded(entry);
            Reloaded?.Invoke(entry);
        }
        foreach (var row in tracker.RowsOf(entry))
        {
            if (isReload && (!row.HasFailed || HasBulkWrite))
                row.Stored = row.Change.ExtentInRow(entry.GetCurrentValue, HasBulkWrite);
            if (row.Change.Kind != EntityState.Modified || (!isReload && row.Change.IsHeldBy(entry)))
                continue;
            row.IsUndone = true;
            row.Change = row.Change.RebasedOn(entry);
        }
    }

    /// <summary>Reads the rows of changes that were reset, because code also resets an entity after it has stored the new values with its own SQL.</summary>
    public async Task ReadResetRowsAsync(bool async, CancellationToken cancellationToken)
    {
        changesAtReload = null;
        if (tracker.IsEmpty)
            return;
        foreach (var rows in tracker.WorkRows.Where(MayBeStored).ToLookup(row => row.Entry))
        {
            var entry = rows.Key.ToEntityEntry();
            tracker.IsSaving = true;
            var stored = async
                ? await entry.GetDatabaseValuesAsync(cancellationToken).ConfigureAwait(false)
                : entry.GetDatabaseValues();
            tracker.IsSaving = false;
            foreach (var row in rows)
                row.Stored = row.Change.ExtentInRow(stored is null ? null : property => stored[property], HasBulkWrite);
        }
    }

    public void Reset()
    {
        resetting.Clear();
        justReset = default;
        changesAtReload = null;
        Scopes.Reset();
        HasBulkWrite = false;
    }

    // EF Core forgets this if the entity was removed. It would write those values again, which looks like a soft delete.
    private static void MarkLoaded(IUpdateEntry entry)
    {
        foreach (var property in entry.EntityType.GetFlattenedProperties())
        {
            if (!entry.IsLoaded(property) && !EntityChange.Holds(entry, property, property.Sentinel))
                entry.ToEntityEntry().Property(property).IsLoaded = true;
        }
    }

    // Added becomes Unchanged to say that a row exists already. A new child is detached when it is removed again,
    // and an owned entity when another value replaces it or its owner leaves.
    private static bool IsRoutine(IUpdateEntry entry, EntityState next, List<IUpdateEntry> holders) =>
        (entry.EntityState == EntityState.Added && (next == EntityState.Unchanged || holders.Count > 0))
        || (entry.EntityType.IsOwned() && (next == EntityState.Detached || entry.EntityState == EntityState.Deleted));

    private bool MayBeStored(WorkRow row) =>
        row is { WasReset: true, IsTakenUp: false, Change.Kind: not EntityState.Added }
        && (HasBulkWrite || row is { HasFailed: false, Stored: null, Entry.EntityState: not EntityState.Detached });

    private void NoteWork(IUpdateEntry entry, EntityChange? change, List<IUpdateEntry> holders, bool isReload)
    {
        WorkFinder finder = new(entities, tracker.NextNumber);
        foreach (var message in WaitingOf(entry))
        {
            var own = isReload ? change : message.Change?.UpdatedFrom(entry, isReset: true) ?? change;
            // The values may have been put back before the change of state.
            if (message.Change is { IsOnlyMarked: false } seen && own is null or { IsOnlyMarked: true })
                own = seen;
            if (own is not null)
                tracker.SetWork(message, finder.Of(entry, own)!);
        }
        if (change is null)
            return;
        // Only a message that names this child follows it.
        if (
            holders.Count > 0
            && change.HasNoNewValue
            && entities.WasMarked(entry)
            && !EntityChange.HasCollection(entry)
        )
        {
            tracker.AddReset(new(entry, change) { IsLeftOutOfGraph = true }, holders);
            return;
        }
        WorkRow row = new(entry, change);
        foreach (var holder in holders.Where(holder => holder.EntityState != EntityState.Detached))
        {
            foreach (var message in WaitingOf(holder))
            {
                var own = message.Change?.UpdatedFrom(holder, isReset: false) ?? EntityChange.Of(holder);
                var rows = finder.Of(holder, own)?.Rows.FindAll(other => other.Entry != entry) ?? [];
                tracker.SetWork(message, new([.. rows, row], holder, tracker.NextNumber));
            }
        }
        // A child's removal may have cascaded from its holder's.
        if (change.Kind != EntityState.Deleted || holders.Count == 0)
            tracker.AddReset(row, holders);
    }

    private List<PendingMessage> WaitingOf(IUpdateEntry entry) =>
        [.. tracker.Observe(entry)?.Messages.Where(message => message.Work is null) ?? []];
}
