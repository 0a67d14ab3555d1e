using System.Data;
using System.Data.Common;

namespace Trilha;

/// <summary>Follows one call of a message's handlers, from their start to the last save, in a PostgreSQL transaction above READ COMMITTED.</summary>
/// <remarks>
/// The server detects a lost update. This class only moves the snapshot to the application's first statement, repeats a call whose snapshot may lack
/// the row of a duplicate key, and refuses a handler without a level that needs newer data than a snapshot has.
/// </remarks>
/// <param name="delivery">The running try.</param>
/// <param name="handlers">Those that share the transaction.</param>
/// <param name="locks">Null if they name their level.</param>
/// <param name="met">The duplicate keys that the attempt's calls have met.</param>
internal sealed class HandlerSnapshot(
    Delivery delivery,
    IReadOnlyList<HandlerDefinition> handlers,
    LockPattern? locks,
    HandlerSnapshot.Duplicates met
)
{
    // A duplicate of the handler's own new row has another key in each call, and cannot be told from a race.
    private const int NewKeyRepeatsMax = 2;

    // Nothing but its duration shows a blocking call.
    private static readonly TimeSpan BlockingCallMin = TimeSpan.FromMilliseconds(2);

    private volatile int invokingThread;
    private long invokedAt;
    private volatile bool hasWaited;
    private bool hasBegun;
    private bool hasCommittedSeparately;
    private bool hasNewKey;
    private bool wentOnAfterDuplicate;
    private Exception? end;

    /// <summary>Rolls back, and repeats the inbox's statements. It returns false if their outcome has changed. Null if there were none, or the transaction may hold more.</summary>
    public Func<bool, Task<bool>>? BeginAgain { get; init; }

    /// <summary>Whether the inbox's row came first, and so has taken a snapshot.</summary>
    public bool FollowsInboxRow { get; init; }

    /// <summary>Whether a row that the call has collided with may be newer than its snapshot, so that its failure is a lost race.</summary>
    public bool MayLackRow { get; private set; }

    private bool HasWaited =>
        hasWaited
        || (
            invokingThread is not 0 and var thread
            && (
                thread != Environment.CurrentManagedThreadId
                || delivery.Host.Clock.GetElapsedTime(invokedAt) > BlockingCallMin
            )
        );

    /// <summary>Starts a handler, and notes whether it waits for something before its first statement.</summary>
    public Task Invoke(Func<Task> handler)
    {
        invokedAt = delivery.Host.Clock.GetTimestamp();
        invokingThread = Environment.CurrentManagedThreadId;
        try
        {
            var running = handler();
            hasWaited = !running.IsCompleted || HasWaited;
            return running;
        }
        finally
        {
            invokingThread = 0;
        }
    }

    /// <summary>Call it before anything of the application's can reach the connection, even a savepoint or an interceptor.</summary>
    /// <remarks>It takes no token, because a handler may go on after it has cancelled a statement.</remarks>
    public async Task BeginAsync(bool async = true)
    {
        if (hasBegun)
            return;
        hasBegun = true;
        if (BeginAgain is null || !HasWaited)
            return;
        try
        {
            if (await BeginAgain(async).ConfigureAwait(false))
                return;
            MayLackRow = true;
            throw new DBConcurrencyException("Another call has handled the message meanwhile.");
        }
        catch (Exception error)
        {
            End(error);
            throw;
        }
    }

    /// <summary>The same, in a hook that has no asynchronous form.</summary>
    /// <remarks>The thread pool replaces a thread that waits for a task. Synchronous reads of many handlers would starve it for seconds.</remarks>
    public void Begin() => BeginAsync().GetAwaiter().GetResult();

    /// <summary>Call it before a query, a save or an enqueue, and then begin.</summary>
    public HandlerSnapshot AdmitStatement()
    {
        // A loop that catches a conflict and reloads would never see a newer row.
        if (end is not null)
            throw new InvalidOperationException(
                "The handler's transaction rolls back, so it takes no further statement.",
                end
            );
        if (hasCommittedSeparately)
            RefuseUnlessNamed("goes on after a separate commit, which it would not see");
        GoOn();
        return this;
    }

    /// <summary>Call it with a statement's final text, and then begin.</summary>
    public HandlerSnapshot Sending(string statement)
    {
        if (locks?.FindIn(statement) is { } found)
            RefuseUnlessNamed($"takes a lock ({found})");
        return this;
    }

    /// <summary>The application takes the connection or the transaction through this member.</summary>
    public void HandingOut(string member)
    {
        RefuseUnlessNamed($"uses {member}, whose SQL Trilha cannot see");
        GoOn();
        Begin();
    }

    public void WritingSeparately() =>
        (hasWaited, hasCommittedSeparately) = (true, hasBegun || (FollowsInboxRow && BeginAgain is null));

    /// <summary>Takes the error of a statement, which the handler may catch.</summary>
    public void Failed(Exception error)
    {
        if (DatabaseErrors.FindConflict(error) is { } conflict && DatabaseErrors.IsProvenRace(conflict))
            End(error);
        if (
            error.GetBaseException() is not DbException { SqlState: "23505" } duplicate
            || !DatabaseErrors.IsProvenRace(duplicate)
        )
            return;
        // Npgsql hides the values by default, and so does row security. Such a key may always be new.
        var key = $"{duplicate.Data["ConstraintName"]} {duplicate.Data["Detail"]}";
        var isNew = met.Keys.Add(key) || !key.Contains(")=(", StringComparison.Ordinal);
        if (!isNew || hasNewKey)
            return;
        hasNewKey = true;
        // Only the first such failure is repeated, because a sequence that is behind its table meets another key in each call.
        MayLackRow |= ++met.CallsWithNewKeys == 1;
    }

    /// <summary>Call it after the last save. The call was allowed to go on, so that one repeat serves all of its duplicates.</summary>
    public void Finish()
    {
        if (wentOnAfterDuplicate)
            throw new DBConcurrencyException(
                "The handler went on after a duplicate key, whose row may be newer than its snapshot."
            );
    }

    public void RefuseUnlessNamed(string cause)
    {
        if (locks is not null)
            throw End(HandlerLevels.Refusal(handlers, cause));
    }

    private void GoOn()
    {
        if (!hasNewKey)
            return;
        if (met.CallsWithNewKeys > NewKeyRepeatsMax)
            throw End(
                HandlerLevels.NeedsReadCommitted(
                    handlers,
                    "goes on in each call after a duplicate key whose row may be newer than its snapshot",
                    "insert with ON CONFLICT DO NOTHING"
                )
            );
        wentOnAfterDuplicate = MayLackRow = true;
    }

    private Exception End(Exception error)
    {
        delivery.Fail(end ??= error);
        return error;
    }

    /// <summary>The duplicate keys of an attempt's calls.</summary>
    internal sealed class Duplicates
    {
        public HashSet<string> Keys { get; } = [];
        public int CallsWithNewKeys { get; set; }
    }
}
