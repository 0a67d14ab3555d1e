namespace Trilha;

/// <summary>A handler's own settings, as the C library reads them. The library checks and applies them.</summary>
internal sealed record LimitedHandler(
    string Name,
    string? Place,
    string RunsAt,
    long? TimeoutMs,
    int? MaxAttempts,
    long? RetryForMs,
    long? InitialBackoffMs,
    long? MaxBackoffMs,
    int? Concurrency,
    LimitedHandler.Rate? RateLimit
)
{
    /// <summary>Every handler, transport and webhook of the relay, or null if none has settings.</summary>
    public static List<LimitedHandler>? AllOf(RelayArguments relay, IEnumerable<Destination> destinations)
    {
        List<(string Name, string? Place, string RunsAt, HandlerLimits? Limits)> all =
        [
            .. relay.Webhooks.Select(each => (each.Destination, (string?)null, each.Destination, each.Limits)),
        ];
        foreach (var at in destinations)
        {
            if (at.Transport is { } transport)
                all.Add((at.Name, transport.Name, at.Name, at.Module.TransportLimits[at.Name]));
            foreach (var handler in at.AllSubscriptions.Select(each => each.Handler))
                all.Add((handler.Destination, handler.Handler.Name, at.Name, handler.Limits));
        }
        return all.TrueForAll(each => each.Limits is null)
            ? null
            : [.. all.Distinct().Select(each => Of(each.Name, each.Place, each.RunsAt, each.Limits ?? new()))];
    }

    public static long? Milliseconds(TimeSpan? time) => (long?)time?.TotalMilliseconds;

    private static LimitedHandler Of(string name, string? place, string runsAt, HandlerLimits limits) =>
        new(
            name,
            place,
            runsAt,
            Milliseconds(limits.Timeout),
            limits.MaxAttempts,
            Milliseconds(limits.RetryFor),
            Milliseconds(limits.InitialBackoff),
            Milliseconds(limits.MaxBackoff),
            limits.Concurrency,
            limits.RateLimit is { } rate ? new(rate.Max, Milliseconds(rate.Period), rate.PerTenant) : null
        );

    internal sealed record Rate(int Max, long? PeriodMs, bool PerTenant);
}
