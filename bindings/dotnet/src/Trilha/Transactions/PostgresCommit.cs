using System.Collections.Concurrent;
using System.Data;
using System.Data.Common;
using System.Diagnostics;

namespace Trilha;

/// <summary>Commits on PostgreSQL, and learns the true outcome.</summary>
/// <remarks>
/// Npgsql reports success for the COMMIT of an aborted transaction, so a statement that fails there goes before it, in the same round trip. If the answer is
/// lost, another session asks for the transaction's status. An id can be reused after a crash or on another server, so that answer counts only while the
/// time at which the server's statistics were reset is unchanged: every recovery resets them.
/// </remarks>
internal static class PostgresCommit
{
    private const string RecoveryTime = "extract(epoch FROM pg_catalog.pg_stat_get_bgwriter_stat_reset_time())::text";
    private static readonly TimeSpan ResolveTimeout = TimeSpan.FromSeconds(10),
        ResolvePause = TimeSpan.FromMilliseconds(50);

    // A lost connection makes only its own address read the time again. The value is null if the server refuses the function.
    private static readonly ConcurrentDictionary<(string Address, string ServerStart), string?> RecoveryTimes = new();

    private enum Outcome
    {
        Unknown,
        InProgress,
        Committed,
        Aborted,
    }

    /// <summary>False for an interceptor's or a profiler's wrapper, which must see the call of Commit.</summary>
    public static bool CanSendAsSql(DbTransaction? transaction) =>
        transaction?.GetType().FullName == "Npgsql.NpgsqlTransaction";

    /// <summary>Commits, together with a save's final write or a handler's inbox row if there is one.</summary>
    /// <remarks>
    /// Without the transaction's id, the inbox resolves a lost answer. Its row may be that of an overlapping call, which then runs the events itself.
    /// So a transaction with events needs its id, and has it already unless it has written nothing.
    /// </remarks>
    public static async Task RunAsync(
        Session session,
        string schema,
        TransactionState state,
        FinalWrite? finalWrite = null,
        LateInboxRow? row = null,
        bool hasEvents = false
    )
    {
        if (row is not null && hasEvents && state.Id is null)
        {
            var assigned = await session
                .QueryAsync("SELECT pg_catalog.pg_current_xact_id()::text")
                .ConfigureAwait(false);
            state = state with { Id = (string)assigned[0][0] };
        }
        var asksInbox = row is not null && state.Id is null;
        var recoveryTime = asksInbox
            ? null
            : await ReadRecoveryTimeAsync(session, state.ServerStart!).ConfigureAwait(false);
        // Either fails in an aborted transaction, and a savepoint costs the server a tenth of the call.
        var check = state.MayHaveStandby && row is null ? RequireStandbySql(schema) : "SAVEPOINT trilha_commit";
        using var notices = state.MayHaveStandby ? new ServerNotices(session.Connection) : null;
        var address = session.Connection.DataSource; // a closed connection may not know which of several hosts it had
        try
        {
            await (
                row?.CommitAsync(session, hasEvents)
                ?? finalWrite?.SendAsync(session with { Prepares = true }, check, notices)
                ?? SendAloneAsync(session, check)
            ).ConfigureAwait(false);
        }
        catch (Exception lost) when (session.Connection.State != ConnectionState.Open)
        {
            var outcome = FailedInRoutine(lost)
                ? Outcome.Aborted
                : await ResolveAsync(session, AskOtherAsync).ConfigureAwait(false);
            if (outcome == Outcome.Committed)
                return;
            RecoveryTimes.TryRemove((address, state.ServerStart!), out _);
            if (outcome == Outcome.Aborted)
                throw;
            throw new TrilhaException(
                "COMMIT_UNKNOWN",
                "The answer to COMMIT was lost, and the server could not say whether it committed. "
                    + "The rows and their messages are both stored or both missing: check the rows before you repeat the work.",
                lost
            );
        }
        if (notices?.StandbyWaitWasCancelled == true)
        {
            throw new TrilhaException(
                "COMMIT_UNKNOWN",
                "The primary committed, but the synchronous standby did not confirm it, so a failover may lose the transaction. Check the standby."
            );
        }

        Task<Outcome> AskOtherAsync(Session other) =>
            asksInbox
                ? AskInboxAsync(other, schema, row!)
                : AskAsync(other, schema, state, recoveryTime, row?.Backend.Id ?? finalWrite?.Report.BackendId);
    }

    /// <summary>Asks on the connection that the transaction had, after other code has ended it.</summary>
    public static async Task<bool> HasCommittedAsync(Session session, TransactionState state) =>
        await session.QueryAsync("SELECT pg_catalog.pg_xact_status(@p0::xid8)", state.Id!).ConfigureAwait(false)
            is [["committed"]];

    private static string RequireStandbySql(string schema) =>
        $"SELECT {Dialect.Postgres.Prefix(schema)}outbox_require_standby()";

    private static async Task SendAloneAsync(Session session, string check)
    {
        var asSql = CanSendAsSql(session.Transaction);
        await session.QueryAsync(asSql ? $"{check};\nCOMMIT" : check).ConfigureAwait(false);
        if (asSql)
            return;
        if (session.Async)
            await session.Transaction!.CommitAsync().ConfigureAwait(false);
        else
            session.Transaction!.Commit();
    }

