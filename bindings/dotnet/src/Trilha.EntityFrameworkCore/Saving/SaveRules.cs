using System.Diagnostics;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>What a save does with a message.</summary>
internal enum SaveAction
{
    Store,
    StoreAndWarn,

    /// <summary>The same message was raised again, and takes its place.</summary>
    Replace,
    Drop,
    DropAndWarn,

    /// <summary>The application removed the event from its entity, and kept the change.</summary>
    ReportCleared,

    /// <summary>The save may hold a part of failed work, so both storing and dropping could be wrong.</summary>
    Refuse,
}

/// <summary>Chooses each message's action from its state and from the rows of one save. It changes nothing.</summary>
/// <remarks>
/// An event does not name its change, so no rule is always right. The tracking promises this much, and no more:
/// <list type="number">
/// <item>Code that calls Clear() after a failed save, and raises or enqueues again in its retry, gets the right messages and no warning.</item>
/// <item>A retry that stores its change without its dropped Enqueue gets a warning (<see cref="DroppedEnqueues"/>).</item>
/// <item>Code that goes on with the same objects gets the right messages, a warning or a refusal (this class).</item>
/// <item>Messages that end together with their unsaved rows warn at most once for each class (<see cref="PendingMessages"/>).</item>
/// </list>
/// SQL that bypasses the context is not seen. Where two programs make the same calls, warn, and add no case for either.
/// </remarks>
internal sealed class SaveRules(
    List<PendingMessage> messages,
    Dictionary<IUpdateEntry, EntityChange> failedRows,
    TrackedEntities entities,
    StaleRows staleRows,
    IList<IUpdateEntry> rows,
    bool hasBulkWrite
)
{
    private ILookup<object, PendingMessage> BySubject => field ??= messages.ToLookup(message => message.Subject);

    private HashSet<Type> TypesSinceFailure =>
        field ??= [.. messages.Where(message => !message.HasFailed).Select(message => message.Value.GetType())];

    private List<IUpdateEntry> RowsWithoutMessage =>
        field ??= [.. rows.Except(messages.Select(message => message.Source?.Entry).OfType<IUpdateEntry>())];

    // The rows of a failed save that this one does not repeat, and the entities that hold them.
    private HashSet<IUpdateEntry> AlteredRows =>
        field ??= [
            .. failedRows
                .Where(row => !row.Value.IsPendingIn(row.Key))
                .SelectMany(row => entities.HoldersOf(row.Key).Append(row.Key)),
        ];

    public SaveAction ActionFor(PendingMessage message)
    {
        var isCollected = message.Origin == MessageOrigin.Collected;
        if (message.Source?.Entry.EntityState == EntityState.Detached && (isCollected || message.Change is not null))
            return message.HasFailed ? DropFailed(message) : SaveAction.DropAndWarn;
        if (message.IsCleared)
            return ForCleared(message);

        return message.State switch
        {
            MessageState.Waiting => ForWaiting(message),
            MessageState.Doubted when message is { Origin: MessageOrigin.Audit, HasFailed: true } => ForAudit(message),
            MessageState.Doubted => SaveAction.StoreAndWarn,
            MessageState.Abandoned when !isCollected => ForAbandonedEnqueue(message),
            MessageState.RolledBack or MessageState.Abandoned => ForRolledBack(message),
            MessageState.Undone => ForUndone(message),
            _ => throw new UnreachableException($"A save met a message that is {message.State}."),
        };
    }

    private static ChangeExtent? ExtentOf(PendingMessage message) => message.Change?.ExtentIn(message.Source!.Entry);

    private static SaveAction ForCleared(PendingMessage message)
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
        var isGivenUp =
            message.State == MessageState.Undone
            || (message.State != MessageState.Waiting && !EntityChange.IsWritten(message.Source.Entry));
        return isGivenUp ? SaveAction.Drop : SaveAction.ReportCleared;
    }

    // The application knows of the failure. It needs a warning only if it may store the work in another way, as on a fresh copy of the entity.
    private SaveAction DropFailed(PendingMessage message)
    {
        var mayBeStored =
            hasBulkWrite || RowsWithoutMessage.Exists(row => !row.EntityType.IsOwned() || EntityChange.AltersRow(row));
        return mayBeStored && !TypesSinceFailure.Contains(message.Value.GetType())
            ? SaveAction.DropAndWarn
            : SaveAction.Drop;
    }

    // Plain assignments can take a change back, but they can also continue the work, so they prove nothing.
    private SaveAction ForWaiting(PendingMessage message)
    {
        var isInDoubt = message.HasFailed ? !RepeatsFailedSave(message) : IsTakenBack(message);
        if (message.Earlier is { } failure)
            isInDoubt |= !failure.IsRepeatedBy(message.Source!.Entry) || BySubject[message.Subject].Count() > 1;
        return isInDoubt || staleRows.IsRepeated(message) ? SaveAction.StoreAndWarn : SaveAction.Store;
    }

    private bool RepeatsFailedSave(PendingMessage message) =>
        ExtentOf(message) is not (ChangeExtent.Nothing or ChangeExtent.Part)
        && (message.Change is null ? AlteredRows.Count == 0 : !AlteredRows.Contains(message.Source!.Entry))
        && !IsRaisedAgain(message);

    private static bool IsTakenBack(PendingMessage message) =>
        ExtentOf(message) is ChangeExtent.Nothing
        && !MayBeSoftDelete(message)
        && !(EntityChange.IsWritten(message.Source!.Entry) && message.Change!.Overlaps(message.Source.Entry));

    // The trail cannot be corrected, so each entry in doubt needs a successor of its own.
    private SaveAction ForAudit(PendingMessage entry)
    {
        var same = BySubject[entry.Subject];
        var doubted = same.Count(other => other is { State: MessageState.Doubted, HasFailed: true });
        var successors = same.Count(other => other.State <= MessageState.Doubted) - doubted;
        return successors >= doubted ? SaveAction.Replace : SaveAction.Refuse;
    }

    // An enqueue belongs to its transaction, and any row of this save may be left over from that.
    private SaveAction ForAbandonedEnqueue(PendingMessage message)
    {
        if (IsRaisedAgain(message))
            return SaveAction.Replace;
        return rows.Count > 0 ? SaveAction.Refuse : SaveAction.Drop;
    }

    // A rollback resets no object, so the message follows whatever is left of its change.
    private SaveAction ForRolledBack(PendingMessage message)
    {
        var isAbandoned = message.State == MessageState.Abandoned;
        // The application may correct a failed save, and repeat it in a new transaction.
        if (message.HasFailed && !isAbandoned)
            return message.Change is null ? SaveAction.StoreAndWarn : ForWaiting(message);

        var hasOtherRows =
            message.LeftoverRows.Any(EntityChange.IsWritten)
            || (message.Source is { } source && entities.ChangedDependentsOf(source.Entry, onlyHeld: true).Count > 0);
        var extent = ExtentOf(message);
        // A second run on the same object may have added to the first one's change.
        if (extent is not null && EntityChange.IsWritten(message.Source!.Entry) && IsRaisedAgain(message))
            return SaveAction.StoreAndWarn;
        return extent switch
        {
            null when isAbandoned && !hasOtherRows => SaveAction.DropAndWarn,
            ChangeExtent.Nothing when !hasOtherRows && !MayBeSoftDelete(message) => SaveAction.DropAndWarn,
            ChangeExtent.Nothing or ChangeExtent.Part when isAbandoned => SaveAction.Refuse,
            _ => SaveAction.StoreAndWarn,
        };
    }

    private static bool MayBeSoftDelete(PendingMessage message) =>
        message.Change?.Kind == EntityState.Deleted && message.Source!.Entry.EntityState == EntityState.Modified;

    private SaveAction ForUndone(PendingMessage message)
    {
        var entry = message.Source!.Entry;
        var hasLeftovers = message.LeftoverRows.Any(EntityChange.AltersRow);
        if (hasLeftovers && !message.HasFailed)
            return SaveAction.StoreAndWarn;
        if (IsRaisedAgain(message))
            return hasLeftovers ? SaveAction.DropAndWarn : SaveAction.Replace;

        // The application has put the same values back, as it does to win a conflict.
        var extent = ExtentOf(message);
        if (extent == ChangeExtent.Whole)
            return SaveAction.StoreAndWarn;

        // An entity that repeats a change raises its event again, but an Enqueue may stand before the retry loop.
        var mayBeRepeated =
            MayBeSoftDelete(message)
            || (message.Origin == MessageOrigin.Enqueued && message.Change?.Overlaps(entry) == true);
        if (hasLeftovers || mayBeRepeated || extent is ChangeExtent.Part or ChangeExtent.Unknown)
            return message.HasFailed ? SaveAction.Refuse : SaveAction.StoreAndWarn;

        var isExpected = message.HasFailed && message.Change?.Overlaps(entry) == false;
        return isExpected ? DropFailed(message) : SaveAction.DropAndWarn;
    }

    // Messages of the same attempt have the same history, so a repetition is one to which less has happened.
    private bool IsRaisedAgain(PendingMessage message) =>
        BySubject[message.Subject].Last() is var last
        && (last.State < message.State || (last.State == MessageState.Waiting && message.HasFailed && !last.HasFailed));
}
