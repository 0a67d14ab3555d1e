using System.Data;
using System.Text.Json;

namespace Trilha;

internal sealed record MessageDefinition(Type Type, string Name, string Version)
{
    public string Major { get; } = MajorOf(Version);

    public static string MajorOf(string version) => version.IndexOf('.') is >= 0 and var dot ? version[..dot] : version;
}

internal sealed record Route(string Message, string Destination)
{
    public override string ToString() => $"{Message} to \"{Destination}\"";
}

/// <summary>What a database says of a route that the code declares.</summary>
internal enum RouteState
{
    Installed,

    /// <summary>It was installed once. Saves go on, because old replicas meet this in a deployment.</summary>
    Removed,

    /// <summary>It was never installed, so a save of its message is refused.</summary>
    Missing,
}

internal sealed record Collector(Type Entity, Func<object, IEnumerable<object>?> Events, Action<object> Clear);

internal sealed record Mapper(Type Event, Func<object, object?> Map);

internal sealed record Listener(Type Event, Func<object, AfterCommitContext, Task> Handle);

internal sealed record HandlerDefinition(
    Type Message,
    Type Handler,
    MessageDefinition? Named,
    string Destination,
    string? MovingFrom,
    Func<object, object, MessageContext, CancellationToken, Task> Invoke
)
{
    /// <summary>It also gets the stored messages since then.</summary>
    public DateTimeOffset? From { get; init; }

    /// <summary>It gets only what was saved while an older replica ran.</summary>
    public bool IsRetired { get; init; }

    /// <summary>The name of its former class.</summary>
    public string? RenamedFrom { get; init; }

    public IsolationLevel IsolationLevel { get; init; } = IsolationLevel.Unspecified;

    public HandlerLimits? Limits { get; init; }

    /// <summary>The destinations that its code names. An outbox may know of others.</summary>
    public IEnumerable<string> RunsAt => MovingFrom is null ? [Destination] : [MovingFrom, Destination];

    public bool Takes(MessageDefinition message) =>
        Named is null ? Message == message.Type : (Named.Name, Named.Major) == (message.Name, message.Major);
}

/// <summary>What a module's builder has declared. It does not change once the application runs.</summary>
internal sealed class ModuleDefinition(string module, Type contextType, IModuleDatabase database)
{
    private ProducerChecks? checks;

    public string Name { get; } = Names.Destination(module, nameof(module));

    /// <summary>The names that it has had before, oldest first.</summary>
    public List<string> FormerNames { get; } = [];

    /// <summary>Its name in the default schema, in aggregate types and delay keys, and as the origin of messages.</summary>
    public string StoredName => FormerNames is [var first, ..] ? first : Name;
    public Type ContextType => contextType;
    public IModuleDatabase Database => database;
    public string Schema
    {
        get => field ??= Names.Schema(DefaultSchema(StoredName));
        set;
    }
    public bool SharesSchema { get; set; }

    /// <summary>Whether the code names its schema, which otherwise follows from the module's name.</summary>
    public bool NamesSchema { get; set; }
    public JsonSerializerOptions Json { get; } = MessageJson.Defaults();
    public IsolationLevel IsolationLevel { get; set; } = IsolationLevel.Unspecified;
    public bool OrderedInbox { get; set; }
    public bool InstallsAudit { get; set; }
    public Func<object, string?>? Tenant { get; set; }
    public Func<object, string?>? Company { get; set; }

    public Dictionary<Type, MessageDefinition> Messages { get; } = [];
    public List<(MessageDefinition Message, string? To)> MessageCalls { get; } = [];
    public List<Collector> Collectors { get; } = [];
    public List<Mapper> Mappers { get; } = [];
    public List<Listener> Listeners { get; } = [];
    public List<HandlerDefinition> Handlers { get; } = [];
    public List<ScheduleDefinition> Schedules { get; } = [];
    public Dictionary<string, Type> Transports { get; } = [];
    public Dictionary<string, HandlerLimits?> TransportLimits { get; } = [];
    public List<Type> Middleware { get; } = [];
    public List<Action<MessageContext, Exception>> FailureHooks { get; } = [];

    /// <summary>Its host sets this. A module of UseTrilha has none, and sees only its own handlers.</summary>
    public Routing Routing
    {
        get => field ??= new(this, [this], new HashSet<string>());
        set;
    }

    public HashSet<Route> Routes => Routing.Routes;

    public ProducerChecks Checks => LazyInitializer.EnsureInitialized(ref checks, () => new(this));

    /// <summary>The types that are written or read with this module's JSON options.</summary>
    public IEnumerable<Type> MessageTypes =>
        Messages.Keys.Union(Handlers.Where(each => each.Named is not null).Select(each => each.Message));

    /// <summary>The destinations of its handlers. Each is a consumer in the module's inbox.</summary>
    public IEnumerable<string> Inboxes => Handlers.SelectMany(handler => handler.RunsAt).Distinct();

    /// <summary>The classes that a delivery resolves from its scope.</summary>
    public IEnumerable<Type> Components =>
        [.. Middleware, .. Handlers.Select(each => each.Handler), .. Transports.Values];

    public static string DefaultSchema(string module) => "outbox_" + module.Replace('-', '_');

    /// <summary>An entity's aggregate type, or a delay key, as the outbox stores it.</summary>
    public string Qualify(string name) => SharesSchema ? $"{StoredName}.{name}" : name;

    /// <summary>Whether the object is a message, or is mapped to messages.</summary>
    public bool IsDurable(object raised) =>
        Mappers.Exists(mapper => mapper.Event.IsInstanceOfType(raised)) || FindMessage(raised.GetType()) is not null;

    public bool IsListenedTo(object raised) => Listeners.Exists(listener => listener.Event.IsInstanceOfType(raised));

    public MessageDefinition? FindMessage(Type type)
    {
        if (Messages.TryGetValue(type, out var exact))
            return exact;
        var inherited = Messages.Values.FirstOrDefault(message => message.Type.IsAssignableFrom(type));
        if (inherited is null || Json.GetTypeInfo(inherited.Type).PolymorphismOptions is not null)
            return inherited;
        throw new InvalidOperationException(
            $"{type.Name} derives from the message {inherited.Type.Name}, and would lose its own properties. Declare it with Message<{type.Name}>(name)."
        );
    }

    public InvalidOperationException Undeclared(Type type) =>
        new(
            $"{type.Name} is not a message of the module \"{Name}\". Declare it with Message<{type.Name}>(name) in AddTrilha."
        );
}
