using System.Data.Common;
using System.Globalization;
using System.Text.Json;

namespace Trilha;

/// <summary>Reads the audit trail, and writes to it from ADO.NET or Dapper. It is a scoped service, and reads the database of its scope's context.</summary>
public sealed class TrilhaAudit
{
    private const long PrecisionTicks = 10 * TimeSpan.TicksPerMillisecond;

    private readonly TrilhaHost host;
    private readonly IServiceProvider scope;
    private readonly string? module;

    internal TrilhaAudit(TrilhaHost host, IServiceProvider scope, string? module = null) =>
        (this.host, this.scope, this.module) = (host, scope, module);

    /// <summary>Uses this module's database. It is needed unless exactly one module calls <c>WithAudit</c>.</summary>
    public TrilhaAudit Of(string module) => new(host, scope, host.Module(module).Name);

    /// <summary>Writes an entry at once. It commits or rolls back with the transaction. If this throws, roll back.</summary>
    public async Task WriteAsync(
        DbTransaction transaction,
        AuditEntry entry,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(entry);
        var owner = ModuleOf(host, module);
        var session = await new TrilhaOutbox(host)
            .SessionAsync(owner, transaction, cancellationToken)
            .ConfigureAwait(false);
        Outgoing outgoing = new(
            [],
            [entry.ToRow(MessageHeaders.RequireTenant(owner, session.Connection, entry.TenantId))]
        );
        await new Producer(host, owner)
            .WriteAsync(session, TransactionRecord.Find(session.Connection, transaction), outgoing, [], WriteEnd.Open)
            .ConfigureAwait(false);
    }

    /// <summary>Returns a page of one tenant's rows, newest first. An application without tenants passes <c>default</c>.</summary>
    public Task<AuditPage> QueryAsync(string tenantId, AuditQuery query, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(tenantId);
        ArgumentNullException.ThrowIfNull(query);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(query.Limit);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(query.Limit, AuditQuery.LimitMax);
        return ModuleOf(host, module)
            .Database.ConnectAsync(scope, session => ReadAsync(session, tenantId, query), cancellationToken);
    }

    internal static ModuleDefinition ModuleOf(TrilhaHost host, string? name) =>
        name is not null
            ? host.Module(name)
            : host.Modules.Where(each => each.InstallsAudit).ToList() switch
            {
                [var only] => only,
                [] => throw new InvalidOperationException(
                    "No module has an audit trail. Call WithAudit() in AddTrilha."
                ),
                _ => throw new InvalidOperationException(
                    "Several modules call WithAudit(). Call it once for each database; if you have several, name the module whose trail you mean."
                ),
            };

    private static async Task<AuditPage> ReadAsync(Session session, string tenantId, AuditQuery query)
    {
        var (core, asTime) = (
            session.Dialect.Prefix(OutboxSchema.Log),
            session.Dialect == Dialect.Postgres ? "::timestamptz" : ""
        );
        (string Condition, object? Value)[] filters =
        [
            ("t.tenant_id = ?", tenantId),
            ("t.audit_id < ?", query.Before),
            ("a.action = ?", query.Action),
            ("a.entity = ?", query.Entity),
            ("a.entity_id = ?", query.EntityId),
            ("a.user_name = ?", query.User),
            ($"a.created_at <= ?{asTime}", StoredTime(query.To)),
            // The bound is rounded down, so a finer one excludes the stored time that it becomes.
            (
                $"a.created_at {(query.From?.UtcTicks % PrecisionTicks == 0 ? ">=" : ">")} ?{asTime}",
                StoredTime(query.From)
            ),
        ];
        var used = Array.FindAll(filters, filter => filter.Value is not null);
        var conditions = string.Join(
            " AND ",
            used.Select((filter, index) => filter.Condition.Replace("?", $"@p{index}", StringComparison.Ordinal))
        );
        var rows = await session
            .QueryAsync(
                $"SELECT a.id, a.entity, a.entity_id, a.change_type, a.action, a.user_name, CAST(a.metadata AS text), a.created_at FROM {core}audit_tenant t "
                    + $"JOIN {core}audit_log a ON a.id = t.audit_id WHERE {conditions} ORDER BY t.audit_id DESC LIMIT {query.Limit + 1}",
                [.. used.Select(filter => filter.Value!)]
            )
            .ConfigureAwait(false);
        List<AuditRecord> items =
        [
            .. rows.Take(query.Limit)
                .Select(row => new AuditRecord(
                    (long)row[0],
                    (string)row[1],
                    (string)row[2],
                    Enum.Parse<EntityChangeType>((string)row[3]),
                    (string)row[4],
                    (string)row[5],
                    JsonElement.Parse((string)row[6]),
                    TimeOf(row[7])
                )),
        ];
        return new(items, rows.Count > items.Count ? items[^1].Id : null);
    }

    private static string? StoredTime(DateTimeOffset? time) =>
        time?.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.ff'Z'", CultureInfo.InvariantCulture);

    // With Npgsql's NodaTime plug-in the value is an Instant, which prints as ISO 8601.
    private static DateTimeOffset TimeOf(object value) =>
        value is DateTime time
            ? time.ToUniversalTime()
            : DateTimeOffset.Parse(value.ToString()!, CultureInfo.InvariantCulture);
}
