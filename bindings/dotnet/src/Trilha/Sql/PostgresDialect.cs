using System.Data.Common;
using System.Globalization;

namespace Trilha;

internal sealed class PostgresDialect : Dialect
{
    public const string ServerStart = "extract(epoch FROM pg_catalog.pg_postmaster_start_time())::text";

    // The mark is a setting local to the transaction, so ROLLBACK TO restores it and RELEASE keeps it.
    private const string Mark = "pg_catalog.current_setting('trilha.dotnet_mark', true)";

    public const string State =
        $"SELECT {Mark}, pg_catalog.pg_current_xact_id_if_assigned()::text, {ServerStart}, pg_catalog.pg_backend_pid()";

    // A transaction that has only events needs an id too, by which Trilha learns the outcome of a commit that it did not see.
    public const string StateWithId =
        $"SELECT {Mark}, pg_catalog.pg_current_xact_id()::text, {ServerStart}, pg_catalog.pg_backend_pid()";

    // Only a DO block can skip a query that the login may not run. It returns nothing, so it leaves its result in a local setting.
    private const string AnswerSetting = "'trilha.dotnet_answer'";
    public const string Answer = $"SELECT pg_catalog.current_setting({AnswerSetting}, true)";

    public override string Name => "postgresql";

    public override string Prefix(string schema) => $"\"{schema}\".";

    // An idempotent script puts the statement inside PL/pgSQL, which refuses a bare SELECT.
    public override string RouteSql(string schema, string routine, Route route) =>
        $"DO $route$ BEGIN PERFORM {Prefix(schema)}{routine}('{route.Message}', '{route.Destination}'); END $route$;";

    public override string ResetSql(string schema) => $"SELECT {Prefix(schema)}outbox_reset({ResetConfirmation})::text";

    public override string TablesSql(string schema) =>
        $"SELECT schemaname::text, tablename::text FROM pg_catalog.pg_tables WHERE schemaname = '{schema}' AND tablename ~ '^(out|in)box_' OR schemaname = 'core' AND tablename IN ({OutboxSchema.LogTables(this)})";

    public override string AvailabilitySql(ModuleDefinition module) =>
        "SELECT pg_catalog.current_setting('transaction_read_only') = 'off', pg_catalog.has_schema_privilege(n.oid, 'USAGE') AND pg_catalog.has_function_privilege(p.oid, 'EXECUTE') "
        + (
            module.Routes.Count > 0
                ? "AND EXISTS (SELECT FROM pg_catalog.pg_proc e WHERE e.pronamespace = n.oid AND e.proname = 'outbox_enqueue' AND pg_catalog.has_function_privilege(e.oid, 'EXECUTE')) "
                : ""
        )
        + $"FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace WHERE n.nspname = '{module.Schema}' AND p.proname = 'outbox_require_standby'"
        + (
            module.InstallsAudit
                ? " AND EXISTS (SELECT FROM pg_catalog.pg_tables WHERE schemaname = 'core' AND tablename = 'audit_tenant')"
                : ""
        );

    public override async Task<RouteState[]> ReadRoutesAsync(Session session, string schema, List<Route> routes) =>
        RouteStatesOf(
            (
                await session
                    .QueryAsync($"{CheckRoutesSql(schema, routes, refuse: false)};\n{Answer}")
                    .ConfigureAwait(false)
            )[0]
        );

    public override async Task<bool> IsOutdatedAsync(Session session, string schema)
    {
        var table = OutboxSchema.MigrationTable(this, schema);
        var sql = $"""
            DO $check$ BEGIN
                IF NOT pg_catalog.has_schema_privilege('{schema}', 'USAGE') THEN RETURN; END IF;
                IF NOT pg_catalog.has_table_privilege('{table}', 'SELECT') THEN RETURN; END IF;
                PERFORM pg_catalog.set_config({AnswerSetting}, 'outdated', true)
                WHERE NOT EXISTS (SELECT FROM {table} WHERE name = '{OutboxSchema.ContentsOf(
                this,
                schema
            ).LastMigration}');
            END $check$;
            {Answer}
            """;
        return await session.QueryAsync(sql).ConfigureAwait(false) is [["outdated"]];
    }

