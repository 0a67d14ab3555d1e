namespace Trilha;

/// <summary>The settings that can differ between outboxes. Null keeps the relay's value, or the default.</summary>
public class DeliveryOptions
{
    /// <summary>When a handler's token is cancelled, or a webhook's request ends. The default is 30 seconds. A handler has no limit while a debugger is attached.</summary>
    public TimeSpan? HandlerTimeout { get; set; }

    /// <summary>How long a killed process keeps its messages from others. It must exceed every time limit by more than 5 seconds. By default it exceeds each destination's longest by 20.</summary>
    public TimeSpan? LeaseDuration { get; set; }

    /// <summary>The most aggregates that this process has claimed for one destination, up to 256. The default is eight for each handler that may run. If all destinations are handlers on SQLite, it grows from 16 while they are quick.</summary>
    public int? MaxLanes { get; set; }

    /// <summary>The most aggregates of one tenant that all processes have claimed for one destination. By default a tenant gets half of each process's.</summary>
    public int? MaxLanesPerTenant { get; set; }

    /// <summary>The attempts after which a message becomes a dead letter. By default it is retried for about a day, or ten times if a backoff is set.</summary>
    public int? MaxAttempts { get; set; }

    /// <summary>The longest pause before the first retry; each later one may be twice as long. The default is one second.</summary>
    public TimeSpan? InitialBackoff { get; set; }

    /// <summary>The longest pause between retries. The default is five minutes.</summary>
    public TimeSpan? MaxBackoff { get; set; }

    /// <summary>How often an idle relay polls for other processes' messages. The default is 100 milliseconds.</summary>
    public TimeSpan? PollInterval { get; set; }

    /// <summary>The service in whose name the relay delivers, once an outbox has service grants. On PostgreSQL it is a role, by default the login.</summary>
    public string? Credential { get; set; }

    /// <summary>What is deleted once an hour. Without it, nothing is ever deleted.</summary>
    public RetentionOptions? Retention { get; set; }

    internal bool SetsDelivery =>
        (
            HandlerTimeout,
            LeaseDuration,
            MaxLanes,
            MaxLanesPerTenant,
            MaxAttempts,
            InitialBackoff,
            MaxBackoff,
            PollInterval,
            Credential
        ) != default;
}
