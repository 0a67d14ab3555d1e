using Microsoft.Extensions.Diagnostics.HealthChecks;
using Trilha;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Registers Trilha's health checks.</summary>
public static class TrilhaHealthChecksBuilderExtensions
{
    /// <summary>Adds the check <c>trilha</c>, with the tag <c>ready</c>, which is unhealthy while a module cannot store messages, or its database lacks a route or an upgrade.
    /// With <c>AddTrilhaRelay</c> or <c>AddTrilhaOperator</c> it also adds <c>trilha-delivery</c>, with the tag <c>delivery</c>, which is degraded while messages are late or blocked.</summary>
    public static IHealthChecksBuilder AddTrilha(this IHealthChecksBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder
            .Services.AddTrilhaHost()
            .AddOptions<HealthCheckServiceOptions>()
            .Configure<IServiceProvider>(
                (options, services) =>
                {
                    if (options.Registrations.Any(registration => registration.Name == "trilha"))
                        return;
                    var host = services.GetRequiredService<TrilhaHost>();
                    options.Registrations.Add(
                        new(
                            "trilha",
                            new SharedCheck(new Availability(host).FindFaultsAsync),
                            HealthStatus.Unhealthy,
                            ["ready"]
                        )
                    );
                    if (services.GetService<IOutboxJobs>() is { } jobs)
                        options.Registrations.Add(
                            new(
                                "trilha-delivery",
                                new SharedCheck(() => FindDelaysAsync(jobs)),
                                HealthStatus.Degraded,
                                ["delivery"]
                            )
                        );
                }
            );
        return builder;
    }

    private static async Task<IReadOnlyList<Fault>> FindDelaysAsync(IOutboxJobs jobs) =>
        [.. (await jobs.FindDelaysAsync().ConfigureAwait(false)).Select(text => new Fault(text))];
}
