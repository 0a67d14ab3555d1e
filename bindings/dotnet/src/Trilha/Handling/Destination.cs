using System.Collections.Concurrent;
using System.Text.Json;

namespace Trilha;

/// <summary>A handler with the stored name that it takes, and the options with which that message was written.</summary>
internal sealed record Subscription(MessageDefinition Message, HandlerDefinition Handler, JsonSerializerOptions Json)
{
    /// <summary>The handler's move in an outbox, whose relay says where each message runs.</summary>
    public string? Move { get; init; }

    /// <summary>The module that the handler leaves in that move.</summary>
    public ModuleDefinition? FormerInbox { get; init; }

    /// <summary>The handler's new destination, if no relay decides and it runs wherever a message arrives first.</summary>
    public string? YieldsTo { get; init; }
}

/// <summary>A receiver in this process: handlers of one module that commit together, or one transport.</summary>
internal sealed record Destination(
    string Name,
    ModuleDefinition Module,
    Type? Transport,
    ILookup<string, Subscription> Subscriptions
)
{
    /// <summary>Its name in the module's inbox.</summary>
    public string Consumer { get; init; } = Name;

    public bool IsOrdered { get; init; } = Module.OrderedInbox;

    public ConflictQueue Conflicts { get; } = new(TimeProvider.System);

    /// <summary>Whether the handlers of a message name have enqueued. It is unknown until they have run.</summary>
    public ConcurrentDictionary<string, bool> Enqueues { get; } = new();

    /// <summary>Whether a handler's inbox row may be sent with COMMIT. It is unknown until the handler has run.</summary>
    public ConcurrentDictionary<(Type Handler, string Message), bool> AllowsLateRow { get; } = new();

    public IEnumerable<Subscription> AllSubscriptions => Subscriptions.SelectMany(each => each);

    public static ILookup<string, Subscription> ByMessage(IEnumerable<Subscription> subscriptions) =>
        subscriptions
            .DistinctBy(each => (each.Message.Name, each.Message.Major, each.Handler.Handler))
            .ToLookup(each => each.Message.Name);

    public static Dictionary<string, Destination> AllOf(IReadOnlyList<ModuleDefinition> modules)
    {
        Dictionary<string, Destination> all = [];
        var subscriptions = modules.ToDictionary(
            module => module,
            module => module.Handlers.SelectMany(handler => Subscribe(modules, module, handler)).ToList()
        );
        foreach (var module in modules)
        {
            foreach (var name in module.Handlers.Select(handler => handler.Destination).Distinct())
                Add(name, module, null, At(name, subscriptions[module]));
            foreach (var (name, transport) in module.Transports)
                Add(name, module, transport, []);
        }
        // A former destination that another module still has stays that module's.
        foreach (var module in modules)
        foreach (var moving in module.Handlers)
        {
            if (moving.MovingFrom is not { } name)
                continue;
            if (!all.TryGetValue(name, out var former))
                Add(name, module, null, At(name, subscriptions[module]));
            else if (former.Transport is not null)
                throw new InvalidOperationException(
                    $"{moving.Handler.Name} cannot move from \"{name}\", which is a transport and has no inbox. Remove movingFrom."
                );
        }
        return all;

        void Add(string name, ModuleDefinition module, Type? transport, IEnumerable<Subscription> here)
        {
            HandlerLevels.RequireAgreement(here, module);
            if (!all.TryAdd(name, new(name, module, transport, ByMessage(here))))
            {
                throw new InvalidOperationException(
                    $"The destination \"{name}\" is declared twice. Call Transport or HandleAt for it in one module only, with a name that no module with handlers has."
                );
            }
        }
    }

    /// <summary>Only a relay knows where a moving handler gets a message. For other senders, inbox rows keep it from running twice.</summary>
    public Destination ForOtherSenders(IReadOnlyDictionary<string, Destination> all)
    {
        foreach (var moving in AllSubscriptions.Where(each => each.Handler.MovingFrom is not null))
        {
            var (handler, name) = (moving.Handler, moving.Message.Name);
            if (all[handler.MovingFrom!].Module != Module)
            {
                throw new InvalidOperationException(
                    $"{handler.Handler.Name} moves from the module \"{all[handler.MovingFrom!].Module.Name}\", which needs a relay. Let its sender finish \"{handler.MovingFrom}\" and change the destination, and remove movingFrom."
                );
            }
            // One inbox row stands for all of a destination's handlers of a message, so they can only arrive there together.
            if (
                all[handler.Destination]
                    .Subscriptions[name]
                    .FirstOrDefault(each =>
                        each.Message.Major == moving.Message.Major
                        && each.Handler.Destination == handler.Destination
                        && each.Handler.MovingFrom != handler.MovingFrom
                    ) is
                { } other
            )
            {
                throw new InvalidOperationException(
                    $"{handler.Handler.Name} and {other.Handler.Handler.Name} handle {name} at \"{handler.Destination}\", and differ in movingFrom, which needs a relay. Give the moving one a destination of its own."
                );
            }
        }
        if (AllSubscriptions.FirstOrDefault(IsRetiring) is { } retiring)
        {
            throw new InvalidOperationException(
                $"{retiring.Handler.Handler.Name} is retired beside other handlers of {retiring.Message.Name}, and only a relay knows which messages it still gets. Delete it."
            );
        }
        if (Module.FormerNames.Count == 0 || (Name != Module.Name && !Module.FormerNames.Contains(Name)))
            return this;
        return this with
        {
            Consumer = Module.StoredName,
            Subscriptions = ByMessage(
                AllSubscriptions.Select(each => each.YieldsTo == Module.Name ? each with { YieldsTo = null } : each)
            ),
        };
    }

    /// <summary>Whether it is retired, while other handlers here keep the message's route.</summary>
    public bool IsRetiring(Subscription one) =>
        one.Handler.IsRetired && Subscriptions[one.Message.Name].Any(each => !each.Handler.IsRetired);

    public bool Takes(string message) => Transport is not null || Subscriptions.Contains(message);

    /// <summary>An outbox does not know versions, so it also owes a handler those that it does not take.</summary>
    public bool Takes(MessageContext message) =>
        Transport is not null || HandlersOf(message).Any() || message.Elsewhere.Contains(Name);

    public IEnumerable<Subscription> HandlersOf(MessageContext message) =>
        Subscriptions[message.Name].Where(each => each.Message.Major == message.Major);

    /// <summary>Names the handler that was running, or else all that take the message.</summary>
    public string NameHandlersOf(MessageContext message, Type? running = null)
    {
        var types = (running ?? Transport) is { } one
            ? [one]
            : HandlersOf(message).Select(each => each.Handler.Handler);
        return string.Join(", ", types.Select(type => type.Name.Split('`')[0]));
    }

    private static IEnumerable<Subscription> At(string destination, List<Subscription> ofModule)
    {
        var here = ofModule.FindAll(each => each.Handler.RunsAt.Contains(destination));
        if (
            here.GroupBy(
                    each => (each.Message.Name, each.Message.Major, each.Handler.Handler),
                    each => each.Handler.Destination
                )
                .FirstOrDefault(names => names.Distinct().Count() > 1) is
            { } twice
        )
        {
            throw new InvalidOperationException(
                $"{twice.Key.Handler.Name} is moving from \"{destination}\", and is also declared there, so it would run twice. Keep only its call with movingFrom."
            );
        }
        var own = here.Select(each => each.Handler).Where(each => each.Destination == destination).ToList();
        if (own.Find(each => each.From is not null) is { } late && own.Find(each => each.From is null) is { } other)
        {
            throw new InvalidOperationException(
                $"{late.Handler.Name} starts from the past, and shares \"{destination}\" with {other.Handler.Name}, which does not. "
                    + "Give it a destination of its own with HandleAt. If it has already caught up, remove from."
            );
        }
        return here.Select(each =>
            each.Handler.Destination == destination ? each : each with { YieldsTo = each.Handler.Destination }
        );
    }

    private static List<Subscription> Subscribe(
        IReadOnlyList<ModuleDefinition> modules,
        ModuleDefinition consumer,
        HandlerDefinition handler
    )
    {
        if (handler.Named is { } named)
            return [new(named, handler, consumer.Json)];
        var declared = modules
            .Where(producer => producer.Messages.ContainsKey(handler.Message))
            .Select(producer => (Producer: producer, Message: producer.Messages[handler.Message]))
            .ToList();
        var (type, destination) = (handler.Message.Name, handler.Destination);
        if (
            handler.IsRetired
            && declared.Exists(each =>
                each.Producer.Routes.Contains(new(each.Message.Name, destination))
                && !consumer.Handlers.Exists(other =>
                    !other.IsRetired
                    && other.Destination == destination
                    && (other.Named ?? each.Producer.Messages.GetValueOrDefault(other.Message))?.Name
                        == each.Message.Name
                )
            )
        )
        {
            throw new InvalidOperationException(
                $"{handler.Handler.Name} is retired, but {type} is still sent to \"{destination}\". Remove that Message call, and add a migration."
            );
        }
        List<Subscription> routed =
        [
            .. declared
                .Where(each =>
                    handler.IsRetired
                    || handler.RunsAt.Any(name => each.Producer.Routes.Contains(new(each.Message.Name, name)))
                )
                .Select(each => new Subscription(each.Message, handler, each.Producer.Json)),
        ];
        return routed.Count > 0
            ? routed
            : throw new InvalidOperationException(
                $"{handler.Handler.Name} would never run, because no module sends {type} to \"{destination}\". "
                    + $"Add Message<{type}>(name, to: \"{destination}\") to its producer. If the message comes from another process or through an inbox guard, pass its name to Handle."
            );
    }
}
