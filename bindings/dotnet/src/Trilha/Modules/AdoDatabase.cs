using System.Data.Common;
using Microsoft.Extensions.DependencyInjection;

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
        if (Dialect.Of(connection) == Dialect.Postgres)
            HandlerLevels.RequireNamed(module, "its module has no DbContext");
        return new(Dialect.Of(connection), connection.ConnectionString)
        {
            DataSource = FindDataSource(connection, scope),
        };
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

    public async Task InTransactionAsync(
        IServiceProvider scope,
        Func<TransactionRecord?, Task> work,
        CancellationToken cancellationToken
    )
    {
        // A DbContext that joined the transaction may have collected events.
        var due = await ConnectAsync(scope, CommitWorkAsync, cancellationToken).ConfigureAwait(false);
        await PostCommitEvent.RunAsync(due, async: true).ConfigureAwait(false);

        async Task<IReadOnlyList<PostCommitEvent>> CommitWorkAsync(Session session)
        {
            var transaction = await BeginAsync(session).ConfigureAwait(false);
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
        }
    }

    private static async Task<DbTransaction> BeginAsync(Session session)
    {
        var (connection, cancellationToken) = (session.Connection, session.CancellationToken);
        if (session.Dialect == Dialect.Sqlite)
            SqliteWriter.SetBusyTimeout(connection);
        using var writer = session.Dialect == Dialect.Sqlite ? SqliteWriter.Join(connection) : null;
        if (writer is not null)
            await writer.WaitForEarlierAsync(cancellationToken).ConfigureAwait(false);
        return await connection.BeginTransactionAsync(Delivery.Current!.Level, cancellationToken).ConfigureAwait(false);
    }

    // A connection does not reveal its data source, so this finds the registered one that has its string.
    private static DbDataSource? FindDataSource(DbConnection connection, IServiceProvider scope)
    {
        if (connection.GetType().Assembly.GetType("Npgsql.NpgsqlDataSource") is not { } npgsql)
            return null;
        try
        {
            Type[] types = [npgsql, typeof(DbDataSource)];
            return types
                .SelectMany(scope.GetServices)
                .Concat(types.SelectMany(type => scope.GetKeyedServices(type, KeyedService.AnyKey)))
                .OfType<DbDataSource>()
                .FirstOrDefault(source => source.ConnectionString == connection.ConnectionString);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // An unrelated data source may need a request. If the relay then lacks a password, its log says so.
            return null;
        }
    }
}
