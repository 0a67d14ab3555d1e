namespace Trilha;

/// <summary>The settings that a handler or transport has of its own. Null keeps the outbox's.</summary>
/// <remarks>All but <see cref="Timeout"/> belong to its destination, so give them once there. They apply to a relay's deliveries.</remarks>
public sealed record HandlerLimits
{
    /// <summary>When its token is cancelled. Handlers that commit together get the longest.</summary>
    public TimeSpan? Timeout { get; init; }

    /// <summary>The attempts after which a message becomes a dead letter.</summary>
    public int? MaxAttempts { get; init; }

    /// <summary>How long a message is retried before it becomes a dead letter, in place of <see cref="MaxAttempts"/>.</summary>
    public TimeSpan? RetryFor { get; init; }

    /// <summary>The longest pause before the first retry; each later one may be twice as long.</summary>
    public TimeSpan? InitialBackoff { get; init; }

    /// <summary>The longest pause between retries.</summary>
    public TimeSpan? MaxBackoff { get; init; }

    /// <summary>The most messages that are handled at once, counting all replicas. 1 makes the destination serial.</summary>
    public int? Concurrency { get; init; }

    /// <summary>The most messages in a period, counting all replicas.</summary>
    public RateLimit? RateLimit { get; init; }
}

/// <summary>A message that waits for this limit uses no attempt, and keeps its order.</summary>
/// <param name="Max">The most messages that are claimed in any period. Retries count too.</param>
/// <param name="Period">The length of the period.</param>
public sealed record RateLimit(int Max, TimeSpan Period)
{
    /// <summary>Gives each tenant this rate for itself. By default tenants take turns.</summary>
    public bool PerTenant { get; init; }
}
