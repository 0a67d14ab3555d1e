using System.Collections.Concurrent;
using System.Data.Common;
using System.Diagnostics.Metrics;
using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Trilha;

/// <summary>The relay, as producers see it.</summary>
internal interface IRelay
{
    /// <summary>Reports that the module's messages were committed on this connection.</summary>
    void Wake(ModuleDefinition module, DbConnection connection);

    /// <summary>Returns null unless the save may lease this lane.</summary>
    LaneReservation? Reserve(ModuleDefinition module, DbConnection connection, string destination, Guid messageId);

    void EndReservation(LaneReservation lane, string? report, string? message, bool mayBeLeased, bool isCommitted);

    bool HasWebhook(string destination);

    /// <summary>For tests: enqueues an occurrence at once.</summary>
    Task TriggerAsync(ScheduleDefinition schedule, DateTimeOffset at);
}

/// <summary>The modules of one service provider. Hosts in one process share nothing.</summary>
internal sealed class TrilhaHost
{
    private readonly ConcurrentDictionary<object, bool> reported = new();
    private readonly ConcurrentDictionary<(string Database, string Schema), LockPattern> lockPatterns = new();
    private readonly ConcurrentDictionary<Type, ModuleDefinition?> declarers = new();
    private readonly Lazy<Dictionary<string, Destination>> destinations;
    private readonly Lazy<Task<Dictionary<ModuleDefinition, DatabaseAddress>>> addresses;

    public TrilhaHost(
        IEnumerable<ModuleDefinition> modules,
        IServiceScopeFactory scopes,
        ILoggerFactory? loggers = null,
        MessageRecorder? recorder = null,
        IMeterFactory? meters = null,
        IHostEnvironment? environment = null,
        IEnumerable<GuardDefinition>? guards = null,
        TimeProvider? clock = null
    )
    {
        Modules = [.. modules];
        Scopes = scopes;
        Logger = loggers?.CreateLogger(Log.Category) ?? NullLogger.Instance;
        Recorder = recorder;
        Clock = clock ?? TimeProvider.System;
        if (recorder is { KeepsRelay: false })
            InMemoryOutbox = recorder;
        else if (recorder is null && environment?.IsDevelopment() == true)
            InMemoryOutbox = new InMemoryQueue();
        ExternalInboxes = [.. guards?.Select(guard => guard.Destination) ?? []];
        Metrics = meters is null ? null : new(meters.Create("Trilha", OutboxSchema.CurrentRelease));
        destinations = new(() => Destination.AllOf(Modules));
        HashSet<Type> handled = [.. Modules.SelectMany(module => module.Handlers, (_, handler) => handler.Message)];
        foreach (var module in Modules)
        {
            module.Routing = new(module, Modules, ExternalInboxes);
            module.Checks.HandledHere = handled;
        }
        SharedOutboxes = new(this);
        addresses = new(CheckModulesAsync);
    }

    /// <summary>ASP.NET Core starts the application during a build, to write its OpenAPI document. That must deliver nothing, nor stop the build that a missing migration needs.</summary>
    public static bool IsBuildTool => Assembly.GetEntryAssembly()?.GetName().Name == "GetDocument.Insider";

    public IReadOnlyList<ModuleDefinition> Modules { get; }
    public IEnumerable<ScheduleDefinition> Schedules => Modules.SelectMany(module => module.Schedules);
    public IServiceScopeFactory Scopes { get; }
    public ILogger Logger { get; }
    public MessageRecorder? Recorder { get; }
    public TimeProvider Clock { get; }
    public DeliveryMetrics? Metrics { get; }
    public SharedOutboxes SharedOutboxes { get; }
    public UsedDatabases UsedDatabases { get; } = new();
    public IRelay? Relay { get; set; }

    /// <summary>Takes the messages of contexts on the InMemory provider. Null refuses that provider.</summary>
    public IInMemoryOutbox? InMemoryOutbox { get; init; }

