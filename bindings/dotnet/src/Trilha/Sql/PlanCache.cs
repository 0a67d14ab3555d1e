using System.Collections.Concurrent;
using System.Data.Common;

namespace Trilha;

/// <summary>Keeps the server's plans for Trilha's functions and statements while a connection is in Npgsql's pool.</summary>
/// <remarks>
/// Npgsql resets a pooled session with DISCARD ALL, after which planning an enqueue costs more than running it. For a session with a prepared statement, it
/// resets everything except statements and plans. A pooler's clients share sessions, where the names of their statements would collide, so only direct
/// connections prepare. Npgsql does not notice the application's own DISCARD ALL or DEALLOCATE, and a lost statement aborts its transaction.
/// </remarks>
internal static class PlanCache
{
    // Preparing takes a round trip, which a short-lived connection or a rare statement would not earn back.
    private const int UsesBeforePreparing = 5;
    private const int StatementsMax = 64;
    private const string LostKey = "Trilha.LostStatement";

    // By connection string.
    private static readonly ConcurrentDictionary<string, bool> PreparingPools = new();

    /// <summary>Costs a round trip only the first time in each physical connection. Its statement is never executed, so it may be lost.</summary>
    public static async Task KeepAsync(Session session, int backendId)
    {
        var physical = PhysicalConnection.Of(session.Connection);
        physical.NoteBackend(session.Connection, backendId);
        var wasKept = physical.HasPrepared;
        physical.HasPrepared = false;
        if (physical.IsDirect != true || wasKept)
            return;
        using var command = session.Connection.CreateCommand();
        command.CommandText = "SELECT 'Trilha keeps its plans'";
        await SendPrepareAsync(session, command).ConfigureAwait(false);
    }

    /// <summary>Prepares a command that its physical connection sends often, and returns whether it is prepared.</summary>
    public static async Task<bool> PrepareAsync(Session session, DbCommand command)
    {
        var physical = PhysicalConnection.Of(session.Connection);
        if (
            physical.IsDirect != true
            || !PreparingPools.GetOrAdd(session.Connection.ConnectionString, LeavesItToTrilha)
        )
            return false;
        if (!physical.Uses.TryGetValue(command.CommandText, out var uses) && physical.Uses.Count == StatementsMax)
            return false;
        if (uses >= UsesBeforePreparing)
        {
            await SendPrepareAsync(session, command).ConfigureAwait(false);
            return physical.HasPrepared = true;
        }
        physical.Uses[command.CommandText] = uses + 1;
        return false;
    }

    /// <summary>Takes the error of a prepared command. If the statement is gone, or a migration has changed its result type, the whole pool stops preparing.</summary>
    public static void NoteFailure(DbConnection connection, DbException error)
    {
        if ((error.SqlState, error.Data["Routine"]) is not (("26000", _) or ("0A000", "RevalidateCachedQuery")))
            return;
        PreparingPools[connection.ConnectionString] = false;
        error.Data[LostKey] = true;
    }

    /// <summary>Whether a statement that Trilha had prepared was lost. Nothing is committed then, and a repeat runs unprepared.</summary>
    public static bool IsLost(Exception? error) =>
        error is not null && (error.Data.Contains(LostKey) || IsLost(error.InnerException));

    // With automatic preparation, Npgsql would use a lost statement again for the same text.
    private static bool LeavesItToTrilha(string connectionString)
    {
        DbConnectionStringBuilder settings = new() { ConnectionString = connectionString };
        var isSet =
            settings.TryGetValue("Max Auto Prepare", out var max) || settings.TryGetValue("MaxAutoPrepare", out max);
        return !isSet || max is "0";
    }

    private static async Task SendPrepareAsync(Session session, DbCommand command)
    {
        // It is short, and the write before it may have succeeded, so it is not cancelled.
        if (session.Async)
            await command.PrepareAsync(CancellationToken.None).ConfigureAwait(false);
        else
            command.Prepare();
    }
}
