using Microsoft.Extensions.DependencyInjection;

namespace Trilha;

/// <summary>Stops the start if messages would be done without a class that is registered as their handler, middleware or transport.</summary>
/// <remarks>A delivery resolves the declared class, so anything else that is registered under its interface never runs, unless the interface itself is declared.</remarks>
internal sealed class IgnoredSetup(IServiceCollection services)
{
    private static readonly Type[] Contracts =
    [
        typeof(IMessageHandler<>),
        typeof(IMessageMiddleware),
        typeof(IOutboxTransport),
    ];

    public async Task CheckAsync(TrilhaHost host)
    {
        // A process that only produces may share its registrations with one that delivers.
        if (host.Destinations.Count == 0)
            return;
        var components = host.Modules.SelectMany(module => module.Components).ToList();
        var declared = components.Select(DefinitionOf).ToHashSet();
        foreach (var service in services.Where(each => !each.IsKeyedService && IsContract(each.ServiceType)))
        {
            var contract = service.ServiceType.UnderlyingSystemType;
            if (components.Exists(each => each == contract || DefinitionOf(each) == contract))
                continue;
            var type = service.ImplementationType
                ?? service.ImplementationInstance?.GetType()
                ?? await FindProductAsync(host, service, components).ConfigureAwait(false);
            if (type is null || declared.Contains(DefinitionOf(type)) || IsInjected(contract, declared))
                continue;
            if (IsDeliveredHere(host, contract))
            {
                throw new InvalidOperationException(
                    $"{type.Name} is registered as {contract}, and would never run, because Trilha resolves only the classes that Handle, Use and Transport name. "
                        + "Name it there, or remove that registration. To wrap handlers, add middleware with Use."
                );
            }
            host.Logger.RegistrationIgnored(type.Name, contract);
        }
    }

    // A factory may only forward to a declared class, or to what replaces it. One that needs a delivery's tenant cannot be judged.
    private static async Task<Type?> FindProductAsync(TrilhaHost host, ServiceDescriptor service, List<Type> components)
    {
        var scope = host.Scopes.CreateAsyncScope();
        await using var disposing = scope.ConfigureAwait(false);
        try
        {
            var product = service.ImplementationFactory!(scope.ServiceProvider).GetType();
            return components.Find(each =>
                product.IsSubclassOf(each) && scope.ServiceProvider.GetService(each)?.GetType() == product
            ) ?? product;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            host.Logger.RegistrationIgnored("A factory or decorator", service.ServiceType);
            return null;
        }
    }

    private static bool IsDeliveredHere(TrilhaHost host, Type contract) =>
        contract == typeof(IMessageMiddleware)
        || host.Modules.Any(module =>
            contract == typeof(IOutboxTransport)
                ? module.Transports.Count > 0
                : module.Handlers.Exists(handler =>
                    contract.IsGenericTypeDefinition
                    || contract.GenericTypeArguments[0].IsAssignableFrom(handler.Message)
                )
        );

    private static bool IsContract(Type type) => Contracts.Contains(DefinitionOf(type));

    // A library that decorates may register services under its own subclass of Type.
    private static Type DefinitionOf(Type type) =>
        type.UnderlyingSystemType is { IsConstructedGenericType: true } generic
            ? generic.GetGenericTypeDefinition()
            : type;

    // The application may call it by itself, as from a declared handler that takes several others.
    private bool IsInjected(Type contract, HashSet<Type> declared) =>
        services
            .Where(each => !each.IsKeyedService)
            .Select(each => each.ImplementationType)
            .OfType<Type>()
            .Where(type => declared.Contains(DefinitionOf(type)) || !type.GetInterfaces().Any(IsContract))
            .SelectMany(type => type.GetConstructors())
            .SelectMany(constructor => constructor.GetParameters(), (_, parameter) => parameter.ParameterType)
            .Select(type => DefinitionOf(type) == typeof(IEnumerable<>) ? type.GenericTypeArguments[0] : type)
            .Any(type =>
                type == contract
                || (
                    (type.ContainsGenericParameters || contract.IsGenericTypeDefinition)
                    && DefinitionOf(type) == DefinitionOf(contract)
                )
            );
}
