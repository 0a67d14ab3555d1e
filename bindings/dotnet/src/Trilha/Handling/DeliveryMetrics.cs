using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Trilha;

/// <summary>Measures the deliveries of this process. No attribute names a tenant or a message's id.</summary>
internal sealed class DeliveryMetrics(Meter meter)
{
    private readonly Histogram<double> duration = meter.CreateHistogram<double>(
        "messaging.process.duration",
        "s",
        "Duration of an attempt, including its commit.",
        advice: new()
        {
            HistogramBucketBoundaries = [0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10],
        }
    );

    private readonly Histogram<double> latency = meter.CreateHistogram<double>(
        "trilha.delivery.latency",
        "s",
        "Time from a message's enqueue or due time until it was handled.",
        advice: new()
        {
            HistogramBucketBoundaries = [0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 15, 60, 300, 900, 3600],
        }
    );

    public Meter Meter => meter;

    public void Record(MessageContext message, long startedAt, Exception? error)
    {
        if (!duration.Enabled && !latency.Enabled)
            return;
        TagList tags =
        [
            new("messaging.system", "trilha"),
            new("messaging.operation.name", "process"),
            new("messaging.destination.name", message.Destination),
            new("trilha.message.name", message.Name),
        ];
        if (error is null)
            latency.Record(Math.Max(0, (DateTimeOffset.UtcNow - message.OccurredAt).TotalSeconds), tags);
        else
            tags.Add("error.type", error.GetType().FullName);
        duration.Record(Stopwatch.GetElapsedTime(startedAt).TotalSeconds, tags);
    }
}
