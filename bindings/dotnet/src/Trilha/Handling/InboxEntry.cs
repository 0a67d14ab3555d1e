using System.Data;

namespace Trilha;

/// <summary>Enters one try of a delivery into a PostgreSQL inbox: before its handlers, or with COMMIT, which saves a round trip.</summary>
/// <remarks>
/// The row is late only if the inbox is known to lack it, and if the handlers have shown that they leave their transaction to Trilha: one that commits by
/// itself would store its effect without the row. If a late try fails in a way that asking first would have prevented, the delivery is repeated, and asks.
/// </remarks>
/// <param name="destination">The destination.</param>
/// <param name="message">The message.</param>
/// <param name="lookahead">Only the first try of a relay's delivery has it. Without it, the row is never late.</param>
internal sealed class InboxEntry(Destination destination, MessageContext message, InboxLookahead? lookahead)
{
    private TransactionRecord? transaction;
    private LateInboxRow? lateRow;
    private InboxQuestion? asked;

    /// <summary>Whether the last <see cref="AcceptAsync"/> failed because of a shortcut, which the next one will not take.</summary>
    public bool MayAcceptAgain { get; private set; }

    /// <summary>Whether the handlers have ended the transaction themselves, so that their effect may be stored without the row.</summary>
    public bool MayLackRow =>
        lateRow?.Status == LateRowStatus.Unsent && transaction!.Status == TransactionStatus.Unknown;

    public bool IsLate => lateRow is not null;

    private string Schema => destination.Module.Schema;

    /// <summary>Whether the inbox should be asked about it before its turn.</summary>
    public static bool IsWorthAsking(Destination destination, MessageContext message) =>
        message.Lease is null && MayBeLate(destination, message, ifUnknown: true);

    /// <summary>A retry could repeat the effect, so the message becomes a dead letter.</summary>
    public static MessageRejectedException EndedWithoutRow(Exception cause) =>
        new(
            "The handler committed or rolled back its transaction itself, so its changes may be stored without the inbox's row. "
                + "Retry the dead letter only if they are missing, and leave the transaction's end to Trilha.",
            cause
        )
        {
            Code = "TRANSACTION_ENDED",
        };

    /// <summary>Returns new, duplicate, conflict or held.</summary>
    public async Task<string> AcceptAsync(
        Producer consumer,
        TransactionRecord record,
        bool ordered,
        LockPattern? locks,
        CancellationToken cancellationToken
    )
    {
        var session = record.Session(async: true, cancellationToken) with { Prepares = transaction is null };
        var takesShortcuts =
            transaction is null
            && lookahead is not null
            && !ordered
            && !record.HasInterceptor
            && PostgresCommit.CanSendAsSql(record.Transaction);
        (transaction, MayAcceptAgain) = (record, false);
        record.Involve(consumer, enqueues: false);
        lookahead?.Remove(message);

        var physical = PhysicalConnection.Of(session.Connection);
        var isOffered = takesShortcuts && physical.LateRowSchemas.Contains(Schema);
        // A context may choose its database by the tenant.
        var database = session.Connection.ConnectionString;
        var staleLocks = locks?.TakeRefresh() == true ? locks : null;
        if (
            isOffered
            && staleLocks is null
            && (message.Lease is not null || message.LackingIn == database)
            && MayBeLate(destination, message, ifUnknown: false)
        )
        {
            record.WriteAtCommit(lateRow = new(Schema, destination.Consumer, message, physical.Backend!));
            return "new";
        }

        var enqueues = MayEnqueueForAggregate(record);
        // At SERIALIZABLE, reading the keys of other messages would conflict with their handlers.
        var waiting =
            isOffered && enqueues is not null && record.Transaction.IsolationLevel != IsolationLevel.Serializable
                ? lookahead!.Take()
                : [];
        asked = new(Schema, destination.Consumer, message, ordered) { KeepsLanes = enqueues != false };
        var question = asked with
        {
            Waiting = waiting,
            Probes = takesShortcuts && !isOffered && physical.IsDirect != false,
            Locks = staleLocks,
        };
        try
        {
            var answer = await question.AskAsync(session).ConfigureAwait(false);
            record.Wrote(answer.Report.State, null, []);
            foreach (var lacking in waiting.Where(each => answer.Lacking.Contains(each.MessageId)))
                lacking.LackingIn = database;
            if (answer.OfferedBy is { } backend && physical.IsDirect == true)
            {
                physical.Backend = backend;
                physical.LateRowSchemas.Add(Schema);
            }
            return answer.Outcome;
        }
        catch (Exception error)
        {
            var isRefused = waiting.Count > 0 && LateInboxRow.IsRefusal(error);
            if (isRefused)
                physical.LateRowSchemas.Remove(Schema);
            MayAcceptAgain = isRefused || PlanCache.IsLost(error);
            throw;
        }
    }

