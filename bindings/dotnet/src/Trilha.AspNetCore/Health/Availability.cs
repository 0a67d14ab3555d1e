using System.Collections.Concurrent;

namespace Trilha;

/// <summary>Checks that each module's database has what its code needs, on the application's own connections. The texts name no host or login.</summary>
internal sealed class Availability(TrilhaHost host)
{
    private const string ApplyAdvice =
        "Apply the pending migrations. If there are none, as after a squash or with EnsureCreated, call TrilhaOutbox.InstallAsync().";

    private static readonly TimeSpan Reuse = TimeSpan.FromSeconds(5),
        Patience = TimeSpan.FromSeconds(1);

    // By connection string, so that every probe reaches every database.
    private readonly ConcurrentDictionary<string, HealthSamples<ModuleDefinition, Fault>> samples = new();

    public async Task<IReadOnlyList<Fault>> FindFaultsAsync()
    {
        // A module with a database for each tenant has none to check, and one tenant's outage must not stop the others.
        var reads = (await host.AddressesAsync().ConfigureAwait(false))
            .Where(each => !string.IsNullOrEmpty(each.Value.ConnectionString))
            .GroupBy(each => each.Value.ConnectionString!, each => each.Key)
            .Select(modules =>
                samples
                    .GetOrAdd(modules.Key, _ =>
                        new(CheckAsync, fault => !fault.OnlyDegrades, Reuse) { AwaitsProof = true }
                    )
                    .ReadAsync(modules, Patience)
            );
        return [.. (await Task.WhenAll(reads).ConfigureAwait(false)).SelectMany(faults => faults)];
    }

    private async Task<IReadOnlyList<Fault>> CheckAsync(ModuleDefinition module)
    {
        using CancellationTokenSource limit = new(SharedCheck.Timeout);
        return await FindFaultAsync(host, module, limit.Token).ConfigureAwait(false) is { } fault
            ? [fault with { Text = $"{module.Name}: {fault.Text}" }]
            : [];
    }

    private static async Task<Fault?> FindFaultAsync(TrilhaHost host, ModuleDefinition module, CancellationToken limit)
    {
        try
        {
            return await host.ConnectAsync(
                    module,
                    async session =>
                        await CheckAccessAsync(session, module).ConfigureAwait(false)
                        ?? await CheckSchemasAsync(session, module).ConfigureAwait(false)
                        ?? await CheckRoutesAsync(session, module, host).ConfigureAwait(false)
                        ?? await CheckIndexesAsync(session, module).ConfigureAwait(false),
                    limit
                )
                .ConfigureAwait(false);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            host.Logger.ModuleUnavailable(module.Name, error.GetBaseException().Message);
            return new("the database cannot be reached. The log has the cause.");
        }
    }

    private static async Task<Fault?> CheckAccessAsync(Session session, ModuleDefinition module) =>
        await session.QueryAsync(session.Dialect.AvailabilitySql(module)).ConfigureAwait(false) switch
        {
            [] => new(
                $"the database lacks its outbox{(module.InstallsAudit ? " or the audit trail" : "")}. {DatabaseErrors.Migrate}"
            ),
            [[false, _]] => new("the database is read-only. Connect to its primary."),
            [[_, false]] => new(
                $"the login may not use the outbox. Grant it the duty {(module.Routes.Count > 0 ? "producer" : "consumer")}."
            ),
            _ => null,
        };

    // A newer schema passes, because old and rolled-back replicas meet one.
    private static async Task<Fault?> CheckSchemasAsync(Session session, ModuleDefinition module)
    {
        string[] schemas = module.InstallsAudit ? [module.Schema, OutboxSchema.Log] : [module.Schema];
        foreach (var schema in schemas)
        {
            if (await session.Dialect.IsOutdatedAsync(session, schema).ConfigureAwait(false))
                return new(
                    $"the schema {schema} is older than that of Trilha {OutboxSchema.LastChange(schema, OutboxSchema.CurrentRelease)}. {ApplyAdvice}"
                );
        }
        return null;
    }

    private static async Task<Fault?> CheckRoutesAsync(Session session, ModuleDefinition module, TrilhaHost host)
    {
        List<Route> routes = [.. module.Routes];
        if (routes.Count == 0)
            return null;
        var states = await session.Dialect.ReadRoutesAsync(session, module.Schema, routes).ConfigureAwait(false);
        module.Checks.NoteRoutes(host.Logger, session.Connection, routes.Zip(states));
        var missing = routes.Where((_, index) => states[index] == RouteState.Missing).ToList();
        return missing.Count == 0
            ? null
            : new(
                $"the database lacks the route of {string.Join(", ", missing)}. {ApplyAdvice}{module.Routing.AdviceFor(missing[0])}"
            );
    }

    private static async Task<Fault?> CheckIndexesAsync(Session session, ModuleDefinition module)
    {
        var unbuilt = await session.Dialect.FindUnbuiltIndexesAsync(session, module.Schema).ConfigureAwait(false);
        return unbuilt.Count == 0
            ? null
            : new(
                $"the index {string.Join(", ", unbuilt)} is not built, because a migration would have made writers wait. "
                    + $"Run {ToolCommand.Of($"outbox install --schema {module.Schema}")}.",
                OnlyDegrades: true
            );
    }
}
