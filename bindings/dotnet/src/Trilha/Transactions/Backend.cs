using System.Data.Common;

namespace Trilha;

/// <summary>The server process of a direct connection. It stands for a transaction whose id is unknown.</summary>
/// <param name="Id">The process id.</param>
/// <param name="ServerStart">When its server started.</param>
/// <param name="SeenAt">A time at which it ran, by the server's clock. A process that got the same id has started later.</param>
internal sealed record Backend(int Id, string ServerStart, string SeenAt)
{
    public const string Now = "extract(epoch FROM pg_catalog.statement_timestamp())::text";

    private const int AbortTriesMax = 5;
    private const string Row =
        $"FROM pg_catalog.pg_stat_activity WHERE pid = @p0 AND {PostgresDialect.ServerStart} = @p1 AND extract(epoch FROM backend_start) <= @p2::numeric";

    // It changes when another transaction begins.
    private const string Activity = "concat(extract(epoch FROM coalesce(xact_start, state_change)))";

    /// <summary>For a connection that is lost. Ends the process if it waits for its client or a lock, and returns whether it had gone before.</summary>
    /// <remarks>One that waits for the standby has committed, and is left alone.</remarks>
    public async Task<bool> HasEndedAsync(Session other)
    {
        const string Sql =
            $"SELECT CASE WHEN wait_event_type IN ('Lock', 'Client') THEN pg_catalog.pg_terminate_backend(pid) END {Row}";
        return await other.QueryAsync(Sql, Id, ServerStart, SeenAt).ConfigureAwait(false) is [];
    }

    /// <summary>Ends the process from another session, if it still serves that session's transaction.</summary>
    /// <remarks>A handler that closes its connection gives the process to the pool's next user. So it is ended only in an activity during which the handler had it.</remarks>
    public async Task AbortAsync(Session other, Session hung)
    {
        for (var tries = 0; tries < AbortTriesMax; tries++)
        {
            var seen = await other
                .QueryAsync($"SELECT {Activity} {Row}", Id, ServerStart, SeenAt)
                .ConfigureAwait(false);
            if (seen is not [[string activity]] || !IsOpen(hung.Transaction!, hung.Connection))
                return;
            const string Sql = $"SELECT pg_catalog.pg_terminate_backend(pid) {Row} AND {Activity} = @p3";
            if (await other.QueryAsync(Sql, Id, ServerStart, SeenAt, activity).ConfigureAwait(false) is [_])
                return;
        }
    }

    // Npgsql gives one transaction object to every user of a pooled session.
    private static bool IsOpen(DbTransaction transaction, DbConnection connection)
    {
        try
        {
            return !TransactionRecord.HasEnded(transaction) && transaction.Connection == connection;
        }
        catch (ObjectDisposedException)
        {
            return false;
        }
    }
}
