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

    // By the server's start time. The value is null if the server refuses the function.
    private static readonly ConcurrentDictionary<string, string?> RecoveryTimes = new();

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

    public static async Task RunAsync(Session session, string schema, TransactionState state, FinalWrite? finalWrite)
    {
        var requireStandby = $"SELECT {session.Dialect.Prefix(schema)}outbox_require_standby()";
        // Either fails in an aborted transaction, and a savepoint costs the server a tenth of the call.
        var check = state.MayHaveStandby ? requireStandby : "SAVEPOINT trilha_commit";
        var commitSql = $"{check};\nCOMMIT";
        var recoveryTime = await ReadRecoveryTimeAsync(session, state.ServerStart!).ConfigureAwait(false);
        using var notices = state.MayHaveStandby ? new ServerNotices(session.Connection) : null;
        try
        {
            if (finalWrite is not null)
            {
                await finalWrite.SendAsync(session, commitSql, notices).ConfigureAwait(false);
            }
            else if (CanSendAsSql(session.Transaction))
            {
                await session.QueryAsync(commitSql).ConfigureAwait(false);
            }
            else
            {
                await session.QueryAsync(check).ConfigureAwait(false);
                if (session.Async)
                    await session.Transaction!.CommitAsync().ConfigureAwait(false);
                else
                    session.Transaction!.Commit();
            }
        }
        catch (Exception lost) when (session.Connection.State != ConnectionState.Open)
        {
            var outcome = FailedInRoutine(lost)
                ? Outcome.Aborted
                : await ResolveAsync(session, requireStandby, state, recoveryTime, finalWrite?.Report)
                    .ConfigureAwait(false);
            if (outcome == Outcome.Committed)
                return;
            RecoveryTimes.TryRemove(state.ServerStart!, out _);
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
    }

    // An error has a context if the server raised it inside a routine, as a shutdown does during an enqueue. No routine
    // runs after the commit, so a server that may never return need not be asked. A pooler's own errors have no context.
    private static bool FailedInRoutine(Exception error) =>
        error is DbException { SqlState: not null }
        && error.Data["Where"] is string context
        && context.Contains("PL/pgSQL", StringComparison.Ordinal);

    private static async Task<string?> ReadRecoveryTimeAsync(Session session, string serverStart)
    {
        if (RecoveryTimes.TryGetValue(serverStart, out var known))
            return known;
        try
        {
            var rows = await session
                .QueryAsync($"SAVEPOINT trilha_probe;\nSELECT {RecoveryTime};\nRELEASE SAVEPOINT trilha_probe")
                .ConfigureAwait(false);
            return RecoveryTimes[serverStart] = rows[0][0] as string;
        }
        catch (Exception error)
            when (error
                    is DbException { IsTransient: false, SqlState: not null }
                        or TrilhaException { Code: "OUTBOX_NOT_INSTALLED" or "DATABASE_ERROR" }
            )
        {
            await session.QueryAsync("ROLLBACK TO SAVEPOINT trilha_probe").ConfigureAwait(false);
            return RecoveryTimes[serverStart] = null;
        }
    }

    private static async Task<Outcome> ResolveAsync(
        Session lost,
        string requireStandby,
        TransactionState state,
        string? recoveryTime,
        TransactionReport? writer
    )
    {
        if (state.Id is null || lost.Connection is not ICloneable original)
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
                var outcome = await AskAsync(session, requireStandby, state, recoveryTime).ConfigureAwait(false);
                if (outcome != Outcome.InProgress)
                    return outcome;
                if (writer is not null)
                    await EndIfWaitingAsync(session, writer).ConfigureAwait(false);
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
    private static async Task EndIfWaitingAsync(Session session, TransactionReport writer)
    {
        const string Sql = $"""
            SELECT pg_catalog.pg_terminate_backend(pid) FROM pg_catalog.pg_stat_activity
            WHERE pid = @p0 AND backend_xid = @p1::xid8::xid AND {PostgresDialect.ServerStart} = @p2
                AND wait_event_type IN ('Lock', 'Client')
            """;
        try
        {
            await session
                .QueryAsync(Sql, writer.BackendId, writer.State.Id!, writer.State.ServerStart!)
                .ConfigureAwait(false);
        }
        catch (TrilhaException)
        {
            // The server refuses this login the function. The transaction may still end by itself in time.
        }
    }

    private static async Task<Outcome> AskAsync(
        Session session,
        string requireStandby,
        TransactionState state,
        string? recoveryTime
    )
    {
        var sql =
            $"SELECT pg_catalog.pg_xact_status(@p0::xid8), {PostgresDialect.ServerStart}, {(recoveryTime is null ? "NULL" : RecoveryTime)}";
        var row = (await session.QueryAsync(sql, state.Id!).ConfigureAwait(false))[0];
        var unbroken = row[2].Equals(recoveryTime);
        if (!unbroken && !row[1].Equals(state.ServerStart))
            return Outcome.Unknown;
        switch (row[0])
        {
            case "in progress":
                return Outcome.InProgress;
            case "aborted": // if this server reused the id, our transaction had not reached its disk
                return Outcome.Aborted;
            case "committed" when unbroken:
                using (ServerNotices notices = new(session.Connection))
                {
                    await session.QueryAsync(requireStandby).ConfigureAwait(false);
                    return notices.StandbyWaitWasCancelled ? Outcome.Unknown : Outcome.Committed;
                }
            default:
                return Outcome.Unknown;
        }
    }
}
