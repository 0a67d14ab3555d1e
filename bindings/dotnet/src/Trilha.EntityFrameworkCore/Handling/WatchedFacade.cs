using System.Diagnostics.CodeAnalysis;
using System.Reflection;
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
            if (link.Snapshot is not { } snapshot)
            {
                if (!isSeen)
                    link.NoteConnectionTaken();
                return inner.RelationalConnection;
            }
            if (!isSeen)
                return WatchedConnection.Of(inner.RelationalConnection, snapshot);
            Session.Completed(snapshot.BeginAsync(async: false, CancellationToken.None));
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

    /// <summary>Tells GetDbConnection from the facade's other uses of the connection, such as SetCommandTimeout.</summary>
    [SuppressMessage("Performance", "CA1852", Justification = "DispatchProxy derives a class from it.")]
    internal class WatchedConnection : DispatchProxy
    {
        private IRelationalConnection inner = null!;
        private HandlerSnapshot snapshot = null!;

        public static IRelationalConnection Of(IRelationalConnection inner, HandlerSnapshot snapshot)
        {
            var proxy = Create<IRelationalConnection, WatchedConnection>();
            (((WatchedConnection)proxy).inner, ((WatchedConnection)proxy).snapshot) = (inner, snapshot);
            return proxy;
        }

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
        {
            if (targetMethod!.Name == $"get_{nameof(IRelationalConnection.DbConnection)}")
                snapshot.HandingOut("GetDbConnection()");
            return targetMethod.Invoke(inner, BindingFlags.DoNotWrapExceptions, null, args, null);
        }
    }
}
