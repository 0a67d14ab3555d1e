using System.Data.Common;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Trilha;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Registers Trilha without Entity Framework Core, its inbox guards, and its test support.</summary>
public static class TrilhaServiceCollectionExtensions
{
    /// <summary>Adds a module that uses ADO.NET or Dapper. It enqueues through <see cref="TrilhaOutbox"/>, and its handlers write in <see cref="MessageContext.Transaction"/>.</summary>
    /// <param name="services">The application's services.</param>
    /// <param name="module">The module's name: lower-case letters, digits and hyphens. It is stored, so do not change it later.</param>
    /// <param name="createConnection">Creates a closed connection of Npgsql or Microsoft.Data.Sqlite, which Trilha opens and disposes.</param>
    /// <param name="configure">Declares the module's messages and handlers.</param>
    public static IServiceCollection AddTrilha(
        this IServiceCollection services,
        string module,
        Func<IServiceProvider, DbConnection> createConnection,
        Action<TrilhaBuilder<DbConnection>> configure
    )
    {
        ArgumentNullException.ThrowIfNull(createConnection);
        return services.AddModule(module, new AdoDatabase(createConnection), configure);
    }

    /// <summary>Adds an <see cref="IInboxGuard"/> for one consumer. It needs no relay. With several consumers, get each guard as a keyed service under its name.</summary>
    /// <param name="services">The application's services.</param>
    /// <param name="destination">The module whose handlers run, or a destination of <c>HandleAt</c>.</param>
    /// <param name="handlerTimeout">When a delivery is cancelled and rolled back. The default is 30 seconds. There is no limit while a debugger is attached.</param>
    /// <param name="sourceSchema">For an ordered inbox, the schema of the sending outbox, unless that is the default one of its module.</param>
    public static IServiceCollection AddTrilhaInboxGuard(
        this IServiceCollection services,
        string destination,
        TimeSpan? handlerTimeout = null,
        string? sourceSchema = null
    )
    {
        var limit = handlerTimeout ?? TimedDelivery.DefaultTimeout;
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(limit, TimeSpan.Zero, nameof(handlerTimeout));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(
            limit,
            TimeSpan.FromMilliseconds(int.MaxValue),
            nameof(handlerTimeout)
        );
        GuardDefinition guard = new(Names.Destination(destination, nameof(destination)), limit, sourceSchema);
        services.AddTrilhaHost().AddSingleton(guard);
        services.AddKeyedSingleton<IInboxGuard>(destination, (provider, _) =>
            new InboxGuard(provider.GetRequiredService<TrilhaHost>(), guard)
        );
        services.TryAddSingleton(provider =>
            provider.GetServices<GuardDefinition>().All(other => other.Destination == destination)
                ? provider.GetRequiredKeyedService<IInboxGuard>(destination)
                : throw new InvalidOperationException(
                    $"There is an IInboxGuard for each of several consumers. Name one, as in [FromKeyedServices(\"{destination}\")]."
                )
        );
        return services;
    }

    /// <summary>Adds <see cref="TrilhaTester"/>, and keeps the relay from starting. Call it only in tests.</summary>
    /// <param name="services">The application's services.</param>
    /// <param name="keepRelay">Lets the real relay deliver, as in production.</param>
    public static IServiceCollection AddTrilhaTesting(this IServiceCollection services, bool keepRelay = false)
    {
        services.AddTrilhaHost().Replace(ServiceDescriptor.Singleton(_ => new MessageRecorder(keepRelay)));
        services.TryAddSingleton(provider => new TrilhaTester(
            provider.GetRequiredService<TrilhaHost>(),
            provider.GetRequiredService<MessageRecorder>()
        ));
        return services;
    }

    internal static IServiceCollection AddTrilhaHost(this IServiceCollection services)
    {
        ArgumentNullException.ThrowIfNull(services);
        services.TryAddSingleton<TrilhaHost>();
        services.TryAddSingleton(new IgnoredSetup(services));
        services.TryAddSingleton(provider => new TrilhaOutbox(provider.GetRequiredService<TrilhaHost>()));
        services.TryAddScoped(provider => new TrilhaAudit(provider.GetRequiredService<TrilhaHost>(), provider));
        return services.AddHostedService<StartupCheck>().AddHostedService<InMemoryRelay>();
    }

    internal static IServiceCollection AddModule<TContext>(
        this IServiceCollection services,
        string name,
        IModuleDatabase database,
        Action<TrilhaBuilder<TContext>> configure
    )
        where TContext : class
    {
        ArgumentNullException.ThrowIfNull(configure);
        var module = services
            .AddTrilhaHost()
            .Select(service => service.ImplementationInstance)
            .OfType<ModuleDefinition>()
            .FirstOrDefault(other =>
                other.Name == name || (database is not AdoDatabase && other.ContextType == typeof(TContext))
            );
        if (module is null)
        {
            services.AddSingleton(module = new ModuleDefinition(name, typeof(TContext), database));
        }
        else if (module.Name != name || module.ContextType != typeof(TContext))
        {
            throw new InvalidOperationException(
                $"AddTrilha<{typeof(TContext).Name}>(\"{name}\") conflicts with AddTrilha<{module.ContextType.Name}>(\"{module.Name}\"). "
                    + "Give each context one module, with a name of its own."
            );
        }
        configure(new TrilhaBuilder<TContext>(module));
        foreach (var type in module.Components)
            services.TryAddScoped(type);
        return services;
    }
}
