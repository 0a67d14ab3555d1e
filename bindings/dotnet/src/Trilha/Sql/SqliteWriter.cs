using System.Data;
using System.Data.Common;
using System.Text.RegularExpressions;

namespace Trilha;

/// <summary>A place among this process's writers of a SQLite file. A handler begins after the writers that came before it, so a backlog keeps no save out.</summary>
/// <remarks>
/// Only handlers wait for this queue, and only for a limited time. All others wait in SQLite alone, under their own timeouts,
/// and nobody keeps a place while the application's code holds a transaction. So no use of contexts, threads and transactions can block it.
/// </remarks>
internal sealed partial class SqliteWriter : IDisposable
{
    // The driver checks its command timeout, which is at least a second, only between these waits.
    private const long RequestTimeoutMs = 500;

    // Enough for a transaction of the relay. A handler that kept polling would fill the pauses of another process's handlers.
    private const long HandlerTimeoutMs = 18;

    private static readonly List<SqliteWriter> Queue = [];

    private readonly string database;
    private readonly TaskCompletionSource left = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private SqliteWriter(string database) => this.database = database;

    /// <summary>Lets SQLite itself wait for a lock, at first in steps of a few milliseconds. A timeout that the application has set stays.</summary>
    public static void SetBusyTimeout(DbConnection opened)
    {
        // An interceptor may have suppressed the opening.
        if (opened.State != ConnectionState.Open)
            return;
        using var command = opened.CreateCommand();
        command.CommandText = "PRAGMA busy_timeout";
        var (current, wanted) = (
            command.ExecuteScalar(),
            Delivery.Current is null ? RequestTimeoutMs : HandlerTimeoutMs
        );
        // A pooled connection keeps the value of its last user.
        if (current is not (0L or RequestTimeoutMs or HandlerTimeoutMs) || current.Equals(wanted))
            return;
        command.CommandText = $"PRAGMA busy_timeout = {wanted}";
        command.ExecuteNonQuery();
    }

    /// <summary>Takes a place without waiting. Dispose of it once the transaction has begun, or the save has ended.</summary>
    public static SqliteWriter? Join(DbConnection connection)
    {
        // No busy timeout applies within a shared cache, so the file would be idle while a handler waits for a sleeping writer.
        if (SharedCache().IsMatch(connection.ConnectionString))
            return null;
        SqliteWriter writer = new(connection.ConnectionString);
        lock (Queue)
            Queue.Add(writer);
        return writer;
    }

    public async Task WaitForEarlierAsync(CancellationToken cancellationToken)
    {
        List<SqliteWriter> earlier;
        lock (Queue)
            earlier = Queue.GetRange(0, Math.Max(0, Queue.IndexOf(this))).FindAll(each => each.database == database);
        await Task.WhenAll(earlier.Select(each => each.left.Task))
            .WaitAsync(HandlerPauses.RetryGap, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
        // A writer that is still there waits for something else, as a save inside a query does. It must not delay every handler.
        earlier.ForEach(each => each.Dispose());
    }

    public void Dispose()
    {
        lock (Queue)
            Queue.Remove(this);
        left.TrySetResult();
    }

    [GeneratedRegex(@"cache\s*=\s*shared", RegexOptions.IgnoreCase)]
    private static partial Regex SharedCache();
}
