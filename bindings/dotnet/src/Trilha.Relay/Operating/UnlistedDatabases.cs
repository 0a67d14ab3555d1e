using System.Data.Common;

namespace Trilha;

/// <summary>Finds the databases in which this process has saved messages that nobody delivers, as after a tenant was added at run time.</summary>
/// <remarks>The other health checks cover the listed ones. Any other is asked until it shows a worker, which may be another process's.</remarks>
internal static class UnlistedDatabases
{
    private const int ConcurrentChecks = 4;
    private const string NoSuchDatabase = "3D000";
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    public static async Task<List<RelayFinding>> CheckAsync(TrilhaHost host, List<RelaySource> listed)
    {
        using CancellationTokenSource limit = new(Timeout);
        List<RelayFinding> findings = [];
        await Parallel
            .ForEachAsync(
                host.UsedDatabases.Unaccounted,
                new ParallelOptions { MaxDegreeOfParallelism = ConcurrentChecks },
                async (used, _) =>
                {
                    var finding = IsListed(used, listed)
                        ? null
                        : await CheckAsync(used, limit.Token).ConfigureAwait(false);
                    lock (findings)
                    {
                        if (finding is null)
                            used.IsAccountedFor = true;
                        else
                            findings.Add(finding);
                    }
                }
            )
            .ConfigureAwait(false);
        return [.. findings.OrderBy(finding => finding.Text, StringComparer.Ordinal)];
    }

    private static bool IsListed(UsedDatabase used, List<RelaySource> listed) =>
        RelayPlan.IsSqliteInMemory(new(used.Schema, used.ConnectionString))
        || listed.Exists(source =>
            source.Schema == used.Schema
            && RelayPlan.LocationOf(source.ConnectionString) == RelayPlan.LocationOf(used.ConnectionString)
        );

    private static async Task<RelayFinding?> CheckAsync(UsedDatabase used, CancellationToken limit)
    {
        var database = RelayPlan.DatabaseOf(used.ConnectionString);
        var state = "no worker reads it";
        try
        {
            var connection = used.CreateConnection();
            await using var disposing = connection.ConfigureAwait(false);
            var dialect = Dialect.Of(connection);
            // A tenant may have been deleted, and opening its file would create it again.
            if (dialect == Dialect.Sqlite && Path.IsPathRooted(database) && !File.Exists(database))
                return null;
            await connection.OpenAsync(limit).ConfigureAwait(false);
            if (await HasWorkerAsync(new(dialect, connection, null, true, limit), used.Schema).ConfigureAwait(false))
                return null;
        }
        catch (DbException error) when (error.SqlState == NoSuchDatabase)
        {
            return null;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            state = "its workers cannot be read";
        }
        return new(
            used.Schema,
            "problem",
            "database_unlisted",
            null,
            $"messages were saved in the database {Path.GetFileName(database)}, which this process did not know at its start, and {state}. "
                + "Add it to RelayOptions.Sources, and restart the processes that have a relay"
        );
    }

    private static async Task<bool> HasWorkerAsync(Session session, string schema)
    {
        var prefix = session.Dialect.Prefix(schema);
        var sql =
            session.Dialect == Dialect.Sqlite
                ? $"SELECT 1 FROM {prefix}outbox_worker WHERE expected_us >= unixepoch() * 1000000"
                : $"SELECT 1 FROM {prefix}outbox_workers() WHERE status <> 'silent'";
        return await session.QueryAsync(sql).ConfigureAwait(false) is [_, ..];
    }
}
