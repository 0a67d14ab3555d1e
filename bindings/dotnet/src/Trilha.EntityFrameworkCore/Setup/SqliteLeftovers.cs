using System.Data.Common;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Trilha;

/// <summary>Lets an application create its SQLite file again under a running relay.</summary>
/// <remarks>EnsureDeleted removes only the main file, and the relay's connections keep the WAL and its index alive.
/// A new database that adopted them would fail, or lose its commits in a crash.</remarks>
internal static class SqliteLeftovers
{
    // Otherwise a second thread could delete the WAL of the database that the first has just created.
    private static readonly Lock Removing = new();

    // The index is looked for first: a database is no longer empty when it gets its own. One in memory has no name.
    private static bool AreBeside(string file, Func<FileInfo, bool> isAnotherDatabase) =>
        file is not "" && File.Exists(file + "-shm") && isAnotherDatabase(new(file));

    private static void RemoveIf(string file, Func<FileInfo, bool> isAnotherDatabase, Action? before = null)
    {
        if (!AreBeside(file, isAnotherDatabase))
            return;
        lock (Removing)
        {
            if (!AreBeside(file, isAnotherDatabase))
                return;
            before?.Invoke();
            File.Delete(file + "-wal");
            File.Delete(file + "-shm");
        }
    }

    /// <summary>Removes them once a connection has created an empty file, and under a read lock, as SQLite does with such a WAL.</summary>
    /// <remarks>The lock keeps every process from writing the file's first page, so none can have a WAL of its own yet.</remarks>
    public static void RemoveBesideNewFile(DbConnection connection)
    {
        if (!AreBeside(connection.DataSource, IsEmpty))
            return;
        try
        {
            Run(connection, "PRAGMA page_count");
        }
        catch (DbException)
        {
            // SQLite deletes the old WAL in the first read, and fails if another process was faster. Any other error repeats below.
        }
        Run(connection, "BEGIN");
        try
        {
            if (Run(connection, "PRAGMA page_count") is 0L)
                RemoveIf(connection.DataSource, IsEmpty);
        }
        finally
        {
            Run(connection, "ROLLBACK");
        }
    }

    private static bool IsEmpty(FileInfo file) => file is { Exists: true, Length: 0 };

    private static object? Run(DbConnection connection, string sql)
    {
        using var command = connection.CreateCommand();
        command.CommandText = sql;
        return command.ExecuteScalar();
    }

    /// <summary>Removes them as soon as the file is missing. That suits only tests: a file that was renamed still needs its WAL.</summary>
    /// <remarks>It also clears the pool. EnsureDeleted does so before the removal, and a handler may connect in between.</remarks>
    public sealed class OfMissingFile : DbConnectionInterceptor
    {
        public static readonly OfMissingFile Instance = new();

        public override InterceptionResult ConnectionOpening(
            DbConnection connection,
            ConnectionEventData eventData,
            InterceptionResult result
        )
        {
            // `connection` may be the one with which EF Core looks for the file, and that has no pool.
            if (eventData.Context?.Database is { ProviderName: ContextLink.Sqlite } database)
                RemoveIf(connection.DataSource, file => !file.Exists, () => ClearPool(database.GetDbConnection()));
            return result;
        }

        public override ValueTask<InterceptionResult> ConnectionOpeningAsync(
            DbConnection connection,
            ConnectionEventData eventData,
            InterceptionResult result,
            CancellationToken cancellationToken = default
        ) => new(ConnectionOpening(connection, eventData, result));

        // This package references no provider.
        private static void ClearPool(DbConnection connection) =>
            connection.GetType().GetMethod("ClearPool", [connection.GetType()])?.Invoke(null, [connection]);
    }
}
