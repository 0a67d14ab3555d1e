namespace Trilha;

/// <summary>Keeps the server's plans for Trilha's functions while a connection is in Npgsql's pool.</summary>
/// <remarks>
/// Npgsql resets a pooled session with DISCARD ALL, after which planning an enqueue costs more than running it. For a session with a prepared statement, it
/// resets everything except statements and plans. The statement here is never executed, so it does not matter if the application deallocates it.
/// </remarks>
internal static class PlanCache
{
    /// <summary>Costs a round trip only the first time in each physical connection.</summary>
    public static async Task KeepAsync(Session session, int backendId)
    {
        // A pooler announces a process id of its own. Its clients share sessions, where the names of their statements would collide.
        if (!backendId.Equals(session.Connection.GetType().GetProperty("ProcessID")?.GetValue(session.Connection)))
            return;
        using var command = session.Connection.CreateCommand();
        command.CommandText = "SELECT 'Trilha keeps its plans'";
        try
        {
            // The write has succeeded, so it is too late to cancel.
            if (session.Async)
                await command.PrepareAsync(CancellationToken.None).ConfigureAwait(false);
            else
                command.Prepare();
        }
        catch (NotSupportedException)
        {
            // With multiplexing, Npgsql neither prepares on request nor resets sessions.
        }
    }
}
