using System.Globalization;

namespace Trilha;

/// <summary>Finds waiting messages that a module wrote before it called <c>UseSharedSchema</c>, or under another name.</summary>
/// <remarks>It needs a login that may read the outbox's tables, and sees only a database that is known outside a request.</remarks>
/// <param name="host">The modules' host.</param>
/// <param name="sources">The further outboxes of the relay, whose start it may stop. Null in a process without one.</param>
internal sealed class LayoutCheck(TrilhaHost host, IEnumerable<string>? sources)
{
    private static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(5);

    private string? refusal;

    public async Task RunAsync(List<ModuleDefinition> producers, CancellationToken stopping)
    {
        var addresses = await host.AddressesAsync().ConfigureAwait(false);
        var outboxes = producers
            .Where(module => module is { SharesSchema: true, Routes.Count: > 0 })
            .GroupBy(module => (module.Schema, addresses[module].ConnectionString));
        foreach (var modules in outboxes)
        {
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(stopping);
            limit.CancelAfter(QueryTimeout);
            try
            {
                await host.ConnectAsync(modules.First(), session => CheckAsync(session, [.. modules]), limit.Token)
                    .ConfigureAwait(false);
                host.Logger.LayoutChecked(modules.Key.Schema, "done");
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                // The relay and the health checks report a database that is down or not migrated.
                host.Logger.LayoutChecked(modules.Key.Schema, error.Message);
            }
            if (refusal is not null && sources is not null)
                throw new InvalidOperationException(refusal);
        }
    }

    private async Task<bool> CheckAsync(Session session, List<ModuleDefinition> modules)
    {
        // First, because the shared outbox may not be installed yet.
        foreach (var module in modules)
            await CheckFormerOutboxAsync(session, module).ConfigureAwait(false);
        var (schema, prefix) = (modules[0].Schema, session.Dialect.Prefix(modules[0].Schema));
        var neighbours = host.Modules.Where(module => module.Schema == schema).ToList();
        var prefixes = neighbours.Where(module => module.SharesSchema).Select(module => module.Qualify("")).ToList();
        var isOldKey = string.Join(
            " AND ",
            prefixes.Select((each, index) => $"substr(delay_key, 1, {each.Length}) <> @p{index}")
        );
        var waiting = await session
            .QueryAsync(
                $"""
                SELECT m.message_type, a.aggregate_type
                FROM {prefix}outbox_lane l
                JOIN {prefix}outbox_aggregate a ON a.aggregate_id = l.aggregate_id
                JOIN {prefix}outbox_message m ON m.aggregate_id = l.aggregate_id AND m.aggregate_sequence = l.head_sequence
                UNION SELECT message_type, CASE WHEN {isOldKey} THEN '' ELSE aggregate_type END FROM {prefix}outbox_delayed
                """,
                [.. prefixes]
            )
            .ConfigureAwait(false);
        foreach (var module in modules)
        {
            // A neighbour with UseSchema rightly writes plain names.
            var own = NamesOf([module]).Except(NamesOf(neighbours.Where(each => !each.SharesSchema))).ToHashSet();
            var types = waiting.Where(row => own.Contains((string)row[0])).Select(row => (string)row[1]).Distinct();
            foreach (
                var type in types.Where(type =>
                    !prefixes.Exists(each => type.StartsWith(each, StringComparison.Ordinal))
                )
            )
            {
                var table = type[(type.IndexOf('.', StringComparison.Ordinal) + 1)..];
                if (type.Length == 0)
                {
                    refusal ??=
                        $"Delayed messages of the module \"{module.Name}\" wait in {schema} under keys from before UseSharedSchema, or from another name of the module, so it could neither cancel nor replace them. "
                        + "Undo that change until they are due, or cancel them (see `dotnet trilha outbox cancel --help`) and enqueue them again.";
                }
                else if (host.SharedOutboxes.HasTable(module, table))
                    await host
                        .SharedOutboxes.Former.FindAsync(session, module, type, module.Qualify(table))
                        .ConfigureAwait(false);
            }
        }
        return true;
    }

    private static IEnumerable<string> NamesOf(IEnumerable<ModuleDefinition> modules) =>
        modules.SelectMany(module => module.Routes, (_, route) => route.Message);

    private async Task CheckFormerOutboxAsync(Session session, ModuleDefinition module)
    {
        var former = ModuleDefinition.DefaultSchema(module.StoredName);
        if (sources is null || sources.Concat(host.Modules.Select(each => each.Schema)).Contains(former))
            return;
        var prefix = session.Dialect.Prefix(former);
        var exists =
            session.Dialect == Dialect.Sqlite
                ? "SELECT 1 FROM sqlite_master WHERE name = @p0"
                : "SELECT 1 WHERE to_regclass(@p0) IS NOT NULL";
        if (await session.QueryAsync(exists, $"{prefix}outbox_delayed").ConfigureAwait(false) is [])
            return;
        var rows = await session
            .QueryAsync(
                $"SELECT (SELECT count(*) FROM {prefix}outbox_lane) + (SELECT count(*) FROM {prefix}outbox_delayed)"
            )
            .ConfigureAwait(false);
        if (Convert.ToInt64(rows[0][0], CultureInfo.InvariantCulture) > 0)
        {
            refusal ??=
                $"The module \"{module.Name}\" now uses the outbox {module.Schema}, but undelivered or delayed messages remain in its former outbox {former}, which this process does not read. "
                + "Let the earlier build deliver them first. Or add that schema with its Destinations to RelayOptions.Sources; they then arrive out of order with newer messages. "
                + "Either needs its routes (see `dotnet trilha outbox route --help`).";
        }
    }
}
