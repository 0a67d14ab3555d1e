namespace Trilha;

/// <summary>Inspects and repairs outboxes. It is a singleton service. It checks no permission of the caller, so put it behind your own policy.</summary>
public sealed class TrilhaOperator
{
    private readonly OutboxJobs jobs;

    internal TrilhaOperator(OutboxJobs jobs) => this.jobs = jobs;

    /// <summary>Works on one tenant's messages. Another tenant's message is not found.</summary>
    /// <param name="outbox">The producing module, or the schema of a source.</param>
    /// <param name="tenantId">The tenant.</param>
    /// <param name="connectionString">Another login than the module's, or one of its several databases.</param>
    public MessageOperator ForTenant(string outbox, string tenantId, string? connectionString = null)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(tenantId);
        return new(jobs.Target(outbox, connectionString), tenantId);
    }

    /// <summary>Works on the whole outbox, and on every tenant's messages.</summary>
    /// <param name="outbox">The producing module, or the schema of a source.</param>
    /// <param name="connectionString">Another login than the module's, or one of its several databases.</param>
    public OutboxOperator ForAllTenants(string outbox, string? connectionString = null) =>
        new(jobs.Target(outbox, connectionString));
}
