namespace Trilha;

/// <summary>The findings about this process's relays, which are always current, and about their outboxes, which are sampled.</summary>
internal sealed class RelayHealth(
    RelayHandle handle,
    IReadOnlyCollection<RelayArguments> relays,
    Func<string, string?, bool> expectsNoRoute
)
{
    /// <summary>How long a probe waits for outdated results. It ends before the health check's limit of 5 s.</summary>
    public static readonly TimeSpan ProbePatience = TimeSpan.FromSeconds(4);

    private readonly HealthSamples<(string Url, string Schema), RelayFinding> outboxes = SamplesOf<(
        string Url,
        string Schema
    )>(outbox =>
        OutboxJobs.RunBlocking(() => FindingsOf(Check(handle, outbox.Url, outbox.Schema, "database"), outbox.Schema))
    );

    public static HealthSamples<TOutbox, RelayFinding> SamplesOf<TOutbox>(
        Func<TOutbox, Task<IReadOnlyList<RelayFinding>>> check
    )
        where TOutbox : notnull => new(check, Degrades, reuse: TimeSpan.FromSeconds(15));

    public static bool Degrades(RelayFinding finding) => finding.Kind != "never_purged";

    public static IReadOnlyList<RelayFinding> FindingsOf(HealthResult result, string schema) =>
        [
            .. result.Findings.Select(finding => new RelayFinding(
                schema,
                finding.Level,
                finding.Kind,
                finding.Code,
                finding is { Kind: "no_route" or "route_surplus", Fix.Length: > 0 }
                    ? RelayHandle.CompleteAdvice($"{finding.Text}: `{finding.Fix}`", schema)
                    : RelayHandle.CompleteAdvice(finding.Text)
            )),
        ];

    /// <exception cref="ObjectDisposedException">The relay has stopped.</exception>
    public async Task<IReadOnlyList<RelayFinding>> FindAsync(TimeSpan patience) =>
        [
            .. await outboxes
                .ReadAsync(relays.Select(relay => (relay.Url, relay.Schema)), patience)
                .ConfigureAwait(false),
            .. relays.SelectMany(CheckRelay),
        ];

    private static HealthResult Check(RelayHandle handle, string url, string schema, string part) =>
        handle.Call<HealthResult>(
            "checkHealth",
            new HealthArguments(url, schema, part, "AddTrilhaRelay(o => o.Purge())")
        );

    private IReadOnlyList<RelayFinding> CheckRelay(RelayArguments relay)
    {
        var findings = Check(handle, relay.Url, relay.Schema, "relay")
            .Findings.Where(each => each.Kind != "no_route" || !expectsNoRoute(relay.Schema, each.Destination));
        return FindingsOf(new([.. findings]), relay.Schema);
    }
}
