namespace Trilha;

// The JSON arguments and results of the C library, as docs/guide/bindings.md lists them.
internal sealed record Retention(long? MessagesMs, long? InboxMs);

internal sealed record RelayArguments(
    string Url, string Schema, IReadOnlyList<string> Destinations, int MaxLanes, long? TimeoutMs, long? MaxAttempts,
    long? InitialBackoffMs, long? MaxBackoffMs, long? PollIntervalMs, Retention? Retention);

internal sealed record HealthArguments(string Url, string Schema, string RetentionOption);

internal sealed record HealthResult(IReadOnlyList<RelayFinding> Findings);

internal sealed record Diagnostic(string Name, string Message, System.Text.Json.JsonElement Fields);
