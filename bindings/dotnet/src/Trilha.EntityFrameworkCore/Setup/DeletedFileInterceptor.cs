using System.Data.Common;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Trilha;

/// <summary>Lets tests create a SQLite file again under a running relay.</summary>
/// <remarks>EnsureDeleted removes only the main file. The relay's connections keep the WAL and its index alive, and a new database would fail on them.</remarks>
internal sealed class DeletedFileInterceptor : DbConnectionInterceptor
{
    public static readonly DeletedFileInterceptor Instance = new();

    public override InterceptionResult ConnectionOpening(
        DbConnection connection,
        ConnectionEventData eventData,
        InterceptionResult result
    )
    {
        if (
            eventData.Context?.Database.ProviderName == ContextLink.Sqlite
            && File.Exists(connection.DataSource + "-shm")
            && !File.Exists(connection.DataSource)
        )
        {
            File.Delete(connection.DataSource + "-wal");
            File.Delete(connection.DataSource + "-shm");
        }
        return result;
    }

    public override ValueTask<InterceptionResult> ConnectionOpeningAsync(
        DbConnection connection,
        ConnectionEventData eventData,
        InterceptionResult result,
        CancellationToken cancellationToken = default
    ) => new(ConnectionOpening(connection, eventData, result));
}
