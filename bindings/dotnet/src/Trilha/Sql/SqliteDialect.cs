using System.Text.Json.Nodes;

namespace Trilha;

internal sealed class SqliteDialect : Dialect
{
    // ROLLBACK TO restores a temporary table. Without a rowid it leaves last_insert_rowid() alone.
    private const string ReadMark =
        "CREATE TEMP TABLE IF NOT EXISTS trilha_mark (one INTEGER PRIMARY KEY, mark INTEGER NOT NULL) WITHOUT ROWID;\nSELECT mark FROM temp.trilha_mark";

    public override string Name => "sqlite";

    public override string Prefix(string schema) => schema + "_";

    public override string RouteSql(string schema, string routine, Route route) =>
        $"INSERT INTO {Prefix(schema)}{routine} (type_pattern, destination_name) VALUES ('{route.Message}', '{route.Destination}');";

    public override string ResetSql(string schema) =>
        $"INSERT INTO {Prefix(schema)}outbox_reset (confirmation) VALUES ({ResetConfirmation})";

    public override string TablesSql(string schema) =>
        $"SELECT NULL, name FROM sqlite_schema WHERE type = 'table' AND (name GLOB '{Prefix(schema)}outbox_*' OR name GLOB '{Prefix(schema)}inbox_*' OR name IN ({OutboxSchema.LogTables(this)}))";

    public override string AvailabilitySql(ModuleDefinition module) =>
        $"SELECT 1 FROM sqlite_schema WHERE name = '{Prefix(module.Schema)}outbox_enqueue'"
        + (module.InstallsAudit ? " AND EXISTS (SELECT 1 FROM sqlite_schema WHERE name = 'core_audit_tenant')" : "");

    public override async Task<RouteState[]> ReadRoutesAsync(Session session, string schema, List<Route> routes)
    {
        var prefix = Prefix(schema);
        var source =
            $"SELECT type_pattern, name AS destination, 1 AS installed FROM {prefix}outbox_route JOIN {prefix}outbox_destination USING (destination)"
            + $" UNION ALL SELECT type_pattern, destination_name, 0 FROM {prefix}outbox_route_history";
        var queries = routes.Select(route => $"SELECT {RouteStateSql(route, $"({source})")};");
        var rows = await session.QueryAsync(string.Concat(queries)).ConfigureAwait(false);
        return [.. rows.Select(row => Enum.Parse<RouteState>((string)row[0]))];
    }

    public override async Task<bool> IsOutdatedAsync(Session session, string schema) =>
        await session
            .QueryAsync(
                $"SELECT 1 FROM {OutboxSchema.MigrationTable(this, schema)} WHERE name = @p0",
                OutboxSchema.ContentsOf(this, schema).LastMigration
            )
            .ConfigureAwait(false)
            is [];

    public override async Task<WriteResult> WriteAsync(Session session, WriteRequest request)
    {
        var (module, routes, immediate, delayed, audit) = request;
        var states =
            routes.Count == 0 ? [] : await RequireRoutesAsync(session, module.Schema, routes).ConfigureAwait(false);
        try
        {
            await EnqueueAsync(session, module, "outbox_enqueue", MessageColumns, immediate).ConfigureAwait(false);
            await EnqueueAsync(session, module, "outbox_enqueue_delayed", DelayedColumns, delayed)
                .ConfigureAwait(false);
        }
        catch (TrilhaException error) when (error.Code == "NO_ROUTE")
        {
            // A trigger's error cannot name the type.
            var type = await FindUnroutedAsync(session, module, [.. immediate, .. delayed]).ConfigureAwait(false);
            throw DatabaseErrors.RoutesRemoved(type, module.Schema, error.InnerException);
        }
        if (audit.Count > 0)
        {
            await session
                .QueryAsync(
                    "INSERT INTO core_tenant_audit_write (tenant_id, entity, entity_id, change_type, action, user_name, metadata) "
                        + "SELECT value ->> 0, value ->> 1, value ->> 2, value ->> 3, value ->> 4, value ->> 5, value ->> 6 FROM json_each(@p0) ORDER BY key",
                    AuditRow.ToJson(audit)
                )
                .ConfigureAwait(false);
        }
        var state = StateOf(
            request.Mark is { } next
                ? await session
                    .QueryAsync($"{ReadMark};\nREPLACE INTO temp.trilha_mark (one, mark) VALUES (1, @p0)", next)
                    .ConfigureAwait(false)
                : []
        );
        if (request.ReleasesSavepoint)
            await session.QueryAsync($"RELEASE SAVEPOINT {Savepoint}").ConfigureAwait(false);
        return new(state, states);
    }

