using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Notices that the application gives up an unsaved change, and moves on the messages that this concerns.</summary>
/// <remarks>
/// A change to Unchanged proves nothing by itself: Attach() and a soft delete pass through that state and keep their
/// work, and so does the reload of an entity that had no change. The entity's values tell these apart.
/// </remarks>
internal sealed class UndoDetector(DbContext context, TrackedEntities entities, MessageTracker tracker)
{
    // By entry, from StateChanging to StateChanged: the new values that it had, if any.
    private readonly Dictionary<IUpdateEntry, EntityChange?> resetting = [];

    // Entities that became Unchanged but kept their values, each with the number of the next message at that time.
    private readonly List<(IUpdateEntry Entry, long Before)> suspended = [];

    // The messages that changed entities had when they were detached.
    private readonly List<PendingMessage> detached = [];

    // When the last reload began: whether each entity that it may concern had a change, and the number of the next message.
    private Dictionary<IUpdateEntry, bool>? changedAtReload;
    private long reloadBefore;
    private long lastGivenUpBefore;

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
            if (tracker.Observe(entry) is { Events.Count: > 0 } && context.ChangeTracker.AutoDetectChangesEnabled)
                entry.ToEntityEntry().DetectChanges();
        }
        reloadBefore = tracker.NextNumber;
        changedAtReload = candidates.ToDictionary(entry => entry, EntityChange.Exists);
    }

    public void StateChanging(IUpdateEntry entry, EntityState next)
    {
        var isLeaving =
            entry.EntityState != EntityState.Detached && next is EntityState.Unchanged or EntityState.Detached;
        if (tracker.IsSaving || !isLeaving)
            return;
        tracker.Observe(entry);
        if (next == EntityState.Detached)
        {
            // An owned entity is also detached when another value replaces it.
            if (EntityChange.IsWritten(entry) && !entry.EntityType.IsOwned())
            {
                detached.AddRange(MessagesOf(entry, tracker.NextNumber));
                Doubt(entities.HoldersOf(entry), tracker.NextNumber);
            }
        }
        else if (entry.EntityState == EntityState.Modified || changedAtReload?.GetValueOrDefault(entry) == true)
        {
            resetting[entry] = EntityChange.HasNewValues(entry) ? EntityChange.Of(entry) : null;
        }
        else if (!entry.EntityType.IsOwned() && (entry.EntityState == EntityState.Deleted || HasFailedMessage()))
        {
            // Without a failure, Added becomes Unchanged only to say that a row exists already.
            suspended.Add((entry, tracker.NextNumber));
        }
    }

    public void StateChanged(IUpdateEntry entry)
    {
        if (tracker.IsSaving || entry.EntityState == EntityState.Detached)
            return;
        tracker.Observe(entry);
        if (entry.EntityState != EntityState.Unchanged || !resetting.Remove(entry, out var newValues))
            return;

        var isReload =
            newValues is null && changedAtReload?.ContainsKey(entry) == true && tracker.NextNumber == reloadBefore;
        var hadChange = !isReload || changedAtReload![entry];
        changedAtReload = null;
        if (!isReload && !HasLostValues(entry, newValues))
        {
            suspended.Add((entry, tracker.NextNumber));
            return;
        }
        if (isReload)
            RolledBackMessages.Restored(TrackedEntities.EntityOf(entry));
        Undo(entry, tracker.NextNumber, isReload);
        if (hadChange)
            GiveUp(entry, tracker.NextNumber);
    }

    /// <summary>Settles what only the next save can show.</summary>
    public void BeforeSave()
    {
        foreach (var (entry, before) in suspended)
        {
            // Update() or a soft delete has taken the work up again.
            if (entry.EntityState is EntityState.Modified or EntityState.Added)
                continue;
            if (entry.EntityState != EntityState.Detached)
                Undo(entry, before, isReload: false);
            GiveUp(entry, before);
        }
        suspended.Clear();
        changedAtReload = null;

        // Repositories often detach an entity just before Update(), which writes all of its change.
        foreach (var message in detached.Where(message => !EntityChange.WritesWholeRow(message.Source!.Entry)))
            message.Doubt();
        detached.Clear();

        if (Scopes.HasRolledBack)
        {
            foreach (var message in tracker.Messages.Where(message => message.Origin == MessageOrigin.Collected))
                message.Doubt();
        }

        // Nothing links these to a row, so any change that was given up after them may be theirs.
        foreach (var message in tracker.Enqueued)
        {
            if (message.Change is null && message.Number < lastGivenUpBefore)
                message.Doubt();
        }
    }

    public void Reset()
    {
        resetting.Clear();
        suspended.Clear();
        changedAtReload = null;
        detached.Clear();
        Scopes.Reset();
        HasBulkWrite = false;
    }

    // Without new values at the change of state, the application may have put the old ones back before it.
    private bool HasLostValues(IUpdateEntry entry, EntityChange? newValues) =>
        newValues is null
            ? MessagesOf(entry, tracker.NextNumber).Any(message => message.Change?.IsRevertedIn(entry) == true)
            : !newValues.Overlaps(entry);

    private bool HasFailedMessage() => tracker.Messages.FirstOrDefault()?.HasFailed == true;

    private void Undo(IUpdateEntry entry, long before, bool isReload)
    {
        foreach (var message in MessagesOf(entry, before))
        {
            if (message.State != MessageState.Undone && IsNeverStored(message, entry, isReload))
            {
                message.LeftoverRows = entities.ChangedDependentsOf(entry, onlyHeld: message.HasFailed);
                message.MoveTo(MessageState.Undone);
            }
            if (message.State == MessageState.Undone)
                message.Change = message.Change?.RebasedOn(entry);
        }
    }

    private bool IsNeverStored(PendingMessage message, IUpdateEntry entry, bool isReload)
    {
        if (message.State is MessageState.RolledBack or MessageState.Abandoned)
            return message.Change is not null || !message.LeftoverRows.Any(EntityChange.AltersRow);
        if (message.HasFailed)
            return message.Change is not null || !HasBulkWrite;
        // Code also resets an entity after it has stored the new values with its own SQL, so only a reload proves anything of those.
        var isConclusive = isReload || message.Change?.Kind == EntityState.Deleted;
        return isConclusive && !HasBulkWrite && message.Change?.IsRevertedIn(entry) == true;
    }

    private void GiveUp(IUpdateEntry entry, long before) => Doubt([.. entities.HoldersOf(entry), entry], before);

    private void Doubt(List<IUpdateEntry> entries, long before)
    {
        var isNow = before == tracker.NextNumber;
        lastGivenUpBefore = Math.Max(lastGivenUpBefore, before);
        foreach (var concerned in entries)
        {
            if (concerned.EntityState == EntityState.Detached)
                continue;
            // A holder's events may be seen here for the first time.
            foreach (var message in MessagesOf(concerned, isNow ? long.MaxValue : before))
                message.Doubt();
        }
    }

    private IEnumerable<PendingMessage> MessagesOf(IUpdateEntry entry, long before) =>
        tracker.Observe(entry)?.Messages.Where(message => message.Number < before) ?? [];
}
