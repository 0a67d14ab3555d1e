using System.Data.Common;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Trilha;

/// <summary>Prepares each SQLite connection that a context opens.</summary>
internal sealed class SqliteConnectionSetup : DbConnectionInterceptor
{
    public override void ConnectionOpened(DbConnection connection, ConnectionEndEventData eventData)
    {
        SqliteLeftovers.RemoveBesideNewFile(connection);
        SqliteWriter.SetBusyTimeout(connection);
    }

    public override Task ConnectionOpenedAsync(
        DbConnection connection,
        ConnectionEndEventData eventData,
        CancellationToken cancellationToken = default
    )
    {
        ConnectionOpened(connection, eventData);
        return Task.CompletedTask;
    }
}
