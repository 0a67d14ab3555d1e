using System.Data.Common;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Trilha;

/// <summary>Gives a context's connections a busy timeout. Without one, each collision with the relay or a handler costs 150 ms.</summary>
internal sealed class SqliteBusyTimeout : DbConnectionInterceptor
{
    public override void ConnectionOpened(DbConnection connection, ConnectionEndEventData eventData) =>
        SqliteWriter.SetBusyTimeout(connection);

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
