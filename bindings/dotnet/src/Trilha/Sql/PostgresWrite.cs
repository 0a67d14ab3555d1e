namespace Trilha;

/// <summary>Builds the statements of one write, which share a round trip.</summary>
/// <remarks>The server parses and plans them for each save, so they select and cast no more than is needed.</remarks>
internal sealed class PostgresWrite
{
    // outbox_enqueue takes the message columns in their order, with the origin after the payload.
    private const int OriginPosition = 6;

    private readonly WriteRequest request;
    private readonly string prefix;
    private readonly bool selectsState;
    private readonly int routesRow;

    /// <param name="request">What to write.</param>
    /// <param name="selectsState">Whether the first row must begin with the transaction's state.</param>
    public PostgresWrite(WriteRequest request, bool selectsState)
    {
        this.request = request;
        this.selectsState = selectsState;
        prefix = Dialect.Postgres.Prefix(request.Module.Schema);

        AddEnqueue(request.Immediate, Dialect.MessageColumns, ImmediateCall);
        AddEnqueue(request.Delayed, Dialect.DelayedColumns, DelayedCall);
        if (request.Audit.Count > 0)
        {
            AddForEach(
                $"{prefix}outbox_tenant_audit_write(a ->> 0, a ->> 1, a ->> 2, a ->> 3, a ->> 4, a ->> 5, (a ->> 6)::jsonb)",
                $"pg_catalog.json_array_elements({Parameter(AuditRow.ToJson(request.Audit))}::json) a"
            );
        }
        if (Statements.Count == 0 && selectsState)
            Statements.Add(PostgresDialect.State);
        if (request.Mark is { } mark)
            Statements.Add($"SELECT pg_catalog.set_config('trilha.dotnet_mark', {Parameter(mark)}::text, true)");

        // Each statement so far returns one row, and those that go in front return none.
        routesRow = Statements.Count;
        if (request.RootRows is not null)
            Statements.Insert(0, RootLock.Sql(Parameter(request.RootRows)));
        if (request.Routes.Count > 0)
        {
            Statements.Insert(0, Dialect.Postgres.CheckRoutesSql(request.Module.Schema, request.Routes, refuse: true));
            Statements.Add(PostgresDialect.Answer);
        }
        if (request.ProbesReport)
            Statements.Add(TransactionReport.ProbeSql(request.Module.Schema));
        if (request.ReleasesSavepoint)
            Statements.Add($"RELEASE SAVEPOINT {Dialect.Savepoint}");
    }

    public List<string> Statements { get; } = [];
    public List<object> Parameters { get; } = [];

    public RouteState[] RouteStatesIn(List<object[]> rows) =>
        request.Routes.Count > 0 ? PostgresDialect.RouteStatesOf(rows[routesRow]) : [];

    public bool FindsReportIn(List<object[]> rows) => request.ProbesReport && rows[^1] is [true];

    /// <summary>Only for a write that is sent with COMMIT.</summary>
    public void AddLease(LaneReservation lane) =>
        Statements.Add(
            $"SELECT {prefix}outbox_try_lease({Parameter(lane.Destination)}, {Parameter(lane.MessageId)}::uuid, {Parameter(lane.Owner)}, {Parameter(lane.LeaseMs)})"
        );

    public string?[] LeasesIn(List<object[]> rows, int count) =>
        [.. rows.GetRange(routesRow + (request.Routes.Count > 0 ? 1 : 0), count).Select(row => row[0] as string)];

    private static string Cast(string text, Dialect.Column column) =>
        column.Type == "text" ? text : $"{text}::{column.Type}";

    private string Parameter(object? value)
    {
        Parameters.Add(value ?? DBNull.Value);
        return $"@p{Parameters.Count - 1}";
    }

    private void AddEnqueue(
        List<OutgoingMessage> messages,
        Dialect.Column[] columns,
        Func<List<string>, string> callWith
    )
    {
        if (messages.Count == 0)
            return;
        // Planning takes far longer with arrays.
        if (messages is [var only])
        {
            var call = callWith([.. columns.Select(column => Cast(Parameter(column.Value(only)), column))]);
            Statements.Add(selectsState ? $"{PostgresDialect.State} FROM {call}" : $"SELECT {call} IS NULL");
            return;
        }
        var arrays = string.Join(", ", columns.Select(column => Parameter(messages.Select(column.Value).ToArray())));
        var names = string.Join(", ", columns.Select(column => column.Name));
        AddForEach(
            callWith([.. columns.Select(column => Cast($"m.{column.Name}", column))]),
            $"unnest({arrays}) m({names})"
        );
    }

    private void AddForEach(string call, string source) =>
        Statements.Add($"{(selectsState ? PostgresDialect.State + "," : "SELECT")} count({call}) FROM {source}");

    // Named and omitted arguments cost the server nearly as much as the message's row. The last one is occurred_at.
    private string ImmediateCall(List<string> values)
    {
        values.Insert(OriginPosition, $"'{request.Module.StoredName}'");
        return $"{prefix}outbox_enqueue({string.Join(", ", values)}, NULL)";
    }

    private string DelayedCall(List<string> values)
    {
        var arguments = Dialect.DelayedColumns.Zip(values, (column, value) => $"{column.Name} => {value}");
        return $"{prefix}outbox_enqueue_delayed(origin => '{request.Module.StoredName}', {string.Join(", ", arguments)})";
    }
}
