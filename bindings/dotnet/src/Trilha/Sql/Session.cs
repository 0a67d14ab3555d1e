using System.Data.Common;
using System.Diagnostics;

namespace Trilha;

/// <summary>Runs SQL on the application's connection, past EF Core's logging. Unless it is <paramref name="Async"/>, every task is complete when it is returned.</summary>
internal sealed record Session(
    Dialect Dialect,
    DbConnection Connection,
    DbTransaction? Transaction,
    bool Async,
    CancellationToken CancellationToken
)
{
    /// <summary>Null keeps the connection's limit, and 0 means none.</summary>
    public int? TimeoutSeconds { get; init; }

    /// <summary>Whether frequent statements are prepared. The caller must then repeat its transaction after an error that <see cref="PlanCache.IsLost"/> recognizes.</summary>
    public bool Prepares { get; init; }

    /// <summary>Takes the result of a method that was told not to run asynchronously.</summary>
    public static T Completed<T>(Task<T> task)
    {
        Completed((Task)task);
        return task.Result;
    }

    public static void Completed(Task task)
    {
        Debug.Assert(task.IsCompleted, "A synchronous call awaited something.");
        task.GetAwaiter().GetResult();
    }

    /// <summary>Runs statements with the parameters @p0, @p1 and so on, and returns the rows of all of them.</summary>
    public async Task<List<object[]>> QueryAsync(string sql, params IReadOnlyList<object> parameters)
    {
        using var command = CreateCommand(sql, parameters);
        return await QueryAsync(command).ConfigureAwait(false);
    }

    public DbCommand CreateCommand(string sql, IReadOnlyList<object> parameters)
    {
        var command = Connection.CreateCommand();
        command.CommandText = sql;
        if (Transaction is not null)
            command.Transaction = Transaction;
        if (TimeoutSeconds is { } timeout)
            command.CommandTimeout = timeout;
        foreach (var value in parameters)
        {
            var parameter = command.CreateParameter();
            parameter.ParameterName = $"@p{command.Parameters.Count}";
            parameter.Value = value;
            command.Parameters.Add(parameter);
        }
        return command;
    }

    public async Task<List<object[]>> QueryAsync(DbCommand command)
    {
        var isPrepared = false;
        try
        {
            isPrepared = Prepares && await PlanCache.PrepareAsync(this, command).ConfigureAwait(false);
            List<object[]> rows = [];
            using var reader = Async
                ? await command.ExecuteReaderAsync(CancellationToken).ConfigureAwait(false)
                : command.ExecuteReader();
            do
            {
                while (Async ? await reader.ReadAsync(CancellationToken).ConfigureAwait(false) : reader.Read())
                {
                    rows.Add(new object[reader.FieldCount]);
                    reader.GetValues(rows[^1]);
                }
            } while (
                Async ? await reader.NextResultAsync(CancellationToken).ConfigureAwait(false) : reader.NextResult()
            );
            return rows;
        }
        catch (DbException error)
        {
            if (isPrepared)
                PlanCache.NoteFailure(Connection, error);
            if (DatabaseErrors.Translate(error, command) is { } translated)
                throw translated;
            throw;
        }
    }
}
