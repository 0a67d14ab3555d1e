using Microsoft.EntityFrameworkCore;

namespace Trilha;

/// <summary>What a save does with a message.</summary>
internal enum SaveAction
{
    Store,

    /// <summary>The same message was raised again, and takes its place.</summary>
    Replace,

    /// <summary>Nothing is left of its change.</summary>
    Drop,

    /// <summary>It is an event for AfterCommit that a save would refuse. Such an event may be lost anyway.</summary>
    DropAndWarn,

    /// <summary>It is an event without a change, and its entity has left the context.</summary>
    ReportUnsaved,

    /// <summary>The application removed the event from its entity, and kept the change.</summary>
    ReportCleared,

    /// <summary>The save may hold a part of its change, so both storing and dropping could be wrong.</summary>
    RefusePart,

    /// <summary>Another message of its class was raised since, which may repeat it or describe other work.</summary>
    RefuseRepeated,

    /// <summary>Its change was saved and rolled back, and the context has nothing to write for it.</summary>
    RefuseStale,

    /// <summary>A dispatcher has taken the event, and the change would be stored without it.</summary>
    RefuseCleared,
}

/// <summary>Chooses each message's action from its work and from the rows of one save. Ask in the order of the messages.</summary>
/// <remarks>
/// After a failure, a rollback or a reset, a message is stored only with the whole of its change, and dropped only with all
/// of it. Anything else is refused. Where a right and a wrong program make the same calls, refuse both.
/// </remarks>
internal sealed class SaveRules(
    List<PendingMessage> messages,
    TrackedEntities entities,
    StaleRows staleRows,
    SavedRows rows
)
{
    // Each successor stands for one earlier message.
    private readonly HashSet<PendingMessage> successors = [];
    private readonly Dictionary<(List<WorkRow>, Overwriting, bool), ChangeExtent?> extents = [];

    private ILookup<object, PendingMessage> BySubject =>
        field ??= messages.Where(message => !message.IsCleared).ToLookup(SubjectOf);

    public SaveAction ActionFor(PendingMessage message)
    {
        if (message.IsCleared)
            return ForCleared(message);
        var isLeft = message is { Origin: MessageOrigin.Collected, Source.Entry.EntityState: EntityState.Detached };
        var action =
            message.Work is { } work ? ForSetback(message, work)
            : isLeft ? SaveAction.ReportUnsaved
            : SaveAction.Store;
        if (action != SaveAction.Store)
            return action;
        // Only a tracked entity's events can be stored, and something else has this one's change.
        if (isLeft)
            return SaveAction.RefusePart;
        return staleRows.HidesChangeOf(message, entities, rows) ? SaveAction.RefuseStale : SaveAction.Store;
    }

    // By key, so that the message of a fresh copy repeats that of the detached entity.
    private static object SubjectOf(PendingMessage message) =>
        message.Origin == MessageOrigin.Audit
            ? (message.Subject, message.Headers!.TenantId)
            : (message.Value.GetType(), message.Source is { } source ? EntityKeys.Of(source.Entry) : message.Key);

    private SaveAction ForSetback(PendingMessage message, MessageWork work)
    {
        var extent = ExtentOf(message, work);
        var isUndone = work.Rows.Exists(IsUndone);
        if (!message.HasFailedOrRolledBack && !isUndone && extent == ChangeExtent.Whole)
            return SaveAction.Store;

        List<PendingMessage> later =
        [
            .. messages[^1].Number < work.Before
                ? []
                : BySubject[SubjectOf(message)].Where(other => other.Number >= work.Before),
        ];
        if (later.Count > 0 && ForRepeated(message, work, extent, later) is { } action)
            return action;
        if (work.Anchor is not null)
        {
            return extent switch
            {
                ChangeExtent.Nothing when !MayRecordAttempt(message, work) => SaveAction.Drop,
                ChangeExtent.Nothing or ChangeExtent.Part => SaveAction.RefusePart,
                _ => SaveAction.Store,
            };
        }

        // The message names no changed row. Its change may also be one that was saved before the rollback.
        var isRolledBack = message.State != MessageState.Waiting;
        return extent switch
        {
            ChangeExtent.Whole or ChangeExtent.Restamped or null when !isRolledBack => SaveAction.Store,
            null when message.Origin == MessageOrigin.Collected && !message.HasFailed => SaveAction.Drop,
            null when message.State == MessageState.Abandoned && rows.All.Count == 0 => SaveAction.Drop,
            ChangeExtent.Nothing when message.HasFailedOrRolledBack && !MayRecordAttempt(message, work) =>
                SaveAction.Drop,
            _ => SaveAction.RefusePart,
        };
    }

    // The trail cannot be corrected, so an audit entry is dropped only if it describes the rows with which it failed.
    private static bool MayRecordAttempt(PendingMessage message, MessageWork work) =>
        message.Origin == MessageOrigin.Audit
        && !(
            message is { HasFailedOrRolledBack: true, Named: { } named }
            && (work.Anchor is not null || work.Rows.Exists(row => WorkFinder.NamesType(named, row.Entry)))
        );

    // Returns null if the later messages say nothing about this one.
    private SaveAction? ForRepeated(
        PendingMessage message,
        MessageWork work,
        ChangeExtent? extent,
        List<PendingMessage> later
    )
    {
        var isRedone =
            work.Rows.Exists(IsUndone)
            || (work.Anchor is null && message.State != MessageState.Waiting)
            || work.Rows.Exists(IsRefreshed);
        if (extent == ChangeExtent.Nothing && (work.Anchor is not null || message.HasFailedOrRolledBack))
            isRedone = true;
        else if (HasWorkTwice(work))
            return SaveAction.RefuseRepeated;
        // All of an entity's change is undone together, so whatever is left belongs to the later messages.
        if (isRedone && work.Anchor is not null)
            return SaveAction.Replace;

        var isUnrelated = !message.HasFailedOrRolledBack && extent != ChangeExtent.Whole;
        var isSameChange = work.Anchor is not null && extent == ChangeExtent.Whole;
        // An interceptor that only reports what each save holds describes this one anew, whatever is left of the earlier change.
        var isReport = message.IsFromInterceptor && !work.Rows.Exists(row => row.IsChangedByInterceptors);
        var successor = later.Find(other => !successors.Contains(other) && Succeeds(other));
        if (successor is not null && successors.Add(successor))
            return SaveAction.Replace;
        return extent == ChangeExtent.Nothing ? null : SaveAction.RefuseRepeated;

        bool Succeeds(PendingMessage other) =>
            (isReport && other.IsFromInterceptor)
            || (
                other.Repeats(message, isSameChange)
                    ? isRedone || extent is ChangeExtent.Whole or null
                    : isRedone && !isUnrelated
            );
    }

    private bool IsUndone(WorkRow row) =>
        row.IsUndone
        || (
            row.Entry.EntityState == EntityState.Detached
            && (rows.Find(row) is not { } found || !TrackedEntities.IsSameEntity(found, row.Entry))
        );

    private static bool IsRefreshed(WorkRow row) =>
        row is { WasReset: false, Entry.EntityState: not EntityState.Detached } && row.Change.IsRefreshedIn(row.Entry);

    // A reload leaves the first attempt's children changed, and the second attempt may have changed others.
    private bool HasWorkTwice(MessageWork work)
    {
        var leftTypes = work
            .Rows.Where(row => row.Entry != work.Anchor && !IsUndone(row) && EntityChange.AltersRow(row.Entry))
            .Select(row => row.Entry.EntityType)
            .ToHashSet();
        if (leftTypes.Count == 0)
            return false;
        var changed = work.Anchor is null ? rows.All : entities.ChangedDependentsOf(work.Anchor);
        return changed.Except(work.Rows.Select(rows.Find)).Any(row => leftTypes.Contains(row!.EntityType));
    }

    // Returns null if the work has no rows.
    private ChangeExtent? ExtentOf(PendingMessage message, MessageWork work)
    {
        var isOwnEvent = message.Origin == MessageOrigin.Collected && work.Anchor is not null;
        var overwriting =
            !message.HasFailedOrRolledBack ? Overwriting.Continues
            : isOwnEvent && !message.HasFailed ? Overwriting.Undoes
            : Overwriting.IsUnclear;
        if (!extents.TryGetValue((work.Rows, overwriting, isOwnEvent), out var extent))
            extents[(work.Rows, overwriting, isOwnEvent)] = extent = ExtentOf(work, overwriting, isOwnEvent);
        return extent;
    }

    private ChangeExtent? ExtentOf(MessageWork work, Overwriting overwriting, bool isOwnEvent)
    {
        var found = work.Rows.ConvertAll(row =>
            (row.Entry, row.Change, Extent: ExtentOf(row, overwriting, isOwnEvent))
        );
        // A soft delete keeps the children, whose removal had cascaded.
        if (
            overwriting == Overwriting.Continues
            && work.Own is { Change.Kind: EntityState.Deleted } own
            && found[work.Rows.IndexOf(own)].Extent == ChangeExtent.Whole
        )
            return ChangeExtent.Whole;
        if (found.Exists(each => !each.Change.IsOnlyStamps))
            found.RemoveAll(each =>
                each.Change.IsOnlyStamps
                && (each.Extent != ChangeExtent.Nothing || each.Change.IsSetAgainIn(each.Entry))
            );
        return EntityChange.Sum(found.Select(each => (ChangeExtent?)each.Extent));
    }

    private ChangeExtent ExtentOf(WorkRow row, Overwriting overwriting, bool isOwnEvent)
    {
        // An entity that repeats a change raises its event again, but an Enqueue may stand before the retry loop.
        if (IsUndone(row))
            overwriting = isOwnEvent ? Overwriting.Undoes : Overwriting.IsUnclear;
        var pending = rows.Find(row) is { } entry
            ? row.Change.ExtentIn(entry, overwriting, row.WasReset)
            : ChangeExtent.Nothing;
        return pending == ChangeExtent.Nothing ? row.Stored ?? pending : pending;
    }

    private SaveAction ForCleared(PendingMessage message)
    {
        // A dispatcher may have passed the event to Enqueue.
        if (message.Source!.Enqueued.Exists(enqueued => enqueued.Value.Equals(message.Value)))
            return SaveAction.Replace;
        // Some entities keep only the latest event of a type.
        if (
            message.Source.Events.Exists(other =>
                other.Number > message.Number && other.Subject.Equals(message.Subject)
            )
        )
            return SaveAction.Replace;
        // Another context may have saved a detached entity.
        if (message.Source.Entry.EntityState == EntityState.Detached)
            return SaveAction.Drop;
        // Clearing the event says that a change that is not whole is given up.
        var extent = message.Work is { } work ? ExtentOf(message, work) : ChangeExtent.Whole;
        if (
            extent is ChangeExtent.Nothing
            || (extent is ChangeExtent.Part && !message.WasMissed)
            || (extent is null && message.State != MessageState.Waiting)
        )
            return SaveAction.Drop;
        return message.WasExposed ? SaveAction.RefuseCleared : SaveAction.ReportCleared;
    }
}