    public override async Task<bool> CancelDelayedAsync(Session session, string schema, string tenant, string key) =>
        await session
            .QueryAsync(
                $"DELETE FROM {Prefix(schema)}outbox_delayed WHERE tenant_id = @p0 AND delay_key = @p1 RETURNING message_id",
                tenant,
                key
            )
            .ConfigureAwait(false)
            is [_];

    public override async Task<(string Outcome, TransactionState State)> AcceptAsync(
        Session session,
        ModuleDefinition module,
        string consumer,
        MessageContext message,
        bool ordered
    )
    {
        var insert = ordered
            ? "inbox_accept_ordered (tenant_id, consumer, message_id, payload_sha256, aggregate_type, aggregate_key, aggregate_sequence, previous_sequence) VALUES (@p0, @p1, @p2, @p3, @p4, @p5, @p6, @p7)"
            : "inbox_accept (tenant_id, consumer, message_id, payload_sha256) VALUES (@p0, @p1, @p2, @p3)";
        var prefix = Prefix(module.Schema);
        var rows = await session
            .QueryAsync(
                $"INSERT INTO {prefix}{insert};\nDELETE FROM {prefix}inbox_answer RETURNING outcome",
                InboxArguments(consumer, message, ordered)
            )
            .ConfigureAwait(false);
        return ((string)rows.Single()[0], new(0));
    }

    public override async Task<TransactionState> ReadStateAsync(Session session) =>
        StateOf(await session.QueryAsync(ReadMark).ConfigureAwait(false));

    public override Task CommitAsync(Session session, string schema, TransactionState state)
    {
        session.Transaction!.Commit();
        return Task.CompletedTask;
    }

    public override async Task AbortAsync(Session session, TransactionState state, Task handler)
    {
        await session.QueryAsync("PRAGMA query_only = ON").ConfigureAwait(false);
        try
        {
            session.Transaction!.Rollback();
        }
        finally
        {
            await handler.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await (session with { Transaction = null }).QueryAsync("PRAGMA query_only = OFF").ConfigureAwait(false);
        }
    }

    private async Task<RouteState[]> RequireRoutesAsync(Session session, string schema, List<Route> routes)
    {
        // Takes the write lock. A deferred transaction that has read first cannot wait for it.
        await session.QueryAsync($"DELETE FROM {Prefix(schema)}outbox_route WHERE 0").ConfigureAwait(false);
        var states = await ReadRoutesAsync(session, schema, routes).ConfigureAwait(false);
        var missing = Array.IndexOf(states, RouteState.Missing);
        return missing < 0 ? states : throw DatabaseErrors.NoRoute($"{routes[missing]}");
    }

    private async Task<string?> FindUnroutedAsync(
        Session session,
        ModuleDefinition module,
        List<OutgoingMessage> messages
    )
    {
        var routes = module
            .Routes.Where(route => messages.Exists(each => each.Definition.Name == route.Message))
            .ToList();
        var states = await ReadRoutesAsync(session, module.Schema, routes).ConfigureAwait(false);
        return routes
            .Zip(states)
            .GroupBy(each => each.First.Message, each => each.Second)
            .FirstOrDefault(ofType => !ofType.Contains(RouteState.Installed))
            ?.Key;
    }

    // One statement for all messages, because compiling the view's trigger costs more than running it.
    private async Task EnqueueAsync(
        Session session,
        ModuleDefinition module,
        string view,
        Column[] columns,
        List<OutgoingMessage> messages
    )
    {
        if (messages.Count == 0)
            return;
        JsonArray rows =
        [
            .. messages.Select(message => new JsonArray([
                .. columns.Select(column => (JsonNode?)column.Value(message)),
            ])),
        ];
        var names = string.Join(", ", columns.Select(column => column.Name));
        var values = string.Join(", ", columns.Select((_, index) => $"json_extract(value, '$[{index}]')"));
        await session
            .QueryAsync(
                $"INSERT INTO {Prefix(module.Schema)}{view} (origin, {names}) SELECT @p0, {values} FROM json_each(@p1) ORDER BY key",
                module.StoredName,
                rows.ToJsonString()
            )
            .ConfigureAwait(false);
    }

    private static TransactionState StateOf(List<object[]> rows) => new(rows is [[long mark]] ? mark : 0);
}
