using System.Data.Common;

namespace Trilha;

/// <summary>Finds the databases in which this process has saved messages that nobody delivers, as after a tenant was added at run time.</summary>
/// <remarks>The other health checks cover the listed ones. Any other is asked until it shows a worker, which may be another process's.</remarks>
internal static class UnlistedDatabases
{
    private const int ConcurrentChecks = 4;
    private const string NoSuchDatabase = "3D000",
        Denied = "42501";
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    public static async Task<List<RelayFinding>> CheckAsync(
        TrilhaHost host,
        List<RelaySource> listed,
        Predicate<RelaySource> isRelayed
    )
    {
        using CancellationTokenSource limit = new(Timeout);
        var unaccounted = host.UsedDatabases.Unaccounted;
        await Parallel
            .ForEachAsync(
                unaccounted,
                new ParallelOptions { MaxDegreeOfParallelism = ConcurrentChecks },
                async (used, _) =>
                {
                    try
                    {
                        used.IsAccountedFor =
                            IsListed(used, listed) || await IsReadOrGoneAsync(used, limit.Token).ConfigureAwait(false);
                        used.Fault = used.IsAccountedFor ? null : "no worker reads it";
                    }
                    catch (TrilhaException error) when (error.InnerException is DbException { SqlState: Denied })
                    {
                        // A login that only produces cannot ask, so only the names of the relay's databases can tell.
                        var relayed = listed.FindAll(source => source.Schema == used.Schema && isRelayed(source));
                        used.IsAccountedFor = relayed.Count == 0 || relayed.Exists(source => MayBe(used, source));
                        used.Fault = used.IsAccountedFor
                            ? null
                            : "its login lacks the duty reader to look for another worker";
                    }
                    catch (Exception error) when (error is not OutOfMemoryException)
                    {
                        // A slow or unreachable database says nothing about its workers, so the last result stays.
                    }
                }
            )
            .ConfigureAwait(false);
        return
        [
            .. unaccounted.Select(FindingOf).OfType<RelayFinding>().OrderBy(each => each.Text, StringComparer.Ordinal),
        ];
    }

    // A URL has no name to compare.
    private static bool MayBe(UsedDatabase used, RelaySource source) =>
        RelayPlan.DatabaseOf(source.ConnectionString) is var name
        && (name.Length == 0 || name == RelayPlan.DatabaseOf(used.ConnectionString));

    private static bool IsListed(UsedDatabase used, List<RelaySource> listed) =>
        RelayPlan.IsSqliteInMemory(new(used.Schema, used.ConnectionString))
        || listed.Exists(source =>
            source.Schema == used.Schema
            && RelayPlan.LocationOf(source.ConnectionString) == RelayPlan.LocationOf(used.ConnectionString)
        );

    private static async Task<bool> IsReadOrGoneAsync(UsedDatabase used, CancellationToken limit)
    {
        var database = RelayPlan.DatabaseOf(used.ConnectionString);
        try
        {
            var connection = used.CreateConnection();
            await using var disposing = connection.ConfigureAwait(false);
            var dialect = Dialect.Of(connection);
            // A tenant may have been deleted, and opening its file would create it again.
            if (dialect == Dialect.Sqlite && Path.IsPathRooted(database) && !File.Exists(database))
                return true;
            await connection.OpenAsync(limit).ConfigureAwait(false);
            return await HasWorkerAsync(new(dialect, connection, null, true, limit), used.Schema).ConfigureAwait(false);
        }
        catch (Exception error) when (error is DbException { SqlState: NoSuchDatabase } or ObjectDisposedException)
        {
            return true; // the application has dropped the database, or disposed of its data source
        }
    }

    private static RelayFinding? FindingOf(UsedDatabase used) =>
        used.Fault is { } fault
            ? new(
                used.Schema,
                "problem",
                "database_unlisted",
                null,
                $"messages were saved in the database {Path.GetFileName(RelayPlan.DatabaseOf(used.ConnectionString))}, which this process did not know at its start, and {fault}. "
                    + "Add it to RelayOptions.Sources, and restart the processes that have a relay"
            )
            : null;

    public static async Task<bool> HasWorkerAsync(Session session, string schema)
    {
        var prefix = session.Dialect.Prefix(schema);
        var sql =
            session.Dialect == Dialect.Sqlite
                ? $"SELECT 1 FROM {prefix}outbox_worker WHERE expected_us >= unixepoch() * 1000000"
                : $"SELECT 1 FROM {prefix}outbox_workers() WHERE status <> 'silent'";
        return await session.QueryAsync(sql).ConfigureAwait(false) is [_, ..];
    }
}