    public override async Task<List<string>> FindUnbuiltIndexesAsync(Session session, string schema)
    {
        const string Sql = """
            SELECT wanted FROM pg_catalog.unnest(@p0) wanted WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_index i
                JOIN pg_catalog.pg_class c ON c.oid = i.indexrelid JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
                WHERE c.relname = wanted AND n.nspname = @p1 AND i.indisvalid)
            """;
        var rows = await session
            .QueryAsync(Sql, OutboxSchema.ContentsOf(this, schema).SkippableIndexes, schema)
            .ConfigureAwait(false);
        return rows.ConvertAll(row => (string)row[0]);
    }

    public override async Task<WriteResult> WriteAsync(Session session, WriteRequest request)
    {
        PostgresWrite write = new(request, selectsState: true);
        // The first row begins with the state. The server computes a select list after the functions in FROM and in aggregates.
        var rows = await session
            .QueryAsync(string.Join(";\n", write.Statements), write.Parameters)
            .ConfigureAwait(false);
        await PlanCache.KeepAsync(session, backendId: (int)rows[0][3]).ConfigureAwait(false);
        return new(StateOf(rows[0]), write.RouteStatesIn(rows), write.FindsReportIn(rows), write.FindsSaveIn(rows));
    }

    public override async Task<bool> CancelDelayedAsync(Session session, string schema, string tenant, string key) =>
        await session
            .QueryAsync($"SELECT {Prefix(schema)}outbox_cancel_delayed(@p0, @p1)", tenant, key)
            .ConfigureAwait(false)
            is [[true]];

    public override async Task<(string Outcome, TransactionState State)> AcceptAsync(
        Session session,
        ModuleDefinition module,
        string consumer,
        MessageContext message,
        bool ordered
    )
    {
        var answer = await new InboxQuestion(module.Schema, consumer, message, ordered)
            .AskAsync(session)
            .ConfigureAwait(false);
        return (answer.Outcome, answer.Report.State);
    }

    public override async Task<TransactionState> ReadStateAsync(Session session) =>
        StateOf((await session.QueryAsync(State).ConfigureAwait(false))[0]);

    public override Task CommitAsync(Session session, string schema, TransactionState state) =>
        PostgresCommit.RunAsync(session, schema, state);

    // Npgsql's connections are not thread-safe, so another session ends this one. A role may do that to its own.
    public override async Task AbortAsync(Session session, TransactionState state, Task handler)
    {
        using var other = (DbConnection)((ICloneable)session.Connection).Clone();
        await other.OpenAsync().ConfigureAwait(false);
        var outside = session with { Connection = other, Transaction = null };
        if (state is { Id: null, Backend: { } backend })
        {
            await backend.AbortAsync(outside, session).ConfigureAwait(false);
            return;
        }
        var sql =
            $"SELECT pg_catalog.pg_terminate_backend(pid) FROM pg_catalog.pg_stat_activity WHERE backend_xid = @p0::xid8::xid AND {ServerStart} = @p1";
        await outside.QueryAsync(sql, state.Id!, state.ServerStart!).ConfigureAwait(false);
    }

    // The server refuses, so that the rest of the batch does not run.
    public string CheckRoutesSql(string schema, List<Route> routes, bool refuse)
    {
        return $"""
            DO $check$ DECLARE
                states text[] := (WITH known AS MATERIALIZED (SELECT * FROM {Prefix(schema)}outbox_route_states())
                    SELECT {ArrayOf(route => RouteStateSql(route, "known"))});
                missing text;
            BEGIN
                missing := ({ArrayOf(route =>
                $"'{route}'"
            )})[pg_catalog.array_position(states, '{RouteState.Missing}')];
                IF {refuse} AND missing IS NOT NULL THEN RAISE USING MESSAGE = missing, ERRCODE = 'TL002'; END IF;
                PERFORM pg_catalog.set_config({AnswerSetting}, pg_catalog.array_to_string(states, ' '), true);
            END $check$
            """;

        string ArrayOf(Func<Route, string> item) => $"ARRAY[{string.Join(", ", routes.Select(item))}]";
    }

    public static RouteState[] RouteStatesOf(object[] answer) =>
        [.. ((string)answer[0]).Split(' ').Select(Enum.Parse<RouteState>)];

    private static TransactionState StateOf(object[] row) =>
        new(
            row[0] is string { Length: > 0 } mark ? long.Parse(mark, CultureInfo.InvariantCulture) : 0,
            row[1] as string,
            (string)row[2]
        );
}
