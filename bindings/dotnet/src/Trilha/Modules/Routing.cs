namespace Trilha;

/// <summary>Derives one module's routes from its <c>to:</c> arguments, and from the handlers of the same services.</summary>
/// <remarks>It uses only registrations, because <c>dotnet ef</c> stops an application before that maps its endpoints, and must find the same routes.</remarks>
internal sealed class Routing
{
    private readonly ModuleDefinition producer;

    // The routes that no `to:` names.
    private readonly HashSet<(MessageDefinition Message, string Destination)> derived = [];

    /// <param name="producer">The module that declares the messages.</param>
    /// <param name="modules">All modules of its services.</param>
    /// <param name="guarded">The destinations that have an inbox guard.</param>
    public Routing(ModuleDefinition producer, IReadOnlyList<ModuleDefinition> modules, IReadOnlySet<string> guarded)
    {
        this.producer = producer;
        var handlers = modules.SelectMany(module => module.Handlers).ToList();
        var inboxes = handlers.SelectMany(handler => handler.RunsAt).ToHashSet();
        var ofOthers = modules
            .Where(module => module != producer)
            .SelectMany(module => module.Messages.Values)
            .ToList();
        // If several modules declare a handler's message, only `to:` can say whose messages it gets.
        var inService = handlers.FindAll(handler => !handler.IsRetired && !handler.RunsAt.Any(guarded.Contains));
        var subscribers = inService.FindAll(handler => !ofOthers.Exists(handler.Takes));
        foreach (var calls in producer.MessageCalls.GroupBy(call => call.Message, call => call.To))
        {
            var (message, named) = (calls.Key, calls.OfType<string>().ToList());
            // A message that leaves these services may return through an endpoint, whose handlers give its stored name.
            var mayReturn = !named.TrueForAll(inboxes.Contains);
            Versioned.UnionWith(named.Select(to => (message, to)));
            derived.UnionWith(
                subscribers
                    .Where(handler => handler.Takes(message) && !(mayReturn && handler.Named is not null))
                    .Select(handler => (message, handler.Destination))
                    .Except(Versioned)
            );
        }
        // A route takes every version of a name, so an old version without a handler adds none.
        foreach (var (message, _) in producer.MessageCalls.Where(call => call.To is null))
        {
            if (!derived.Any(each => each.Message.Name == message.Name && each.Destination != producer.Name))
                derived.Add((message, producer.Name));
        }
        Versioned.UnionWith(derived);
        Unclear = (
            from call in producer.MessageCalls
            where call.To is null
            from module in modules
            where module != producer
            from handler in module.Handlers.Intersect(inService).Except(subscribers)
            where
                handler.Takes(call.Message)
                && !module.Messages.Values.Any(handler.Takes)
                && !handler.RunsAt.Any(name => Versioned.Contains((call.Message, name)))
            select $"Several modules declare {call.Message.Type.Name}, so it is unclear whether {handler.Handler.Name} gets that of \"{producer.Name}\". "
                + $"If it does, change that module's call to {Line(call.Message, handler.Destination)}. Otherwise give the call `to: \"{producer.Name}\"`."
        ).FirstOrDefault();
        Routes = [.. Versioned.Select(each => new Route(each.Message.Name, each.Destination))];
    }

    /// <summary>Why the start must fail: a second module that declares a message would take a subscriber from the first.</summary>
    public string? Unclear { get; }

    public HashSet<Route> Routes { get; }
    public HashSet<(MessageDefinition Message, string Destination)> Versioned { get; } = [];

    /// <summary>The call that names a route.</summary>
    public static string Line(MessageDefinition message, string destination) =>
        $"Message<{message.Type.Name}>(\"{message.Name}\", to: \"{destination}\""
        + (message.Version == "1.0.0" ? ")" : $", version: \"{message.Version}\")");

    /// <summary>A message that goes to this destination only because of a handler there.</summary>
    public MessageDefinition? FindDerivedAt(string destination) =>
        destination == producer.Name ? null : derived.FirstOrDefault(each => each.Destination == destination).Message;

    /// <summary>Sentences to append to the error of a missing route. They are empty if a <c>to:</c> names it.</summary>
    public string AdviceFor(Route route)
    {
        var (message, to) = derived.FirstOrDefault(each => new Route(each.Message.Name, each.Destination) == route);
        return message is null ? ""
            : to == producer.Name
                ? $" If its handlers are in other services, name their destination: {Line(message, "DESTINATION")}."
            : $" If the migration lacks this route, the design-time context cannot see its handler. Then write {Line(message, to)} in the module \"{producer.Name}\", in place of its call without `to:`.";
    }
}
