using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;

namespace Trilha;

/// <summary>What happened to an audited entity.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<EntityChangeType>))]
public enum EntityChangeType
{
    /// <summary>It was created.</summary>
    Created,

    /// <summary>It was changed.</summary>
    Updated,

    /// <summary>It was deleted.</summary>
    Deleted,

    /// <summary>It was read.</summary>
    Accessed,
}

/// <summary>An entry as it is written to the trail, in the order of the SQL function's parameters.</summary>
internal sealed record AuditRow(
    string TenantId,
    string Entity,
    string EntityId,
    EntityChangeType ChangeType,
    string Action,
    string User,
    string Metadata
)
{
    public static string ToJson(List<AuditRow> rows) =>
        JsonSerializer.Serialize(
            rows.ConvertAll(row =>
                new[]
                {
                    row.TenantId,
                    row.Entity,
                    row.EntityId,
                    row.ChangeType.ToString(),
                    row.Action,
                    row.User,
                    row.Metadata,
                }
            )
        );
}

/// <summary>Says who did what. The trail is never redacted or purged, so use identifiers, and no personal data.</summary>
public sealed class AuditEntry
{
    private readonly AuditRow row;
    private readonly Func<object> entityId;

    internal AuditEntry(AuditRow row, Func<object> entityId, string? tenantId) =>
        (this.row, this.entityId, TenantId) = (row, entityId, tenantId);

    internal string? TenantId { get; }

    /// <summary>Equal for two entries of the same action on the same entity.</summary>
    internal object Subject => (row.Entity, entityId(), row.Action);

    /// <summary>The entity that it calls changed. Null for an access, which has happened whatever becomes of a save.</summary>
    internal AggregateKey? ChangedEntity =>
        row.ChangeType == EntityChangeType.Accessed
            ? null
            : new(row.Entity, Convert.ToString(entityId(), CultureInfo.InvariantCulture) ?? "");

    /// <summary>Begins an entry.</summary>
    /// <param name="entity">The kind of entity, such as <c>ApprovalRequest</c>.</param>
    /// <param name="id">Its key: a string, a number or a <see cref="Guid"/>.</param>
    public static AuditEntryBuilder Builder(string entity, object id)
    {
        var text = KeyText(id);
        return new(entity, () => text);
    }

    /// <summary>Begins an entry for an entity whose key the save generates.</summary>
    /// <param name="entity">The kind of entity.</param>
    /// <param name="id">Reads the key, such as <c>() => order.Id</c>. Its result counts once the rows are written.</param>
    public static AuditEntryBuilder Builder(string entity, Func<object> id) =>
        new(entity, id ?? throw new ArgumentNullException(nameof(id)));

    internal static string IdText(object id, string parameter) =>
        (id as string ?? (id as IFormattable)?.ToString(null, CultureInfo.InvariantCulture)) is { Length: > 0 } text
            ? text
            : throw new ArgumentException(
                "An id in an audit entry is a number, a Guid or a string that is not empty. Of a strongly typed id, pass the value.",
                parameter
            );

    internal AuditRow ToRow(string tenantId) => row with { TenantId = tenantId, EntityId = KeyText(entityId()) };

    private static string KeyText(object id) =>
        id is 0 or 0L || Guid.Empty.Equals(id)
            ? throw new ArgumentException(
                "The audited entity has no key yet. Pass a function, as in Builder(\"Order\", () => order.Id), and add the entity to the same save.",
                nameof(id)
            )
            : IdText(id, nameof(id));
}

/// <summary>Builds an <see cref="AuditEntry"/>. Only the action is required.</summary>
public sealed class AuditEntryBuilder
{
    private readonly Func<object> entityId;
    private readonly JsonObject metadata = [];
    private AuditRow row;
    private string? tenant;

    internal AuditEntryBuilder(string entity, Func<object> entityId)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(entity);
        this.entityId = entityId;
        row = new("", entity, "", EntityChangeType.Updated, "", "unknown", "");
    }

    /// <summary>The default is <see cref="EntityChangeType.Updated"/>.</summary>
    public AuditEntryBuilder WithChangeType(EntityChangeType changeType)
    {
        row = row with { ChangeType = changeType };
        return this;
    }

    /// <summary>Names what was done, as <c>module.aggregate.verb</c> with an English verb in the past tense, such as <c>purchasing.approval.granted</c>.</summary>
    public AuditEntryBuilder WithAction(string action)
    {
        row = AuditConvention.FindFault(action) is { } fault
            ? throw new ArgumentException($"The action \"{action}\" {fault}.", nameof(action))
            : row with
            {
                Action = action,
            };
        return this;
    }

    /// <summary>Names who did it, by a string, a number or a <see cref="Guid"/>. The default is <c>unknown</c>.</summary>
    public AuditEntryBuilder WithUser(object user)
    {
        row = row with { User = AuditEntry.IdText(user, nameof(user)) };
        return this;
    }

    /// <summary>Names the tenant, in place of the one that a message would get.</summary>
    public AuditEntryBuilder WithTenant(string tenantId)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(tenantId);
        tenant = tenantId;
        return this;
    }

    /// <summary>Adds a detail, which is stored as JSON.</summary>
    public AuditEntryBuilder WithMetadata(string name, object? value)
    {
        metadata[name] = JsonSerializer.SerializeToNode(
            value is Enum ? value.ToString() : value,
            JsonSerializerOptions.Web
        );
        return this;
    }

    /// <summary>Returns the entry, for <c>DbContext.Audit</c> or <see cref="TrilhaAudit.WriteAsync"/>.</summary>
    public AuditEntry Build()
    {
        if (row.Action.Length == 0)
            throw new InvalidOperationException("An audit entry needs an action. Call WithAction.");
        var json = metadata.ToJsonString();
        return
            json.Replace(@"\\", "", StringComparison.Ordinal).Contains(@"\u0000", StringComparison.Ordinal)
            || $"{row.Entity}{entityId()}{row.User}".Contains('\0', StringComparison.Ordinal)
            ? throw new InvalidOperationException(
                "An audit entry cannot hold the character U+0000. Remove it from the entry's texts."
            )
            : new(row with { Metadata = json }, entityId, tenant);
    }
}
