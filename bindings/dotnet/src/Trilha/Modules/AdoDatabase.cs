using System.Data.Common;

namespace Trilha;

/// <summary>The database of a module that has no DbContext.</summary>
internal sealed class AdoDatabase(Func<IServiceProvider, DbConnection> createConnection) : IModuleDatabase
{
    public DatabaseAddress Check(ModuleDefinition module, IServiceProvider scope)
    {
        if (module.Collectors.Count + module.Listeners.Count > 0)
        {
            throw new InvalidOperationException(
                $"CollectFrom and AfterCommit need a DbContext. Register the module with AddTrilha<TContext>(\"{module.Name}\")."
            );
        }
        MessageJson.Check(module, _ => false);
        using var connection = createConnection(scope);
        return new(Dialect.Of(connection), connection.ConnectionString);
    }

    public async Task<T> ConnectAsync<T>(
        IServiceProvider scope,
        Func<Session, Task<T>> work,
        CancellationToken cancellationToken
    )
    {
        var connection = createConnection(scope);
        await using var closing = connection.ConfigureAwait(false);
        await connection.OpenAsync(cancellationToken).ConfigureAwait(false);
        return await work(new(Dialect.Of(connection), connection, null, Async: true, cancellationToken))
            .ConfigureAwait(false);
    }

    public Task InTransactionAsync(
        ModuleDefinition module,
        IServiceProvider scope,
        Func<TransactionRecord?, Task> work,
        CancellationToken cancellationToken
    ) =>
        RunEventsAfter(
            ConnectAsync(
                scope,
                async session =>
                {
                    var transaction = await session
                        .Connection.BeginTransactionAsync(module.IsolationLevel, cancellationToken)
                        .ConfigureAwait(false);
                    await using var ending = transaction.ConfigureAwait(false);
                    var record = TransactionRecord.Begin(session.Dialect, session.Connection, transaction);
                    record.IsManaged = true;
                    try
                    {
                        await work(record).ConfigureAwait(false);
                        return await record.CommitAsync(async: true, cancellationToken).ConfigureAwait(false);
                    }
                    finally
                    {
                        record.End();
                    }
                },
                cancellationToken
            )
        );

    // A DbContext that joined the transaction may have collected events.
    private static async Task RunEventsAfter(Task<IReadOnlyList<PostCommitEvent>> commit) =>
        await PostCommitEvent.RunAsync(await commit.ConfigureAwait(false), async: true).ConfigureAwait(false);
}
