using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha;

/// <summary>Reports the tables behind a module's aggregates, so that the host finds two of one name in one outbox.</summary>
internal static class TableNames
{
    /// <summary>At the start, only the entities that have events are known to be aggregates.</summary>
    public static void NoteAtStart(TrilhaHost host, ModuleDefinition module, DbContext context)
    {
        if (!module.SharesSchema && (!host.SharedOutboxes.MayCollide(module) || module.Collectors.Count == 0))
            return;
        try
        {
            host.SharedOutboxes.NoteModel(module, context.Model.GetEntityTypes().Select(EntityKeys.TypeOf));
            foreach (var type in context.Model.GetEntityTypes())
            {
                if (module.Collectors.Exists(collector => collector.Entity.IsAssignableFrom(type.ClrType)))
                    Note(host, module, context, type);
            }
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The connection may need a tenant to be created. The first save reports the table then.
        }
    }

    public static void Note(TrilhaHost host, ModuleDefinition module, DbContext context, IEntityType type)
    {
        // A SQLite file has one table of each name.
        if (
            !host.SharedOutboxes.MayCollide(module)
            || context.Database.ProviderName is ContextLink.Sqlite or ContextLink.InMemory
        )
            return;
        var connection = context.GetService<IRelationalConnection>();
        // Without a schema in the model, the connection's search path or login chooses it.
        var location = type.GetRootType().GetSchema() ?? type.GetSchema() ?? connection.ConnectionString;
        host.SharedOutboxes.NoteTable(module, connection.DbConnection.Database, EntityKeys.TypeOf(type), location);
    }
}
