using Microsoft.Extensions.DependencyInjection.Extensions;
using Trilha;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Registers the relay.</summary>
public static class TrilhaRelayServiceCollectionExtensions
{
    /// <summary>Delivers messages to this process's handlers and transports. Any number of replicas may run it. It waits for a database that is down or not yet migrated.</summary>
    public static IServiceCollection AddTrilhaRelay(this IServiceCollection services, Action<RelayOptions>? configure = null)
    {
        var options = services.AddTrilhaHost().AddOptions<RelayOptions>();
        if (configure is not null) options.Configure(configure);
        services.TryAddSingleton<RelayService>();
        services.TryAddSingleton<IRelay>(provider => provider.GetRequiredService<RelayService>());
        services.TryAddSingleton(provider => new TrilhaRelay(provider.GetRequiredService<RelayService>()));
        return services.AddHostedService(provider => provider.GetRequiredService<RelayService>());
    }
}
