using System.Collections.Concurrent;
using System.Text.Json;

namespace Trilha;

/// <summary>A handler with the stored name that it takes, and the options with which that message was written.</summary>
internal sealed record Subscription(MessageDefinition Message, HandlerDefinition Handler, JsonSerializerOptions Json);

/// <summary>A receiver in this process: handlers of one module that commit together, or one transport.</summary>
internal sealed record Destination(
    string Name,
    ModuleDefinition Module,
    Type? Transport,
    ILookup<string, Subscription> Subscriptions
)
{
    public ConflictQueue Conflicts { get; } = new();

    /// <summary>By message name.</summary>
    public ConcurrentDictionary<string, HandlerHabit> Habits { get; } = new();

    /// <summary>Whether it has only handlers that are moving here, and so needs no route yet.</summary>
    public bool MayLackRoute =>
        Transport is null
        && Subscriptions.SelectMany(each => each).All(each => each.Handler.MovingFrom is { } from && from != Name);

    public static Dictionary<string, Destination> AllOf(IReadOnlyList<ModuleDefinition> modules)
    {
        Dictionary<string, Destination> all = [];
        foreach (var module in modules)
        {
            var subscriptions = module.Handlers.SelectMany(handler => Subscribe(modules, module, handler)).ToList();
            foreach (var name in module.Inboxes)
                Add(
                    name,
                    module,
                    null,
                    CheckMoves(name, subscriptions.FindAll(each => each.Handler.RunsAt.Contains(name)))
                );
            foreach (var (name, transport) in module.Transports)
                Add(name, module, transport, []);
        }
        return all;

        void Add(string name, ModuleDefinition module, Type? transport, IEnumerable<Subscription> subscriptions)
        {
            var once = subscriptions.DistinctBy(each => (each.Message.Name, each.Message.Major, each.Handler.Handler));
            if (!all.TryAdd(name, new(name, module, transport, once.ToLookup(each => each.Message.Name))))
            {
                throw new InvalidOperationException(
                    $"The destination \"{name}\" is declared twice. Call Transport or HandleAt for it in one module only, with a name that no module with handlers has."
                );
            }
        }
    }

    public bool Takes(string message) => Transport is not null || Subscriptions.Contains(message);

    public bool Takes(MessageContext message) => Transport is not null || HandlersOf(message).Any();

    public IEnumerable<Subscription> HandlersOf(MessageContext message) =>
        Subscriptions[message.Name].Where(each => each.Message.Major == MessageDefinition.MajorOf(message.Version));

    /// <summary>Names the handler that was running, or else all that take the message.</summary>
    public string NameHandlersOf(MessageContext message, Type? running = null)
    {
        var types = (running ?? Transport) is { } one
            ? [one]
            : HandlersOf(message).Select(each => each.Handler.Handler);
        return string.Join(", ", types.Select(type => type.Name.Split('`')[0]));
    }

    // One inbox row stands for all of a destination's handlers of a message, so they can only arrive there together.
    private static List<Subscription> CheckMoves(string destination, List<Subscription> subscriptions)
    {
        foreach (
            var handlers in subscriptions.GroupBy(each => (each.Message.Name, each.Message.Major), each => each.Handler)
        )
        {
            if (
                handlers.Where(each => each.Destination == destination).DistinctBy(each => each.MovingFrom).ToList()
                is [var one, var other, ..]
            )
            {
                throw new InvalidOperationException(
                    $"{one.Handler.Name} and {other.Handler.Name} handle {handlers.Key.Name} at \"{destination}\", and differ in movingFrom. Give the moving one a destination of its own."
                );
            }
            if (
                handlers
                    .GroupBy(each => each.Handler, each => each.Destination)
                    .FirstOrDefault(names => names.Distinct().Count() > 1) is
                { } twice
            )
            {
                throw new InvalidOperationException(
                    $"{twice.Key.Name} is moving from \"{destination}\", and is also declared there, so it would run twice. Keep only its HandleAt with movingFrom."
                );
            }
        }
        return subscriptions;
    }

    private static List<Subscription> Subscribe(
        IReadOnlyList<ModuleDefinition> modules,
        ModuleDefinition consumer,
        HandlerDefinition handler
    )
    {
        if (handler.Named is { } named)
            return [new(named, handler, consumer.Json)];
        var destination = handler.MovingFrom ?? handler.Destination;
        List<Subscription> routed =
        [
            .. modules
                .Where(producer =>
                    producer.Messages.TryGetValue(handler.Message, out var message)
                    && producer.Routes.Contains(new(message.Name, destination))
                )
                .Select(producer => new Subscription(producer.Messages[handler.Message], handler, producer.Json)),
        ];
        return routed.Count > 0
            ? routed
            : throw new InvalidOperationException(
                $"{handler.Handler.Name} would never run, because no module sends {handler.Message.Name} to \"{destination}\". "
                    + $"Add Message<{handler.Message.Name}>(name, to: \"{destination}\") to its producer. If another process produces it, pass its name to Handle."
            );
    }
}
