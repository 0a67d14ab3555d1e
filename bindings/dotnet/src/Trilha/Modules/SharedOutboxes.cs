using System.Collections.Concurrent;
using System.Data.Common;

namespace Trilha;

/// <summary>Finds names that two modules of one outbox both use. It changes none, because stored messages have them.</summary>
internal sealed class SharedOutboxes(TrilhaHost host)
{
    private readonly ILookup<string, ModuleDefinition> bySchema = host.Modules.ToLookup(module => module.Schema);
    private readonly ConcurrentDictionary<
        (string Database, string Schema, string Table),
        (ModuleDefinition Module, string? Location)
    > tables = new();

    private readonly ConcurrentDictionary<ModuleDefinition, HashSet<string>> models = new();

    public FormerAggregates Former { get; } = new();

    public void NoteModel(ModuleDefinition module, IEnumerable<string> tableNames) => models[module] = [.. tableNames];

    public bool HasTable(ModuleDefinition module, string table) =>
        models.GetValueOrDefault(module)?.Contains(table) == true;

    public bool MayCollide(ModuleDefinition module) => !module.SharesSchema && bySchema[module.Schema].Count() > 1;

    /// <summary>What metrics and the console call an outbox: its module, or its schema if it belongs to none.</summary>
    public string NameOf(string schema) =>
        bySchema[schema].FirstOrDefault() is { } first && !bySchema[schema].Any(module => module.SharesSchema)
            ? first.Name
            : schema;

    /// <summary>Tables with one location are one table, whose rows rightly have one order.</summary>
    public void NoteTable(ModuleDefinition module, string database, string table, string? location)
    {
        var first = tables.GetOrAdd((database, module.Schema, table), (module, location));
        if (first.Module != module && first.Location != location && host.IsFirstReport((this, module, table)))
            host.Logger.TablesShareOrder(first.Module.Name, module.Name, table, module.Schema);
    }

    /// <summary>A route belongs to the outbox, so it also takes another module's messages of that name.</summary>
    public void CheckRoutes(Dictionary<ModuleDefinition, DatabaseAddress> addresses)
    {
        var namesakes = bySchema
            .Where(modules => modules.Count() > 1)
            .SelectMany(modules => modules)
            .Where(module => !addresses[module].IsInMemory)
            .SelectMany(module => module.Routes, (module, route) => (Module: module, Route: route))
            .GroupBy(each => (DatabaseOf(addresses[each.Module]), each.Module.Schema, each.Route.Message));
        foreach (var routes in namesakes)
        {
            foreach (var module in routes.Select(each => each.Module).Distinct())
            {
                if (routes.FirstOrDefault(each => !module.Routes.Contains(each.Route)) is ({ } other, { } route))
                {
                    throw new InvalidOperationException(
                        $"The module \"{module.Name}\" would also send {route}, because the module \"{other.Name}\" routes that name there, and they share the outbox {module.Schema}. "
                            + "Give one of the messages another name, or declare that destination in both modules."
                    );
                }
            }
        }
    }

    private static object? DatabaseOf(DatabaseAddress address)
    {
        try
        {
            DbConnectionStringBuilder settings = new() { ConnectionString = address.ConnectionString };
            return settings.TryGetValue("Database", out var name) ? name : address.ConnectionString;
        }
        catch (ArgumentException)
        {
            return address.ConnectionString; // a placeholder, which the application replaces for each tenant
        }
    }
}
