namespace Trilha;

// The JSON arguments and results of the C library, as src/api/jobs/README.md lists them.
internal sealed record Retention(
    long? MessagesMs,
    long? InboxMs,
    long? ReceiptsMs,
    long? AggregatesMs,
    long? InboxMarksMs,
    long? RetryMs,
    long? RestoreMs
);

internal sealed record WebhookArguments(
    string Destination,
    string Url,
    string[] Secrets,
    bool Structured,
    string[] AllowNetworks,
    string? Authorization,
    string[] Headers,
    string? CaFile,
    string? Proxy,
    bool IdPerRevision
)
{
    [System.Text.Json.Serialization.JsonIgnore]
    public HandlerLimits? Limits { get; init; }
}

internal sealed record ErasureArguments(string? Keyring, string? Ledger, string? LogUrl);

internal sealed record LedgerArguments(string Url, ErasureArguments Erasures);

internal sealed record RelayArguments(
    string Url,
    string Schema,
    IReadOnlyList<string> Destinations,
    IReadOnlyList<WebhookArguments> Webhooks,
    long? MaxLanes,
    long? MaxLanesPerTenant,
    long? TimeoutMs,
    long? LeaseMs,
    long? MaxAttempts,
    long? InitialBackoffMs,
    long? MaxBackoffMs,
    long? PollIntervalMs,
    string? Credential,
    Retention? Retention,
    ErasureArguments? Erasures
)
{
    public string? Build { get; init; }

    public IReadOnlyList<LimitedHandler>? Limits { get; init; }

    /// <summary>An inbox needs a row for every message of its destination, or a resend would repeat it and an ordered inbox would see a gap.</summary>
    public bool DeliversElsewhere { get; } = true;
}

internal sealed record DeclaredHandler(
    string Role,
    string Type,
    string Name,
    string? Place = null,
    string? Formerly = null,
    string? From = null,
    string? FormerPlace = null,
    string? Inbox = null,
    string? OtherInboxes = null
);

internal sealed record DeclareArguments(
    string Url,
    string Schema,
    IReadOnlyList<DeclaredHandler> Handlers,
    string Routes,
    string FormerLine,
    IReadOnlyList<DeclaredSchedule> Schedules
);

internal sealed record DeclaredSchedule(string Name, string Cron, string TimeZone, string Type);

internal sealed record ScheduleState(
    long Now,
    long Done,
    [property: System.Text.Json.Serialization.JsonPropertyName("wait_ms")] long WaitMs
);

internal sealed record HandlerPlacement(List<string> RunsAt, string? Move, string? FormerInbox, string? Past);

internal sealed record MissingRoute(string Type, string Destination);

internal sealed record DeclareResult(List<HandlerPlacement> Handlers, List<MissingRoute> Missing, string? Build);

internal sealed record HealthArguments(string Url, string Schema, string Part, string RetentionOption);

internal sealed record HealthFinding(
    string Level,
    string? Kind,
    string? Code,
    string Text,
    string? Fix,
    string? Destination
);

internal sealed record HealthResult(IReadOnlyList<HealthFinding> Findings);

internal sealed record RevealedAnswer(string Destination, long? DurationMs, string? Body);

internal sealed record RevealedErrors(List<OutboxAttempt> Attempts, List<RevealedAnswer> Answers);

internal sealed record GrantResult(
    string Credential,
    string Destination,
    string TenantId,
    string? CompanyId,
    string Operation,
    string Status
);

internal sealed record MetricSample(Dictionary<string, string> Labels, double Value);

internal sealed record MetricResult(string Name, string Type, string Help, List<MetricSample> Samples);

internal sealed record Diagnostic(string Name, string Message, System.Text.Json.JsonElement Fields);