    /// <summary>Accepts the message in a new transaction, which takes the place of the record's. Returns false if another call has handled it.</summary>
    public async Task<bool> BeginAgainAsync(Session session)
    {
        var answer = await (asked! with { BeginsAgain = true }).AskAsync(session).ConfigureAwait(false);
        transaction!.Wrote(answer.Report.State, null, []);
        return answer.Outcome == "new";
    }

    /// <summary>The handlers have run, and Trilha has committed their effect.</summary>
    public void NoteCommit()
    {
        if (transaction is null)
            return;
        if (transaction.HasEnqueued)
            destination.Enqueues[message.Name] = true;
        else
            destination.Enqueues.TryAdd(message.Name, false);
        if (lateRow is not null)
            return;
        foreach (var each in destination.HandlersOf(message))
            destination.AllowsLateRow.TryAdd((each.Handler.Handler, message.Name), true);
    }

    /// <summary>From now on, these handlers get their row first.</summary>
    public void ForbidLateRow()
    {
        foreach (var each in destination.HandlersOf(message))
            destination.AllowsLateRow[(each.Handler.Handler, message.Name)] = false;
    }

    /// <summary>Call it after a failed try. Returns true if the row was late, and the failure need not be the handlers'.</summary>
    public async Task<bool> NeedsRepeatAsync(Exception failure, CancellationToken cancellationToken)
    {
        if (lateRow?.Status == LateRowStatus.Refused || MayLackRow)
            ForbidLateRow();
        // A conflict is repeated anyway, and counts towards its limits.
        if (
            lateRow is null
            || transaction!.Status != TransactionStatus.RolledBack
            || DatabaseErrors.FindConflict(failure) is not null
        )
            return false;
        // The pool may have given out a connection that the server had closed. A hung handler loses its own after its time limit.
        if (transaction.HasLostConnection)
            return !cancellationToken.IsCancellationRequested;
        if (lateRow.Status is LateRowStatus.Failed or LateRowStatus.Refused)
            return true;
        try
        {
            // A handler that meets the effect of an overlapping call may fail on it, or even reject the message.
            return await destination
                .Module.Database.ConnectAsync(message.Services, lateRow.IsStoredAsync, cancellationToken)
                .ConfigureAwait(false);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return false; // the handler's own failure is reported, and its retry asks the inbox
        }
    }

    // Only for handlers with a snapshot, in the outbox of the message's aggregate. Null until they have committed once.
    private bool? MayEnqueueForAggregate(TransactionRecord record) =>
        !record.HasSnapshot || !(destination.Module.SharesSchema || destination.Module.StoredName == message.Origin)
            ? false
        : destination.Enqueues.TryGetValue(message.Name, out var known) ? known
        : null;

    private static bool MayBeLate(Destination destination, MessageContext message, bool ifUnknown) =>
        message is { Attempt: 1, Revision: 1, Elsewhere: [] }
        && destination is { Transport: null, IsOrdered: false }
        && destination
            .HandlersOf(message)
            .All(each =>
                each is { Move: null, YieldsTo: null, Handler: { MovingFrom: null, IsRetired: false } }
                && destination.AllowsLateRow.GetValueOrDefault((each.Handler.Handler, message.Name), ifUnknown)
            );
}
