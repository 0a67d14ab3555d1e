using System.Text.Json;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Invoices;

/// <summary>The checks of `trilha status`. Their findings name no host or path.</summary>
internal sealed class OutboxHealthCheck(TrilhaOptions options) : IHealthCheck
{
    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context,
        CancellationToken cancellationToken = default
    )
    {
        JsonElement health = await Trilha.CallAsync(
            "checkHealth",
            new { url = options.ConnectionString, schema = options.Schema },
            cancellationToken
        );
        HealthStatus status = health.GetProperty("state").ValueEquals("fine")
            ? HealthStatus.Healthy
            : context.Registration.FailureStatus;
        return new(status, data: new Dictionary<string, object> { ["findings"] = health.GetProperty("findings") });
    }

    public static Task WriteAsync(HttpContext context, HealthReport report) =>
        context.Response.WriteAsJsonAsync(
            new
            {
                status = report.Status.ToString(),
                checks = report.Entries.ToDictionary(entry => entry.Key, entry => entry.Value.Data),
            }
        );
}
