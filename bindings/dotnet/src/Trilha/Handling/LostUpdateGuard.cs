using System.Data;

namespace Trilha;

/// <summary>What earlier calls have shown of the handlers of one message type.</summary>
internal enum HandlerHabit
{
    Unknown,

    /// <summary>They make a write that cannot be compared, and start at REPEATABLE READ.</summary>
    WritesUncompared,

    /// <summary>They have held a lock, and start at READ COMMITTED.</summary>
    Locks,

    /// <summary>They lock after such a write, so a call at REPEATABLE READ would be in vain.</summary>
    LocksLate,
}

/// <summary>Chooses how each call of one attempt is kept from overwriting another transaction's update, on PostgreSQL.</summary>
/// <remarks>
/// Calls run at READ COMMITTED, and their saves compare the values that they replace. After a write that cannot be compared, the call and its message type
/// go on at REPEATABLE READ. A call that holds a lock stays at READ COMMITTED, or returns to it, because its snapshot would be older than its lock.
/// Its saves then lock their rows and read them again, to compare in .NET the values that SQL cannot compare.
/// </remarks>
internal sealed class LostUpdateGuard(Destination destination, string messageName)
{
    private const int MismatchesMax = 4;

    // A foreign key's check takes the same table lock as FOR UPDATE. @p0 says whether a written table with such a key explains it.
    // @p1 says whether a save has locked the rows that it wrote, which explains that lock on any written table.
    private const string LocksSql = """
        WITH held AS MATERIALIZED (SELECT locktype, relation, mode FROM pg_catalog.pg_locks WHERE pid = pg_catalog.pg_backend_pid())
        SELECT 1 FROM held LEFT JOIN pg_catalog.pg_class class ON class.oid = held.relation
        WHERE held.locktype = 'advisory'
            OR class.relkind IN ('r', 'p') AND class.relname !~ '^(in|out)box_' AND held.mode NOT IN ('AccessShareLock', 'RowExclusiveLock')
                AND NOT (@p0 AND held.mode = 'RowShareLock' AND EXISTS (
                    SELECT FROM pg_catalog.pg_constraint link JOIN held written ON written.mode = 'RowExclusiveLock'
                    WHERE (held.relation, written.relation) IN ((link.confrelid, link.conrelid), (link.conrelid, link.confrelid))))
                AND NOT (@p1 AND held.mode = 'RowShareLock' AND held.relation IN (SELECT relation FROM held WHERE mode = 'RowExclusiveLock'))
        LIMIT 1
        """;

    private bool needsSnapshot;
    private bool takesLocks;
    private bool haveHandlersReturned;
    private int? lastMismatch;
    private int mismatches;
    private (int Originals, int Stored, int Id)? lastDifference;

    /// <summary>Whether the running call has REPEATABLE READ because this class chose it.</summary>
    public bool HasSnapshot { get; private set; }

    /// <summary>Set once a save has shown that the handler's original values cannot be compared with its rows.</summary>
    public bool DistrustsOriginals { get; set; }

    /// <summary>Whether the running call has sent SQL of its own, or has taken the transaction to do so.</summary>
    public bool HasOwnSql { get; set; }

    /// <summary>Whether the running call may lose an update, unless it holds a lock when its handlers return.</summary>
    public bool IsExposed { get; set; }

    /// <summary>Whether Trilha has locked rows for a save of the running call. That is no lock of the handler.</summary>
    public bool HasLockedWrittenRows { get; set; }

    /// <summary>Set once PostgreSQL has refused such a lock.</summary>
    public bool CannotLockRows { get; set; }

    public IsolationLevel Level => HasSnapshot ? IsolationLevel.RepeatableRead : destination.Module.IsolationLevel;

    private HandlerHabit Habit => destination.Habits.GetValueOrDefault(messageName);

    public void BeginCall()
    {
        HasOwnSql = IsExposed = HasLockedWrittenRows = haveHandlersReturned = false;
        HasSnapshot = !takesLocks && (needsSnapshot || Habit == HandlerHabit.WritesUncompared);
    }

    /// <summary>Returns true if the call must be repeated, at READ COMMITTED.</summary>
    public bool NoteLock()
    {
        takesLocks = true;
        destination.Habits[messageName] =
            needsSnapshot || Habit == HandlerHabit.LocksLate ? HandlerHabit.LocksLate : HandlerHabit.Locks;
        return HasSnapshot;
    }

    /// <summary>Call it before a write that cannot be compared. Returns true if the call must be repeated, at REPEATABLE READ.</summary>
    public async Task<bool> RequireSnapshotAsync(Session session)
    {
        if (takesLocks || (HasOwnSql && Habit is HandlerHabit.Locks or HandlerHabit.LocksLate))
            return false;
        if (Habit == HandlerHabit.LocksLate && !haveHandlersReturned)
        {
            IsExposed = true;
            return false;
        }
        if (await HoldsLockAsync(session).ConfigureAwait(false))
            return NoteLock();
        destination.Habits.TryAdd(messageName, HandlerHabit.WritesUncompared);
        return needsSnapshot = true;
    }

    /// <summary>Call it when the handlers have returned. Returns true if the call must be repeated, at the other level.</summary>
    public async Task<bool> HasWrongLevelAsync(Session session)
    {
        haveHandlersReturned = true;
        return HasSnapshot
            ? HasOwnSql && await HoldsLockAsync(session).ConfigureAwait(false) && NoteLock()
            : IsExposed && await RequireSnapshotAsync(session).ConfigureAwait(false);
    }

    /// <summary>Takes hashes of both sides of a reread's difference, and returns one for <see cref="NoteMismatch"/>.</summary>
    /// <remarks>A race changes both sides between two calls. The handler's own SQL changes only the stored side, and a change in place only the originals.</remarks>
    public int Identify(int originals, int stored)
    {
        var id =
            lastDifference is { } last && (last.Originals == originals || last.Stored == stored)
                ? last.Id
                : HashCode.Combine(originals, stored);
        lastDifference = (originals, stored, id);
        return id;
    }

    /// <summary>Takes a hash of the values that a failed comparison expected.</summary>
    public void NoteMismatch(int expected)
    {
        // After a real race the next call reads other values. The same ones point to the handler's own statement, a trigger, or a value that does not survive being read.
        if (lastMismatch == expected)
            DistrustsOriginals = true;
        // Such a cause can also come with new values in each call.
        else if (++mismatches >= MismatchesMax && !HasOwnSql)
            needsSnapshot = true;
        lastMismatch = expected;
    }

    private async Task<bool> HoldsLockAsync(Session session) =>
        (await session.QueryAsync(LocksSql, !HasOwnSql, HasLockedWrittenRows).ConfigureAwait(false)).Count > 0;
}
