namespace Trilha;

/// <summary>Builds the statements of one write, which share a round trip.</summary>
/// <remarks>The server parses and plans them for each save, so they select and cast no more than is needed.</remarks>
internal sealed class PostgresWrite
{
    // Each routine takes the message columns in their order, with the origin after the payload.
    private const int OriginPosition = 6;

    private readonly WriteRequest request;
    private readonly string prefix;
    private readonly bool selectsState;
    private readonly int routesRow;
    private int leasesParameter;

    /// <param name="request">What to write.</param>
    /// <param name="selectsState">Whether the first row must begin with the transaction's state.</param>
    public PostgresWrite(WriteRequest request, bool selectsState)
    {
        this.request = request;
        this.selectsState = selectsState;
        prefix = Dialect.Postgres.Prefix(request.Module.Schema);

        if (request.SavedRoutes is { } routes)
            AddSave(routes);
        else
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
            Statements.Add(PostgresDialect.StateWithId);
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
        if (ProbesSave)
            Statements.Add(SaveRoutines.ProbeSql(request.Module.Schema));
        if (request.ProbesReport)
            Statements.Add(TransactionReport.ProbeSql(request.Module.Schema));
        if (request.ReleasesSavepoint)
            Statements.Add($"RELEASE SAVEPOINT {Dialect.Savepoint}");
    }

    public List<string> Statements { get; } = [];
    public List<object> Parameters { get; } = [];

    // A write that is sent with COMMIT has its transaction's report instead.
    private bool ProbesSave => selectsState && request is { SavedRoutes: null, Immediate.Count: > 0 };

    public RouteState[] RouteStatesIn(List<object[]> rows) =>
        [
            .. request.Routes.Count > 0 ? PostgresDialect.RouteStatesOf(rows[routesRow]) : [],
            .. AnswersIn(rows).Select(line => IsLease(line) ? RouteState.Installed : Enum.Parse<RouteState>(line)),
        ];

    public bool FindsReportIn(List<object[]> rows) => request.ProbesReport && rows[^1] is [true];

    public bool FindsSaveIn(List<object[]> rows) => ProbesSave && rows[request.ProbesReport ? ^2 : ^1] is [true];

    /// <summary>Asks for leases, in a save of one message that is sent with COMMIT.</summary>
    /// <param name="lanes">One entry for each of the request's saved routes. All are of one relay.</param>
    public void AskForLeases(LaneReservation?[] lanes)
    {
        for (var index = 0; index < lanes.Length; index++)
        {
            if (lanes[index] is not { } lane)
                continue;
            Parameters[leasesParameter] = (long)Parameters[leasesParameter] | (1L << index);
            Parameters[leasesParameter + 1] = lane.Owner;
            Parameters[leasesParameter + 2] = lane.LeaseMs;
        }
    }

    /// <summary>For each of the request's saved routes, the report of its lease or null.</summary>
    public string?[] LeasesIn(List<object[]> rows) => [.. AnswersIn(rows).Select(line => IsLease(line) ? line : null)];

    private static bool IsLease(string answer) => answer.StartsWith('{');

    private static string ArrayOf(IEnumerable<string> names) =>
        $"'{{{string.Join(',', names.Select(name => $"\"{name}\""))}}}'";

    private static string Cast(string text, Dialect.Column column) =>
        column.Type == "text" ? text : $"{text}::{column.Type}";

    private string Parameter(object? value)
    {
        Parameters.Add(value ?? DBNull.Value);
        return $"@p{Parameters.Count - 1}";
    }

    private string[] AnswersIn(List<object[]> rows) =>
        request.SavedRoutes is null ? [] : ((string)rows[0][^1]).Split('\n')[1..];

    private void AddSave(List<Route> routes)
    {
        List<string> values =
        [
            .. Dialect.MessageColumns.Select(column =>
                request.Immediate is [var only]
                    ? Cast(Parameter(column.Value(only)), column)
                    : $"{Parameter(request.Immediate.Select(column.Value).ToArray())}::{column.Type}[]"
            ),
        ];
        values.Insert(OriginPosition, $"'{request.Module.StoredName}'");
        var destinations = ArrayOf(routes.Select(route => route.Destination));
        var isSingle = request.Immediate.Count == 1;
        leasesParameter = Parameters.Count;
        values.AddRange(
            isSingle
                ? ["NULL", destinations, Parameter(0L), Parameter(""), Parameter(0L)]
                : [ArrayOf(routes.Select(route => route.Message)), destinations]
        );
        var call = $"{prefix}{(isSingle ? "outbox_save" : "outbox_save_all")}({string.Join(", ", values)})";
        Statements.Add(selectsState ? $"{PostgresDialect.State}, answer FROM {call} answer" : $"SELECT {call}");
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