    /// <summary>The destinations that get messages through an endpoint or an inbox guard.</summary>
    public HashSet<string> ExternalInboxes { get; }

    /// <summary>The destinations that this process can deliver to.</summary>
    public IReadOnlyDictionary<string, Destination> Destinations => destinations.Value;

    /// <summary>Each module's database. The first call checks the modules' set-up.</summary>
    public Task<Dictionary<ModuleDefinition, DatabaseAddress>> AddressesAsync() => addresses.Value;

    public ModuleDefinition Module(string name) =>
        Modules.FirstOrDefault(module => module.Name == name)
        ?? throw new InvalidOperationException(
            $"There is no module \"{name}\". AddTrilha has added: {string.Join(", ", Modules.Select(module => module.Name))}."
        );

    /// <summary>The destination with handlers that a call of the application names, for messages that no relay of this process brings.</summary>
    public Destination Inbox(string name, string call) =>
        Destinations.GetValueOrDefault(name) is { Transport: null } destination
            ? destination.ForOtherSenders(Destinations)
            : throw new InvalidOperationException(
                $"{call} needs handlers in the module \"{Module(name).Name}\". Call Handle in its AddTrilha."
            );

    /// <summary>An endpoint is mapped after the routes were derived, so it cannot keep its handlers out of them, as a guard does.</summary>
    public void AddEndpoint(string destination)
    {
        foreach (var producer in Modules)
        {
            if (producer.Routing.FindDerivedAt(destination) is { } message)
            {
                throw new InvalidOperationException(
                    $"\"{destination}\" has an endpoint, and its handler would also get {message.Name} directly from the module \"{producer.Name}\". If it should, write {Routing.Line(message, destination)} there, in place of any call without `to:`. "
                        + $"Otherwise pass that name to Handle, and call AddTrilhaInboxGuard(\"{destination}\"), which keeps the route out of migrations."
                );
            }
        }
        ExternalInboxes.Add(destination);
    }

    /// <summary>Refuses an event that its own module would not store, although another declares it as a message.</summary>
    public void RequireUndeclared(Type raised, ModuleDefinition collector)
    {
        var other = declarers.GetOrAdd(
            raised,
            static (type, modules) => modules.FirstOrDefault(module => module.Messages.Keys.Any(type.IsAssignableTo)),
            Modules
        );
        if (other is null)
            return;
        var lines = other
            .Routing.Versioned.Where(each => raised.IsAssignableTo(each.Message.Type))
            .Select(each => Routing.Line(each.Message, each.Destination));
        throw new InvalidOperationException(
            $"The module \"{collector.Name}\" collected {raised.Name}, but only the module \"{other.Name}\" declares it as a message, so it would not be stored. "
                + $"Declare it in \"{collector.Name}\": t.{string.Join('.', lines)}. If that module should send nothing for it, call t.Map<{raised.Name}>(_ => null) there."
        );
    }

    public LockPattern LocksOf(ModuleDefinition module, DbConnection connection) =>
        lockPatterns.GetOrAdd((connection.ConnectionString, module.Schema), static (_, clock) => new(clock), Clock);

    /// <summary>True once for each subject, for warnings that would otherwise repeat.</summary>
    public bool IsFirstReport(object subject) => reported.TryAdd(subject, true);

    public async Task<T> ConnectAsync<T>(
        ModuleDefinition module,
        Func<Session, Task<T>> work,
        CancellationToken cancellationToken
    )
    {
        var scope = Scopes.CreateAsyncScope();
        await using var disposing = scope.ConfigureAwait(false);
        return await module.Database.ConnectAsync(scope.ServiceProvider, work, cancellationToken).ConfigureAwait(false);
    }

    private async Task<Dictionary<ModuleDefinition, DatabaseAddress>> CheckModulesAsync()
    {
        var scope = Scopes.CreateAsyncScope();
        await using var disposing = scope.ConfigureAwait(false);
        return Modules.ToDictionary(module => module, module => module.Database.Check(module, scope.ServiceProvider));
    }
}
