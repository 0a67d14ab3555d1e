namespace Trilha;

/// <summary>Finds the other outboxes in the modules' databases whose messages nobody delivers, as after a module was renamed without RenamedFrom.</summary>
/// <remarks>Other applications may share a database, so an outbox counts only if it has no live worker. One that the login may not read is not this application's.</remarks>
internal sealed class UnservedOutboxes(TrilhaHost host, OutboxJobs jobs)
{
    private const string PostgresOutboxes = """
        SELECT n.nspname::text FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace
        WHERE p.proname = 'outbox_workers' AND pg_catalog.has_schema_privilege(n.oid, 'USAGE') AND pg_catalog.has_function_privilege(p.oid, 'EXECUTE')
            AND n.nspname ~ '^[a-z][a-z0-9_]*$'
        """;

    private const string SqliteOutboxes = """
        SELECT substr(name, 1, length(name) - length('_outbox_worker')) FROM sqlite_master
        WHERE type = 'table' AND name GLOB '[a-z]*_outbox_worker' AND name NOT GLOB '*[^a-z0-9_]*'
        """;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    private HealthSamples<ModuleDefinition, RelayFinding>? samples;

    public async Task<List<RelayFinding>> FindAsync()
    {
        var onePerDatabase = (await host.AddressesAsync().ConfigureAwait(false))
            .Where(each =>
                each.Value.ConnectionString is { Length: > 0 } database
                && !RelayPlan.IsSqliteInMemory(new(each.Key.Schema, database))
                && !RelayPlan.IsMissingFile(database)
            )
            .DistinctBy(each => each.Value.ConnectionString)
            .Select(each => each.Key);
        var findings = await LazyInitializer
            .EnsureInitialized(ref samples, () => RelayHealth.SamplesOf<ModuleDefinition>(CheckAsync))
            .ReadAsync(onePerDatabase, Timeout)
            .ConfigureAwait(false);
        return [.. findings.Distinct()];
    }

    private static RelayFinding FindingOf(string schema) =>
        new(
            schema,
            "problem",
            "outbox_unserved",
            null,
            "messages wait in this outbox, which no worker reads and no module of this process uses. "
                + "If a module was renamed, call RenamedFrom with its former name. If another application owns the outbox, start its relay. "
                + $"Otherwise add it to RelayOptions.Sources, or discard its messages (see {ToolCommand.Of("outbox discard --help")})"
        );

    private async Task<IReadOnlyList<RelayFinding>> CheckAsync(ModuleDefinition module)
    {
        using CancellationTokenSource limit = new(Timeout);
        var database = (await host.AddressesAsync().ConfigureAwait(false))[module].ConnectionString!;
        List<RelayFinding> findings = [];
        foreach (
            var schema in await TryAsync(host.ConnectAsync(module, FindIdleAsync, limit.Token)).ConfigureAwait(false)
                ?? []
        )
        {
            if (await TryAsync(HasBacklogAsync(new(schema, database), limit.Token)).ConfigureAwait(false))
                findings.Add(FindingOf(schema));
        }
        return findings;

        async Task<T?> TryAsync<T>(Task<T> reading)
        {
            try
            {
                return await reading.WaitAsync(limit.Token).ConfigureAwait(false);
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                // The other checks report a database that is down. Another application's outbox may be of any release.
                return default;
            }
        }
    }

    private async Task<List<string>> FindIdleAsync(Session session)
    {
        var all = await session
            .QueryAsync(session.Dialect == Dialect.Sqlite ? SqliteOutboxes : PostgresOutboxes)
            .ConfigureAwait(false);
        var known = host
            .Modules.Select(module => module.Schema)
            .Concat(jobs.Options.Sources.Select(each => each.Schema));
        List<string> idle = [];
        foreach (var schema in all.Select(row => (string)row[0]).Except(known))
        {
            if (!await UnlistedDatabases.HasWorkerAsync(session, schema).ConfigureAwait(false))
                idle.Add(schema);
        }
        return idle;
    }

    // Another application may be stopped until its messages are due. Messages that this one sends were left behind, whenever they are due.
    private async Task<bool> HasBacklogAsync(RelaySource source, CancellationToken limit)
    {
        var types = await jobs.CallAsync<List<Backlog>>(source, "listBacklogTypes", new { allDelayed = true }, limit)
            .ConfigureAwait(false);
        var held = types.Where(each => each.Waiting + each.Delayed > 0).Select(each => each.MessageType).ToHashSet();
        if (held.Count == 0)
            return false;
        if (held.Overlaps(host.Modules.SelectMany(module => module.Routes, (_, route) => route.Message)))
            return true;
        var health = await jobs.CallAsync<HealthResult>(source, "checkHealth", new { }, limit).ConfigureAwait(false);
        return health.Findings.Any(each => each is { Kind: "no_worker" or "delayed_overdue", Level: "problem" });
    }

    private sealed record Backlog(string MessageType, long Waiting, long Delayed);
}
