using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Trilha;

/// <summary>Stops the application's start on a mistake in the set-up, and logs what each module guarantees.</summary>
internal sealed class StartupCheck(TrilhaHost host, IgnoredSetup ignored, IServiceProvider services) : IHostedService
{
    public async Task StartAsync(CancellationToken cancellationToken)
    {
        if (TrilhaHost.IsBuildTool)
            return;
        var addresses = await host.AddressesAsync().ConfigureAwait(false);
        var destinations = host.Destinations;
        foreach (var guard in services.GetServices<GuardDefinition>())
            host.Inbox(guard.Destination, "AddTrilhaInboxGuard");
        await ignored.CheckAsync(host).ConfigureAwait(false);
        host.SharedOutboxes.CheckRoutes(addresses);
        ScheduleDefinition.Check(host.Schedules);
        var relay = services.GetService<IRelay>();
        // A relay makes this check itself. A connection could create a SQLite file.
        if (relay is null && host.Recorder is null)
            await new LayoutCheck(host, sources: null)
                .RunAsync(
                    [.. host.Modules.Where(module => addresses[module].Dialect == Dialect.Postgres)],
                    cancellationToken
                )
                .ConfigureAwait(false);
        var delivers =
            host.Recorder is not null || relay is not null || addresses.Values.All(address => address.IsInMemory);
        if (!delivers && destinations.Keys.Except(host.ExternalInboxes).Any())
            host.Logger.NoRelay();
        if (relay is not null)
            RequireRoutesOfNamedHandlers();
        foreach (var module in host.Modules)
        {
            if (module.Routing.Unclear is { } unclear)
                throw new InvalidOperationException(unclear);
            // An older version may be declared only for its backlog, so its enqueue is refused instead.
            foreach (var versions in module.Messages.Values.GroupBy(message => message.Name))
                module.Checks.RequireOwnRoutes(versions.MaxBy(each => (each.Major.Length, each.Major))!);
            var messages = module.Routes.Select(route => $"{route.Message} to {route.Destination}");
            var events = module.Listeners.Select(listener => listener.Event.Name);
            var handlers = module.Handlers.Select(each =>
                $"{each.Message.Name} by {each.Handler.Name}"
                + (each.Destination == module.Name ? "" : $" at {each.Destination}")
            );
            host.Logger.ModuleStarted(module.Name, module.Schema, messages, events, handlers);
            if (!delivers && !host.ExternalInboxes.Overlaps(module.Inboxes))
                continue;
            foreach (
                var route in module.Routes.Where(route =>
                    delivers
                    && relay?.HasWebhook(route.Destination) != true
                    && destinations.GetValueOrDefault(route.Destination)?.Takes(route.Message) != true
                )
            )
            {
                host.Logger.NoHandler(route.Message, route.Destination);
            }
            foreach (var component in module.Components)
                await CheckDependenciesAsync(component).ConfigureAwait(false);
        }
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    // Routing leaves out a handler that an endpoint may serve, and only now are the endpoints known.
    private void RequireRoutesOfNamedHandlers()
    {
        var unserved =
            from handler in host.Modules.SelectMany(module => module.Handlers)
            where handler is { Named: not null, IsRetired: false } && !host.ExternalInboxes.Overlaps(handler.RunsAt)
            from producer in host.Modules
            from message in producer.Messages.Values.Where(handler.Takes)
            where !host.Modules.Any(module => handler.RunsAt.Any(to => module.Routes.Contains(new(message.Name, to))))
            select $"{handler.Handler.Name} would never run, because no module sends {message.Name} to \"{handler.Destination}\", which has no endpoint either. "
                + $"If another process has that endpoint, or maps it later, call AddTrilhaInboxGuard(\"{handler.Destination}\"). Otherwise add {Routing.Line(message, handler.Destination)} to the module \"{producer.Name}\".";
        if (unserved.FirstOrDefault() is { } refusal)
            throw new InvalidOperationException(refusal);
    }

    // Creating every handler would run constructors that need a tenant, so only a suspect is created.
    private async Task CheckDependenciesAsync(Type component)
    {
        if (
            services.GetService<IServiceProviderIsService>() is not { } known
            || component.GetConstructors() is not [var constructor]
        )
            return;
        var missing = constructor
            .GetParameters()
            .FirstOrDefault(parameter =>
                !parameter.HasDefaultValue
                && !parameter.IsDefined(typeof(FromKeyedServicesAttribute), false)
                && !known.IsService(parameter.ParameterType)
            );
        if (missing is null)
            return;
        var scope = host.Scopes.CreateAsyncScope();
        await using var disposing = scope.ConfigureAwait(false);
        try
        {
            scope.ServiceProvider.GetRequiredService(component);
        }
        catch (InvalidOperationException error)
            when (error.Message.Contains(missing.ParameterType.Name, StringComparison.Ordinal))
        {
            throw new InvalidOperationException(
                $"{component.Name} needs {missing.ParameterType.Name}, which is not registered. Add it with AddScoped or AddSingleton.",
                error
            );
        }
        catch (Exception)
        {
            // The application's own factory creates it, and may need a delivery's tenant.
        }
    }
}