    private static async Task<Outcome> AskInboxAsync(Session other, string schema, LateInboxRow row) =>
        !await row.Backend.HasEndedAsync(other).ConfigureAwait(false) ? Outcome.InProgress
        : await row.IsStoredAsync(other).ConfigureAwait(false)
            ? await AwaitStandbyAsync(other, schema).ConfigureAwait(false)
        : Outcome.Aborted;

    // An error has a context if the server raised it inside a routine, as a shutdown does during an enqueue. No routine
    // runs after the commit, so a server that may never return need not be asked. A pooler's own errors have no context.
    private static bool FailedInRoutine(Exception error) =>
        error is DbException { SqlState: not null }
        && error.Data["Where"] is string context
        && context.Contains("PL/pgSQL", StringComparison.Ordinal);

    private static async Task<string?> ReadRecoveryTimeAsync(Session session, string serverStart)
    {
        var server = (session.Connection.DataSource, serverStart);
        if (RecoveryTimes.TryGetValue(server, out var known))
            return known;
        try
        {
            var rows = await session
                .QueryAsync($"SAVEPOINT trilha_probe;\nSELECT {RecoveryTime};\nRELEASE SAVEPOINT trilha_probe")
                .ConfigureAwait(false);
            return RecoveryTimes[server] = rows[0][0] as string;
        }
        catch (Exception error)
            when (error
                    is DbException { IsTransient: false, SqlState: not null }
                        or TrilhaException { Code: "OUTBOX_NOT_INSTALLED" or "DATABASE_ERROR" }
            )
        {
            await session.QueryAsync("ROLLBACK TO SAVEPOINT trilha_probe").ConfigureAwait(false);
            return RecoveryTimes[server] = null;
        }
    }

    private static async Task<Outcome> ResolveAsync(Session lost, Func<Session, Task<Outcome>> ask)
    {
        if (lost.Connection is not ICloneable original)
            return Outcome.Unknown;
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < ResolveTimeout; )
        {
            try
            {
                using var connection = (DbConnection)original.Clone();
                if (lost.Async)
                    await connection.OpenAsync().ConfigureAwait(false);
                else
                    connection.Open();
                var session = lost with
                {
                    Connection = connection,
                    Transaction = null,
                    TimeoutSeconds = (int)ResolveTimeout.TotalSeconds,
                };
                var outcome = await ask(session).ConfigureAwait(false);
                if (outcome != Outcome.InProgress)
                    return outcome;
            }
            catch (Exception error)
            {
                // No failure here may escape: an execution strategy would repeat work that is perhaps committed.
                if (!DatabaseErrors.IsUnavailable(error))
                    break;
            }
            if (lost.Async)
                await Task.Delay(ResolvePause).ConfigureAwait(false);
            else
                Thread.Sleep(ResolvePause);
        }
        return Outcome.Unknown;
    }

    // A backend does not notice that its client has gone while it waits for a lock, and would commit at any later time.
    // One that waits for the standby has committed, and is left alone.
    private static async Task EndIfWaitingAsync(Session session, int backendId, TransactionState state)
    {
        const string Sql = $"""
            SELECT pg_catalog.pg_terminate_backend(pid) FROM pg_catalog.pg_stat_activity
            WHERE pid = @p0 AND backend_xid = @p1::xid8::xid AND {PostgresDialect.ServerStart} = @p2
                AND wait_event_type IN ('Lock', 'Client')
            """;
        try
        {
            await session.QueryAsync(Sql, backendId, state.Id!, state.ServerStart!).ConfigureAwait(false);
        }
        catch (TrilhaException)
        {
            // The server refuses this login the function. The transaction may still end by itself in time.
        }
    }

    private static async Task<Outcome> AskAsync(
        Session session,
        string schema,
        TransactionState state,
        string? recoveryTime,
        int? writerId
    )
    {
        if (state.Id is null)
            return Outcome.Unknown;
        var sql =
            $"SELECT pg_catalog.pg_xact_status(@p0::xid8), {PostgresDialect.ServerStart}, {(recoveryTime is null ? "NULL" : RecoveryTime)}";
        var row = (await session.QueryAsync(sql, state.Id).ConfigureAwait(false))[0];
        var unbroken = row[2].Equals(recoveryTime);
        if (!unbroken && !row[1].Equals(state.ServerStart))
            return Outcome.Unknown;
        switch (row[0])
        {
            case "in progress":
                if (writerId is { } backendId)
                    await EndIfWaitingAsync(session, backendId, state).ConfigureAwait(false);
                return Outcome.InProgress;
            case "aborted": // if this server reused the id, our transaction had not reached its disk
                return Outcome.Aborted;
            case "committed" when unbroken:
                return await AwaitStandbyAsync(session, schema).ConfigureAwait(false);
            default:
                return Outcome.Unknown;
        }
    }

    private static async Task<Outcome> AwaitStandbyAsync(Session session, string schema)
    {
        using ServerNotices notices = new(session.Connection);
        await session.QueryAsync(RequireStandbySql(schema)).ConfigureAwait(false);
        return notices.StandbyWaitWasCancelled ? Outcome.Unknown : Outcome.Committed;
    }
}
