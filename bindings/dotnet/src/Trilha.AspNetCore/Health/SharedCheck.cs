using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Trilha;

/// <summary>A health check that runs once at a time, so that probes do not pile up on a database that does not answer.</summary>
internal sealed class SharedCheck(Func<Task<IReadOnlyList<string>>> findFaults) : IHealthCheck
{
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    private readonly Lock guard = new();
    private Task<IReadOnlyList<string>>? running;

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
                : new(context.Registration.FailureStatus, string.Join('\n', faults));
        }
        catch (TimeoutException)
        {
            return new(
                context.Registration.FailureStatus,
                $"The database has not answered within {Timeout.TotalSeconds} seconds."
            );
        }
    }

    private Task<IReadOnlyList<string>> Join()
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
