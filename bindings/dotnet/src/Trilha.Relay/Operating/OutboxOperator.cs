namespace Trilha;

/// <summary>Lets a service deliver one kind of message, of one tenant and company, to one destination. There are no wildcards.</summary>
/// <param name="Credential">The relay's <see cref="DeliveryOptions.Credential"/>. On PostgreSQL it is a role.</param>
/// <param name="Destination">A module, transport or webhook.</param>
/// <param name="TenantId">The tenant.</param>
/// <param name="Message">The message's stored name.</param>
/// <param name="CompanyId">Null for messages that name no company.</param>
public sealed record ServiceGrant(
    string Credential,
    string Destination,
    string TenantId,
    string Message,
    string? CompanyId = null
);

/// <summary>Also does what concerns a whole outbox. Each change is audited, and returns false if there was nothing to change.</summary>
public sealed class OutboxOperator : MessageOperator
{
    internal OutboxOperator(OutboxTarget target)
        : base(target, tenantId: null) { }

    /// <summary>Stops the delivery to a destination, of a tenant, or of that tenant to that destination, in every process.</summary>
    public Task<bool> PauseAsync(
        string? destination,
        string? tenantId,
        string user,
        string reason,
        CancellationToken cancellationToken = default
    ) =>
        Target.CallAsync<bool>(
            "pauseDelivery",
            new
            {
                destination,
                tenant_id = tenantId,
                user,
                reason,
            },
            "changed",
            cancellationToken
        );

    /// <summary>Ends the pause that has the same destination and tenant.</summary>
    public Task<bool> ResumeAsync(
        string? destination,
        string? tenantId,
        string user,
        string reason,
        CancellationToken cancellationToken = default
    ) =>
        Target.CallAsync<bool>(
            "resumeDelivery",
            new
            {
                destination,
                tenant_id = tenantId,
                user,
                reason,
            },
            "changed",
            cancellationToken
        );

    /// <summary>Tries a failing destination now, without waiting for its backoff.</summary>
    public Task<bool> ProbeAsync(
        string destination,
        string user,
        string reason,
        CancellationToken cancellationToken = default
    ) =>
        Target.CallAsync<bool>(
            "probeDestination",
            new
            {
                destination,
                user,
                reason,
            },
            "asked",
            cancellationToken
        );

    /// <summary>Adds a grant. From an outbox's first grant on, every message without one becomes a dead letter. On PostgreSQL it needs the schema's owner.</summary>
    public Task<bool> GrantAsync(
        ServiceGrant grant,
        string user,
        string reason,
        CancellationToken cancellationToken = default
    ) => ChangeAsync("grantService", grant, user, reason, cancellationToken);

    /// <summary>Revokes a grant, for every message that a relay has not yet taken up.</summary>
    public Task<bool> RevokeAsync(
        ServiceGrant grant,
        string user,
        string reason,
        CancellationToken cancellationToken = default
    ) => ChangeAsync("revokeService", grant, user, reason, cancellationToken);

    /// <summary>Returns the grants that are in force.</summary>
    public async Task<IReadOnlyList<ServiceGrant>> ListGrantsAsync(CancellationToken cancellationToken = default) =>
        [
            .. (
                await Target
                    .CallAsync<List<GrantResult>>("listServiceGrants", new { }, cancellationToken)
                    .ConfigureAwait(false)
            )
                .Where(each => each.Status == "granted")
                .Select(each => new ServiceGrant(
                    each.Credential,
                    each.Destination,
                    each.TenantId,
                    each.Operation,
                    each.CompanyId
                )),
        ];

    private Task<bool> ChangeAsync(
        string job,
        ServiceGrant grant,
        string user,
        string reason,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(grant);
        var arguments = new
        {
            grant.Credential,
            grant.Destination,
            tenant_id = grant.TenantId,
            company_id = grant.CompanyId,
            operation = grant.Message,
            user,
            reason,
        };
        return Target.CallAsync<bool>(job, arguments, "changed", cancellationToken);
    }
}
