using Microsoft.Extensions.DependencyInjection;

namespace Trilha;

/// <summary>Warns of set-up that does not have the effect that it suggests. Applications run with it, so it does not stop the start.</summary>
internal sealed class IgnoredSetup(IServiceCollection services)
{
    private static readonly Type[] Contracts =
    [
        typeof(IMessageHandler<>),
        typeof(IMessageMiddleware),
        typeof(IOutboxTransport),
    ];

    public void Report(TrilhaHost host)
    {
        foreach (var module in host.Modules)
        {
            ReportVersions(host, module);
            if (MessageJson.IsChecked(module))
                module.Checks.ReportLosses(
                    host.Logger,
                    module.MessageTypes.SelectMany(type => new MessageShape(type, module.Json).Lost)
                );
        }
        // A process that only produces may share its registrations with one that delivers.
        if (host.Destinations.Count > 0)
            ReportRegistrations(host);
    }

    private static void ReportVersions(TrilhaHost host, ModuleDefinition module)
    {
        foreach (var message in module.Messages.Values)
        {
            foreach (var route in module.Routes.Where(route => route.Message == message.Name))
            {
                if (!module.VersionedRoutes.Contains((message, route.Destination)))
                    host.Logger.VersionAlsoRouted(route.Destination, message.Name, message.Version);
            }
        }
    }

    // A delivery resolves the declared class, so anything else that is registered under its interface never runs.
    private void ReportRegistrations(TrilhaHost host)
    {
        var declared = host.Modules.SelectMany(module => module.Components).Select(DefinitionOf).ToHashSet();
        foreach (
            var service in services.Where(each =>
                !each.IsKeyedService && Contracts.Contains(DefinitionOf(each.ServiceType))
            )
        )
        {
            var type = service.ImplementationType ?? service.ImplementationInstance?.GetType();
            if (service.ImplementationType is null || !declared.Contains(DefinitionOf(service.ImplementationType)))
                host.Logger.RegistrationIgnored(type?.Name ?? "A factory or decorator", service.ServiceType);
        }
    }

    // A library that decorates may register services under its own subclass of Type.
    private static Type DefinitionOf(Type type) =>
        type.UnderlyingSystemType is { IsConstructedGenericType: true } generic
            ? generic.GetGenericTypeDefinition()
            : type;
}
