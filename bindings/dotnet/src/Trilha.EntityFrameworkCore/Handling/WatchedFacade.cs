using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha;

/// <summary>Reports a handler's <c>Database.GetDbConnection()</c>, after which Dapper or ADO.NET sends SQL that no interceptor sees.</summary>
internal sealed class WatchedFacade(IRelationalDatabaseFacadeDependencies inner, ContextLink link)
    : IRelationalDatabaseFacadeDependencies
{
    // ExecuteSql takes the builder and then the connection, and its statement is seen.
    private bool isRawSql;

    public IRelationalConnection RelationalConnection
    {
        get
        {
            var isSeen = isRawSql;
            isRawSql = false;
            if (Delivery.Current is { IsHandling: true } && link.Module is { } module)
                TenantCheck.Current?.Use(module, link.Context);
            if (!isSeen && link.Provider == ContextLink.Postgres)
                return WatchedConnection.Of(inner.RelationalConnection, HandingOut);
            link.Snapshot?.Begin();
            return inner.RelationalConnection;
        }
    }

    public IRawSqlCommandBuilder RawSqlCommandBuilder
    {
        get
        {
            isRawSql = true;
            return inner.RawSqlCommandBuilder;
        }
    }

    public IRelationalCommandDiagnosticsLogger CommandLogger => inner.CommandLogger;
    public IDbContextTransactionManager TransactionManager => inner.TransactionManager;
    public IDatabaseCreator DatabaseCreator => inner.DatabaseCreator;
    public IExecutionStrategy ExecutionStrategy => inner.ExecutionStrategy;
    public IExecutionStrategyFactory ExecutionStrategyFactory => inner.ExecutionStrategyFactory;
    public IEnumerable<IDatabaseProvider> DatabaseProviders => inner.DatabaseProviders;
    public IConcurrencyDetector ConcurrencyDetector => inner.ConcurrencyDetector;
    public ICoreSingletonOptions CoreOptions => inner.CoreOptions;
    public IAsyncQueryProvider QueryProvider => inner.QueryProvider;
    public IAdHocMapper AdHocMapper => inner.AdHocMapper;
    public ITypeMappingSource TypeMappingSource => inner.TypeMappingSource;

    IDiagnosticsLogger<DbLoggerCategory.Database.Command> IDatabaseFacadeDependencies.CommandLogger => CommandLogger;

    private void HandingOut()
    {
        if (link.Snapshot is { } snapshot)
            snapshot.HandingOut("GetDbConnection()");
        else
            link.NoteConnectionTaken();
    }
}
