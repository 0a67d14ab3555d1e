namespace Trilha;

/// <summary>Optional properties of an enqueued message. In a handler, tenant, company and correlation are inherited by default.</summary>
public sealed class EnqueueOptions
{
    /// <summary>Delivers the message no earlier than this, by the database's clock. Until then it blocks no other message.</summary>
    public DateTimeOffset? DueAt { get; init; }

    /// <summary>Names a delayed message within its tenant, so that it can be cancelled, or replaced by another with the same key.</summary>
    public string? DelayKey { get; init; }

    /// <summary>The tenant, in place of the one from <c>TenantFrom</c>.</summary>
    public string? TenantId { get; init; }

    /// <summary>A subdivision of the tenant, in place of the one from <c>CompanyFrom</c>.</summary>
    public string? CompanyId { get; init; }

    /// <summary>Links the messages of one flow. Outside a handler, the default is the id of the current trace.</summary>
    public Guid? CorrelationId { get; init; }
}
