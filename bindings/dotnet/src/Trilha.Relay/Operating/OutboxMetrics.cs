using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.Hosting;

namespace Trilha;

/// <summary>Publishes the outboxes' metrics under the names that <c>trilha serve</c> uses. It samples only while something listens, and a collection reads from memory.</summary>
internal sealed class OutboxMetrics(TrilhaHost host, OutboxJobs jobs, IRelay? relay = null) : BackgroundService
{
    private const string Up = "trilha_outbox_up";
    private static readonly TimeSpan ListenerPoll = TimeSpan.FromSeconds(1),
        SampleTimeout = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<RelaySource, ILookup<string, Measurement<double>>> samples = new();
    private readonly ConcurrentDictionary<string, Lazy<Instrument>> instruments = new();
    private TimeSpan interval;

    // Reading the options here makes a mistake in them stop the start, also without a relay.
    public override Task StartAsync(CancellationToken cancellationToken)
    {
        if (TrilhaHost.IsBuildTool)
            return Task.CompletedTask;
        interval = TimeSpan.FromMilliseconds(
            RelayOptions.Milliseconds(jobs.Options.MetricsInterval, nameof(RelayOptions.MetricsInterval))!.Value
        );
        if (relay is null && jobs.Options.Outboxes.Values.Append(jobs.Options).Any(each => each.Retention is not null))
            host.Logger.RetentionWithoutRelay();
        return host.Recorder is { KeepsRelay: false } ? Task.CompletedTask : base.StartAsync(cancellationToken);
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        if (host.Metrics is null)
            return;
        Publish(UpMetric(0));
        var sources = await jobs.SourcesAsync().ConfigureAwait(false);
        await Task.WhenAll(sources.Select(source => WatchAsync(source, DatabaseTag(source, sources), stoppingToken)))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static MetricResult UpMetric(double value) =>
        new(Up, "gauge", "Whether the outbox could be read. Its other metrics are absent otherwise.", [new([], value)]);

    // Measurements with equal tags would hide each other, so databases of one name on several servers are numbered.
    private static string? DatabaseTag(RelaySource source, List<RelaySource> all)
    {
        var namesakes = all.FindAll(other => other.Schema == source.Schema);
        var name = RelayPlan.DatabaseOf(source.ConnectionString);
        var number =
            namesakes.FindAll(other => RelayPlan.DatabaseOf(other.ConnectionString) == name).IndexOf(source) + 1;
        return namesakes.Count == 1 ? null
            : number == 1 ? name
            : $"{name}#{number}";
    }

    private async Task WatchAsync(RelaySource source, string? database, CancellationToken stopping)
    {
        List<KeyValuePair<string, object?>> tags = [new("source", host.SharedOutboxes.NameOf(source.Schema))];
        if (database is not null)
            tags.Add(new("database", database));
        while (true)
        {
            while (!instruments.Values.Any(instrument => instrument.Value.Enabled))
                await Task.Delay(ListenerPoll, stopping).ConfigureAwait(false);
            var reading = ReadAsync(source, stopping);
            await ((Task)reading)
                .WaitAsync(SampleTimeout, stopping)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!reading.IsCompleted)
                Store([UpMetric(0)]);
            Store(await reading.WaitAsync(stopping).ConfigureAwait(false));
            await Task.Delay(interval, stopping).ConfigureAwait(false);
        }

        void Store(List<MetricResult> metrics)
        {
            samples[source] = metrics
                .SelectMany(metric => metric.Samples, (metric, sample) => (metric.Name, sample))
                .ToLookup(
                    each => each.Name,
                    each => new Measurement<double>(
                        each.sample.Value,
                        tags.Concat(
                            each.sample.Labels.Select(label => new KeyValuePair<string, object?>(
                                label.Key,
                                label.Value
                            ))
                        )
                    )
                );
            metrics.ForEach(Publish);
        }
    }

    private async Task<List<MetricResult>> ReadAsync(RelaySource source, CancellationToken stopping)
    {
        try
        {
            return
            [
                UpMetric(1),
                .. await jobs.CallAsync<List<MetricResult>>(
                        source,
                        "outboxMetrics",
                        new { tenants = jobs.Options.TenantMetrics },
                        stopping
                    )
                    .ConfigureAwait(false),
            ];
        }
        catch (Exception error) when (!stopping.IsCancellationRequested)
        {
            if (host.IsFirstReport((Up, source, (error as TrilhaException)?.Code)))
                host.Logger.MetricsFailed(source.Schema, error.Message);
            return [UpMetric(0)];
        }
    }

    private void Publish(MetricResult metric)
    {
        var (meter, name) = (host.Metrics!.Meter, metric.Name);
        _ = instruments
            .GetOrAdd(name, _ =>
                new(() =>
                    metric.Type == "counter"
                        ? meter.CreateObservableCounter(name, Observe, description: metric.Help)
                        : meter.CreateObservableGauge(name, Observe, description: metric.Help)
                )
            )
            .Value;

        IEnumerable<Measurement<double>> Observe() => samples.Values.SelectMany(sample => sample[name]);
    }
}
