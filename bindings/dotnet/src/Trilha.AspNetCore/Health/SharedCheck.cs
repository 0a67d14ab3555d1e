using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Trilha;

/// <summary>A finding of a health check. One that only degrades leaves the application ready.</summary>
internal sealed record Fault(string Text, bool OnlyDegrades = false);

/// <summary>A health check that runs once at a time, so that probes do not pile up on a database that does not answer.</summary>
internal sealed class SharedCheck(Func<Task<IReadOnlyList<Fault>>> findFaults) : IHealthCheck
{
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    private readonly Lock guard = new();
    private Task<IReadOnlyList<Fault>>? running;

    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context,
        CancellationToken cancellationToken = default
    )
    {
        try
        {
            var faults = await Join().WaitAsync(Timeout, cancellationToken).ConfigureAwait(false);
            return faults.Count == 0
                ? HealthCheckResult.Healthy()
                : new(
                    faults.All(fault => fault.OnlyDegrades)
                        ? HealthStatus.Degraded
                        : context.Registration.FailureStatus,
                    string.Join('\n', faults.Select(fault => fault.Text))
                );
        }
        catch (TimeoutException)
        {
            return new(
                context.Registration.FailureStatus,
                $"The database has not answered within {Timeout.TotalSeconds} seconds."
            );
        }
    }

    private Task<IReadOnlyList<Fault>> Join()
    {
        lock (guard)
        {
            if (running is { IsCompleted: false })
                return running;
            // It outlives the request, and must not use its tenant.
            using (ExecutionContext.SuppressFlow())
                return running = Task.Run(findFaults);
        }
    }
}
