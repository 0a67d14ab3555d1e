using System.Data.Common;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Tells whether anything was written since an inner transaction began, in the database or in the context.</summary>
/// <remarks>The database does the counting, because Trilha does not see raw SQL. Unsaved changes count, because Trilha would save them.</remarks>
internal sealed class WriteCheckpoint(ContextOutbox outbox, TransactionRecord record)
{
    private const string SqliteCount = "SELECT total_changes()";

    // The catalogues are tables too, so this includes DDL and TRUNCATE.
    private const string PostgresCount = """
        SELECT sum(pg_catalog.pg_stat_get_xact_tuples_inserted(oid) + pg_catalog.pg_stat_get_xact_tuples_updated(oid)
            + pg_catalog.pg_stat_get_xact_tuples_deleted(oid))::bigint
        FROM pg_catalog.pg_class WHERE relkind = 'r' AND pg_catalog.current_setting('track_counts')::boolean
        """;

    private Dictionary<IUpdateEntry, EntityChange> changes = [];
    private long messageCount;
    private long? rowCount;

    public async Task TakeAsync(bool async, CancellationToken cancellationToken)
    {
        changes = ChangedEntries().ToDictionary(entry => entry, entry => EntityChange.Of(entry)!);
        messageCount = CountMessages();
        rowCount = await CountRowsAsync(async, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Also true if that cannot be learned.</summary>
    public async Task<bool> HasWritesAsync(bool async)
    {
        try
        {
            return rowCount is null
                || ChangedEntries().Any(entry => changes.GetValueOrDefault(entry)?.IsAllOf(entry) != true)
                || CountMessages() != messageCount
                || await CountRowsAsync(async, CancellationToken.None).ConfigureAwait(false) != rowCount;
        }
        catch (Exception error) when (error is DbException or InvalidOperationException or TrilhaException)
        {
            // This runs in Dispose, and must not hide the exception that ended the inner transaction.
            return true;
        }
    }

    private IEnumerable<IUpdateEntry> ChangedEntries()
    {
        if (outbox.Context.ChangeTracker.AutoDetectChangesEnabled)
            outbox.Context.ChangeTracker.DetectChanges();
        return outbox.Pending.Entities.All.Where(EntityChange.IsWritten);
    }

    private long CountMessages()
    {
        outbox.Pending.Tracker.Observe();
        return outbox.Pending.Tracker.NextNumber;
    }

    private async Task<long?> CountRowsAsync(bool async, CancellationToken cancellationToken)
    {
        var sql = record.Dialect == Dialect.Sqlite ? SqliteCount : PostgresCount;
        try
        {
            var rows = await record.Session(async, cancellationToken).QueryAsync(sql).ConfigureAwait(false);
            return rows[0][0] as long?;
        }
        catch (Exception error)
            when (error
                    is InvalidOperationException
                        or DbException { IsTransient: false, SqlState: null }
                        or TrilhaException { Code: "TRANSACTION_ABORTED" }
            )
        {
            // The connection is busy with a reader, or the transaction waits for a rollback to a savepoint.
            return null;
        }
    }
}
