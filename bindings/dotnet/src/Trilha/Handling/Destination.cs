using System.Text.Json;

namespace Trilha;

/// <summary>A handler with the stored name that it takes, and the options with which that message was written.</summary>
internal sealed record Subscription(MessageDefinition Message, HandlerDefinition Handler, JsonSerializerOptions Json);

/// <summary>A receiver in this process: a module's handlers, or one transport.</summary>
internal sealed record Destination(
    string Name,
    ModuleDefinition Module,
    Type? Transport,
    ILookup<string, Subscription> Subscriptions
)
{
    public ConflictQueue Conflicts { get; } = new();

    public static Dictionary<string, Destination> AllOf(IReadOnlyList<ModuleDefinition> modules)
    {
        Dictionary<string, Destination> all = [];
        foreach (var module in modules)
        {
            if (module.Handlers.Count > 0)
                Add(
                    module.Name,
                    module,
                    null,
                    module.Handlers.SelectMany(handler => Subscribe(modules, module, handler))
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
                    $"The destination \"{name}\" is declared twice. Call Transport for it in one module only, with a name that no module with handlers has."
                );
            }
        }
    }

    public bool Takes(string message) => Transport is not null || Subscriptions.Contains(message);

    public bool Takes(MessageContext message) => Transport is not null || HandlersOf(message).Any();

    public IEnumerable<Subscription> HandlersOf(MessageContext message) =>
        Subscriptions[message.Name].Where(each => each.Message.Major == MessageDefinition.MajorOf(message.Version));

    private static List<Subscription> Subscribe(
        IReadOnlyList<ModuleDefinition> modules,
        ModuleDefinition consumer,
        HandlerDefinition handler
    )
    {
        if (handler.Named is { } named)
            return [new(named, handler, consumer.Json)];
        List<Subscription> routed =
        [
            .. modules
                .Where(producer =>
                    producer.Messages.TryGetValue(handler.Message, out var message)
                    && producer.Routes.Contains(new(message.Name, consumer.Name))
                )
                .Select(producer => new Subscription(producer.Messages[handler.Message], handler, producer.Json)),
        ];
        return routed.Count > 0
            ? routed
            : throw new InvalidOperationException(
                $"{handler.Handler.Name} would never run, because no module sends {handler.Message.Name} to \"{consumer.Name}\". "
                    + $"Add Message<{handler.Message.Name}>(name, to: \"{consumer.Name}\") to its producer. If another process produces it, pass its name to Handle."
            );
    }
}
