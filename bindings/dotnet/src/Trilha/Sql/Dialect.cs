using System.Data.Common;
using System.Globalization;
using System.Security.Cryptography;

namespace Trilha;

/// <summary>A transaction as its database sees it. Only PostgreSQL has the id, and the time at which its server started.</summary>
internal sealed record TransactionState(long Mark, string? Id = null, string? ServerStart = null)
{
    /// <summary>False only if the server has said, in this transaction, that it has no synchronous standby.</summary>
    public bool MayHaveStandby { get; init; } = true;

    /// <summary>Its server process, for a transaction whose id may be unknown.</summary>
    public Backend? Backend { get; init; }
}

/// <summary>Calls the SQL API of one kind of database.</summary>
internal abstract class Dialect
{
    public const string Savepoint = "trilha_save";
    protected const string ResetConfirmation = "'delete all messages'";

    public static readonly PostgresDialect Postgres = new();
    public static readonly Dialect Sqlite = new SqliteDialect();

    public static readonly Column[] MessageColumns =
    [
        new("tenant_id", "text", message => message.Headers.TenantId),
        new("aggregate_type", "text", message => message.Aggregate.Type),
        new("aggregate_key", "text", message => message.Aggregate.Key),
        new("message_type", "text", message => message.Definition.Name),
        new("version", "text", message => message.Definition.Version),
        new("payload", "text", message => message.Payload),
        new("correlation_id", "uuid", message => message.Headers.CorrelationId.ToString()),
        new("message_id", "uuid", message => message.Id.ToString()),
        new("company_id", "text", message => message.Headers.CompanyId),
        new("causation_id", "uuid", message => message.Headers.CausationId?.ToString()),
        new("traceparent", "text", message => message.Headers.TraceParent),
    ];

    public static readonly Column[] DelayedColumns =
    [
        .. MessageColumns,
        new("due_at", "timestamptz", message =>
            message.Headers.DueAt?.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.ffffff'Z'", CultureInfo.InvariantCulture)
        ),
        new("delay_key", "text", message => message.Headers.DelayKey),
    ];

    public abstract string Name { get; }

    public static Dialect Of(DbConnection connection) =>
        connection.GetType().FullName switch
        {
            "Npgsql.NpgsqlConnection" => Postgres,
            "Microsoft.Data.Sqlite.SqliteConnection" => Sqlite,
            var other => throw new NotSupportedException(
                $"Trilha needs a connection of Npgsql or Microsoft.Data.Sqlite, but got {other}."
            ),
        };

    /// <summary>What stands before the name of an outbox's table or function.</summary>
    public abstract string Prefix(string schema);

    public abstract string RouteSql(string schema, string routine, Route route);

    public abstract string ResetSql(string schema);

    /// <summary>Selects the schema and the name of each table of the outbox, the inbox and the log.</summary>
    public abstract string TablesSql(string schema);

    /// <summary>Selects a row if the outbox exists, and with it any audit trail that the module installs. On PostgreSQL it says whether the server is writable, and whether the login has the duty that the module needs.</summary>
    public abstract string AvailabilitySql(ModuleDefinition module);

    /// <summary>Returns the state of each route, in their order.</summary>
    public abstract Task<RouteState[]> ReadRoutesAsync(Session session, string schema, List<Route> routes);

    /// <summary>Whether an installed schema lacks a migration of this release. It is false if the login may not know, which a relay's login may.</summary>
    public abstract Task<bool> IsOutdatedAsync(Session session, string schema);

    /// <summary>The indexes that an upgrade has skipped, because their tables were large.</summary>
    public virtual Task<List<string>> FindUnbuiltIndexesAsync(Session session, string schema) =>
        Task.FromResult<List<string>>([]);

    /// <summary>Throws NO_ROUTE if one of the request's routes is missing.</summary>
    public abstract Task<WriteResult> WriteAsync(Session session, WriteRequest request);

    public abstract Task<bool> CancelDelayedAsync(Session session, string schema, string tenant, string key);

    /// <summary>Returns new, duplicate, conflict or held.</summary>
    public abstract Task<(string Outcome, TransactionState State)> AcceptAsync(
        Session session,
        ModuleDefinition module,
        string consumer,
        MessageContext message,
        bool ordered
    );

    public abstract Task<TransactionState> ReadStateAsync(Session session);

    /// <summary>Returns only if the transaction is committed. After any exception but COMMIT_UNKNOWN, it is not.</summary>
    public abstract Task CommitAsync(Session session, string schema, TransactionState state);

    /// <summary>Rolls back while a handler may still use the connection, and makes its further writes fail.</summary>
    public abstract Task AbortAsync(Session session, TransactionState state, Task handler);

    /// <summary>An expression for the name of a route's state.</summary>
    /// <param name="route">The route.</param>
    /// <param name="source">Has the columns type_pattern, destination and installed.</param>
    protected static string RouteStateSql(Route route, string source) =>
        $"""
            coalesce((SELECT CASE WHEN s.installed THEN '{RouteState.Installed}' ELSE '{RouteState.Removed}' END FROM {source} s
                WHERE s.destination = '{route.Destination}'
                    AND s.type_pattern IN ('{route.Message}', substr('{route.Message}', 1, length(s.type_pattern) - 1) || '*')
                ORDER BY s.installed DESC LIMIT 1), '{RouteState.Missing}')
            """;

    public static object[] InboxArguments(string consumer, MessageContext message, bool ordered)
    {
        object[] identity =
        [
            message.Tenant,
            consumer,
            message.MessageId.ToString(),
            Convert.ToHexStringLower(SHA256.HashData(message.Payload.Span)),
        ];
        // Two modules may have a table of the same name, and each numbers its aggregates by itself.
        return ordered
            ?
            [
                .. identity,
                $"{message.Source}.{message.Aggregate.Type}",
                message.Aggregate.Key,
                message.Sequence,
                message.PreviousSequence,
            ]
            : identity;
    }

    internal sealed record Column(string Name, string Type, Func<OutgoingMessage, string?> Value);
}
