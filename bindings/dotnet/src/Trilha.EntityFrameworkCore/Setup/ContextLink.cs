using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Trilha;

/// <summary>Connects one context to its module and host. It resolves EF Core's services late, because many of them depend on it.</summary>
internal sealed class ContextLink(ICurrentDbContext current, IDbContextOptions options, ServiceFacts facts)
    : IResettableService,
        IUsedContext,
        IDisposable
{
    public const string Postgres = "Npgsql.EntityFrameworkCore.PostgreSQL";
    public const string Sqlite = "Microsoft.EntityFrameworkCore.Sqlite";
    public const string InMemory = "Microsoft.EntityFrameworkCore.InMemory";
    private static readonly ConditionalWeakTable<IServiceScopeFactory, TrilhaHost> HostsWithoutAddTrilha = [];
    private static readonly ConditionalWeakTable<IDbContextOptions, TrilhaHost> HostsWithoutServices = [];
    private static readonly ServiceProvider NoServices = new ServiceCollection().BuildServiceProvider();

    private Delivery? usedIn;

    // The pool's lease in which code took the connection. In lease 0, a constructor may have kept it for all later ones.
    private int? connectionTakenIn;

    public DbContext Context => current.Context;

    public IDbContextOptions Options => options;

    object IUsedContext.Instance => Context;

    /// <summary>Set while this context is in the transaction of handlers that have a snapshot.</summary>
    public HandlerSnapshot? Snapshot => UsedOutbox?.Record?.Snapshot;

    /// <summary>Whether the application may hold the connection, and so may use it at any time.</summary>
    public bool SharesConnection =>
        connectionTakenIn == 0
        || connectionTakenIn == Context.ContextId.Lease
        || RelationalOptionsExtension.Extract(options).Connection is not null;

    /// <summary>The latest query that began under a <see cref="TenantCheck"/>, and its first entity.</summary>
    public (QueryContext? Query, IEntityType? Root) LastQuery { get; set; }

    /// <summary>Whether the application has begun a save since the context was created or taken from its pool.</summary>
    public bool HasSaved { get; set; }

    /// <summary>Set while EF Core itself takes the transaction, for a command.</summary>
    public bool IsCreatingCommand { get; set; }

    /// <summary>Set once its handler has returned without awaiting it.</summary>
    public bool IsStopped { get; private set; }

    public string? Provider => facts.Provider;

    /// <summary>Null for a context that only shares an internal service provider with one that has Trilha.</summary>
    public ModuleDefinition? Module { get; } = options.FindExtension<TrilhaOptionsExtension>()?.Module;

    public TrilhaHost Host => FindProducer(Module!).Host;

    /// <summary>The outbox if it has been used since the context was created or taken from its pool.</summary>
    public ContextOutbox? UsedOutbox { get; private set; }

    public ContextOutbox? Outbox => UsedOutbox ??= Module is null ? null : Open(Pending!);

    /// <summary>The pending messages, if the context has tracked an entity or used its outbox since then.</summary>
    public PendingMessages? UsedPending { get; private set; }

    public PendingMessages? Pending => UsedPending ??= Module is null ? null : new(Context, FindProducer(Module));

    public static ContextLink Of(DbContext context)
    {
        ArgumentNullException.ThrowIfNull(context);
        return context.GetInfrastructure().GetService<ContextLink>() is { Module: not null } link
            ? link
            : throw NoModule(context);
    }

    public static ContextOutbox OutboxOf(DbContext context) => Of(context).NoteUse().Outbox!;

    /// <summary>Returns null for the context of a unit test that knows nothing of Trilha: one on InMemory, without services or a module.</summary>
    public static ContextOutbox? OutboxUnlessUnitTest(DbContext context)
    {
        ArgumentNullException.ThrowIfNull(context);
        if (context.GetInfrastructure().GetService<ContextLink>() is { Module: not null } link)
            return link.NoteUse().Outbox;
        var own = context.GetService<IDbContextOptions>();
        var core = own.FindExtension<CoreOptionsExtension>();
        if (
            context.Database.ProviderName != InMemory
            || core?.ApplicationServiceProvider is not null
            || Delivery.Current is not null
        )
            throw NoModule(context);
        var host = HostsWithoutServices.GetValue(own, _ => HostWithoutServices(core?.LoggerFactory));
        if (host.IsFirstReport(InMemory))
            host.Logger.InMemoryWithoutModule(context.GetType().Name);
        return null;
    }

    public static Dialect DialectOf(string? provider) =>
        provider switch
        {
            Postgres => Dialect.Postgres,
            Sqlite => Dialect.Sqlite,
            _ => throw Unsupported(provider),
        };

    public static NotSupportedException Unsupported(string? provider) =>
        new(
            provider == InMemory
                ? $"{InMemory} cannot store an outbox. In tests, call AddTrilhaTesting(), without keepRelay. "
                    + "An application can use it only in the environment Development, with AddTrilha and the options of AddDbContext."
                : $"Trilha does not support {provider}. Call UseNpgsql or UseSqlite."
        );

    /// <summary>Each of Trilha's decorators calls this.</summary>
    public ContextLink Decorating<TService>()
    {
        facts.Decorated.GetOrAdd(typeof(TService), true);
        return this;
    }

    public void RequireDecorated<TService>()
        where TService : class
    {
        if (facts.Decorated.ContainsKey(typeof(TService)))
            return;
        var service = Context.GetService<TService>();
        if (service is OutboxTransactionFactory || facts.Decorated.ContainsKey(typeof(TService)))
            return;
        throw new InvalidOperationException(
            $"{service.GetType().FullName} has replaced EF Core's {typeof(TService).Name}, which Trilha needs. Remove that ReplaceService call from this context."
        );
    }

    /// <summary>Makes the running delivery, if any, check this context before it commits.</summary>
    public ContextLink NoteUse()
    {
        if (Delivery.Current is { } delivery && usedIn != delivery)
            (usedIn = delivery).UsedContexts.Enqueue(this);
        return this;
    }

    public void NoteConnectionTaken()
    {
        if (connectionTakenIn != 0)
            connectionTakenIn = Context.ContextId.Lease;
    }

    public bool HasUnsavedChangesOf(Delivery delivery) =>
        usedIn == delivery && !MayKeepChanges && Context.ChangeTracker.HasChanges();

    public bool StopIfBusyIn(TransactionRecord transaction)
    {
        if (UsedOutbox?.Record != transaction)
            return false;
        try
        {
            Context.GetService<IConcurrencyDetector>().EnterCriticalSection().Dispose();
            return false;
        }
        catch (InvalidOperationException error) when (error is not ObjectDisposedException)
        {
            return IsStopped = true;
        }
    }

    // Its save may have failed, and a write that commits by itself is the application's to give up.
    private bool MayKeepChanges => HasSaved && UsedOutbox?.AllowsSeparateTransaction == true;

    public void ResetState()
    {
        // The context of a delivery's own scope ends after the transaction, so only a handler's other contexts count.
        UsedPending?.Close(Delivery.Current is { IsHandling: true } running && !MayKeepChanges ? running : null);
        usedIn = null;
        LastQuery = default;
        HasSaved = IsStopped = IsCreatingCommand = false;
        UsedPending = null;
        UsedOutbox = null;
    }

    public Task ResetStateAsync(CancellationToken cancellationToken = default)
    {
        ResetState();
        return Task.CompletedTask;
    }

    public void Dispose() => ResetState();

    private static InvalidOperationException NoModule(DbContext context) =>
        new(
            $"The options of this {context.GetType().Name} have no Trilha. Call AddTrilha<{context.GetType().Name}>, and let the constructor pass DbContextOptions to its base. "
                + "If you build the options yourself, call UseTrilha on them."
        );

    // A unit test that builds its own options cannot call AddTrilhaTesting().
    private static TrilhaHost HostWithoutServices(ILoggerFactory? loggers) =>
        new([], NoServices.GetRequiredService<IServiceScopeFactory>(), loggers)
        {
            InMemoryOutbox = new InMemoryQueue(),
        };

    private static void WarnOfInMemory(TrilhaHost host, ModuleDefinition module)
    {
        if (host.Recorder is not null || !host.IsFirstReport((InMemory, module.Name)))
            return;
        if (host.Modules.Count == 0)
            host.Logger.InMemoryWithoutServices(module.Name);
        else
            host.Logger.NothingDurable(module.Name);
    }

    private Producer FindProducer(ModuleDefinition module)
    {
        var core = options.FindExtension<CoreOptionsExtension>();
        if (core?.ApplicationServiceProvider is not { } application)
            return new(HostsWithoutServices.GetValue(options, _ => HostWithoutServices(core?.LoggerFactory)), module);
        var host = application.GetService<TrilhaHost>()
            ?? HostsWithoutAddTrilha.GetValue(application.GetRequiredService<IServiceScopeFactory>(), scopes =>
                new([], scopes, application.GetService<ILoggerFactory>())
            );
        return new(host, host.Modules.FirstOrDefault(registered => registered.Name == module.Name) ?? module);
    }

    private ContextOutbox Open(PendingMessages pending)
    {
        var (host, module) = pending.Producer;
        var dialect = Provider == InMemory && host.InMemoryOutbox is not null ? null : DialectOf(Provider);
        if (dialect is null)
            WarnOfInMemory(host, module);
        RequireDecorated<IDatabase>();
        if (dialect is not null)
        {
            RequireDecorated<IDbContextTransactionManager>();
            RequireDecorated<IRelationalTransactionFactory>();
        }
        MessageJson.Check(module, type =>
            Context.Model.FindEntityType(type) is { } entity && !entity.IsOwned() && entity.FindPrimaryKey() is not null
        );
        return new(Context, pending, dialect);
    }
}
