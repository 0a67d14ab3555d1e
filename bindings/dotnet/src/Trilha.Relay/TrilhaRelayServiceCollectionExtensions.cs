using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Trilha;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Registers the relay and the operator's services. The configuration's section <c>Trilha:Relay</c> overrides the options from code.</summary>
public static class TrilhaRelayServiceCollectionExtensions
{
    /// <summary>Delivers messages to this process's handlers, transports and webhooks. Any number of replicas may run it. It waits for a database that is down or not yet migrated.</summary>
    public static IServiceCollection AddTrilhaRelay(
        this IServiceCollection services,
        Action<RelayOptions>? configure = null
    )
    {
        services.AddTrilhaOperator(configure).TryAddSingleton<RelayService>();
        services.TryAddSingleton<IRelay>(provider => provider.GetRequiredService<RelayService>());
        services.TryAddSingleton(provider => new TrilhaRelay(
            provider.GetRequiredService<RelayService>(),
            provider.GetRequiredService<OutboxJobs>()
        ));
        return services
            .AddHostedService(provider => provider.GetRequiredService<RelayService>())
            .AddHostedService<UnhandledCheck>();
    }

    /// <summary>Adds <see cref="TrilhaOperator"/> and the outboxes' health and metrics to a process that does not deliver. <see cref="AddTrilhaRelay"/> includes it.</summary>
    public static IServiceCollection AddTrilhaOperator(
        this IServiceCollection services,
        Action<RelayOptions>? configure = null
    )
    {
        var options = services.AddTrilhaHost().AddOptions<RelayOptions>();
        if (configure is not null)
            options.Configure(configure);
        services.TryAddEnumerable(
            ServiceDescriptor.Singleton<IPostConfigureOptions<RelayOptions>, RelayConfiguration>()
        );
        services.TryAddSingleton<OutboxJobs>();
        services.TryAddSingleton<IConsoleJob, ConsoleJob>();
        services.TryAddSingleton<IOutboxJobs>(provider => provider.GetRequiredService<OutboxJobs>());
        services.TryAddSingleton(provider => new TrilhaOperator(provider.GetRequiredService<OutboxJobs>()));
        return services.AddHostedService<OutboxMetrics>();
    }
}
