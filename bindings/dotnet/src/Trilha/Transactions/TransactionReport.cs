using System.Data.Common;
using System.Globalization;

namespace Trilha;

/// <summary>What outbox_report_transaction says of a transaction. With it, a lost answer to COMMIT can be resolved.</summary>
internal sealed record TransactionReport(TransactionState State, int BackendId, SaveRights Rights)
{
    public const string SqlState = "TL900";

    /// <summary>The report's first four words, for a statement that cannot call the procedure.</summary>
    public const string Expression =
        "pg_catalog.concat_ws(' ', pg_catalog.pg_current_xact_id(), extract(epoch FROM pg_catalog.pg_postmaster_start_time()), "
        + "pg_catalog.pg_backend_pid(), pg_catalog.current_setting('synchronous_standby_names') <> '')";

    private const string Procedure = "outbox_report_transaction";

    public static string CallSql(string schema) => $"CALL {Signature(schema)}";

    /// <summary>Selects true if the login may make the call.</summary>
    public static string ProbeSql(string schema) =>
        $"SELECT pg_catalog.has_function_privilege('{Signature(schema)}', 'EXECUTE')";

    public static TransactionReport? Parse(string notice) =>
        notice.Split(' ') is [var id, var serverStart, var backendId, var hasStandby, .. var later]
            ? new(
                new(Mark: 0, id, serverStart) { MayHaveStandby = hasStandby == "t" },
                int.Parse(backendId, CultureInfo.InvariantCulture),
                later switch
                {
                    ["t", "t", ..] => SaveRights.Lease,
                    [_, "t", ..] => SaveRights.Save,
                    _ => SaveRights.None,
                }
            )
            : null;

    /// <summary>Whether the procedure or its schema was missing or forbidden.</summary>
    public static bool IsRefusal(Exception? error, string schema) =>
        error switch
        {
            null => false,
            DbException { SqlState: "42883" or "3F000" or "42501", Message: var text } => text.Contains(
                Procedure,
                StringComparison.Ordinal
            ) || text.Contains(schema, StringComparison.Ordinal),
            _ => IsRefusal(error.InnerException, schema),
        };

    private static string Signature(string schema) => $"{Dialect.Postgres.Prefix(schema)}{Procedure}()";
}
