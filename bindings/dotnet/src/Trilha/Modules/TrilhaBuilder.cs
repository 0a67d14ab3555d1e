using System.Data;
using System.Runtime.CompilerServices;
using System.Text.Json;

namespace Trilha;

/// <summary>Declares what one module produces and handles. A module has one outbox and one inbox, in its own database.</summary>
/// <typeparam name="TContext">The module's <c>DbContext</c>, or <c>DbConnection</c> without Entity Framework Core.</typeparam>
public sealed class TrilhaBuilder<TContext>
    where TContext : class
{
    private readonly ModuleDefinition module;

    internal TrilhaBuilder(ModuleDefinition module) => this.module = module;

    /// <summary>Takes the events of tracked entities in every save, and clears them when it succeeds.</summary>
    /// <typeparam name="TEntity">An entity, or a base class or interface of entities.</typeparam>
    /// <param name="events">Returns the entity's events in the order raised, without removing them.</param>
    /// <param name="clear">Removes them.</param>
    public TrilhaBuilder<TContext> CollectFrom<TEntity>(
        Func<TEntity, IEnumerable<object>?> events,
        Action<TEntity> clear
    )
        where TEntity : class
    {
        ArgumentNullException.ThrowIfNull(events);
        ArgumentNullException.ThrowIfNull(clear);
        module.Collectors.Add(
            new(typeof(TEntity), entity => events((TEntity)entity), entity => clear((TEntity)entity))
        );
        return this;
    }

    /// <summary>Makes a type a durable message. It goes to each handler that the same services have for it, or else to this module. A new route needs a migration.</summary>
    /// <param name="name">The stored name, such as <c>purchasing.order.approved</c>.</param>
    /// <param name="to">A further destination: a transport, a webhook, or that of a handler that other services or a design-time factory cannot see. Repeat the call for each.</param>
    /// <param name="version">A semantic version. A handler takes only messages of its own major version.</param>
    public TrilhaBuilder<TContext> Message<TMessage>(string name, string? to = null, string version = "1.0.0")
        where TMessage : notnull
    {
        MessageDefinition message = new(typeof(TMessage), Names.Message(name), Names.Version(version));
        if (
            module.Messages.Values.FirstOrDefault(other =>
                other != message && (other.Type == message.Type || (other.Name == name && other.Major == message.Major))
            ) is
            { } taken
        )
        {
            throw new ArgumentException(
                $"Message<{typeof(TMessage).Name}>(\"{name}\") conflicts with Message<{taken.Type.Name}>(\"{taken.Name}\"), version {taken.Version}. "
                    + "Give each type one name and version, and each name and major version one type.",
                nameof(name)
            );
        }
        module.Messages[message.Type] = message;
        module.MessageCalls.Add((message, to is null ? null : Names.Destination(to, nameof(to))));
        return this;
    }

    /// <summary>Enqueues one message at each time of a cron expression, however many replicas run. The processes with <c>AddTrilhaRelay</c> do so.</summary>
    /// <remarks>Each occurrence is an aggregate of its own, and has its scheduled time as <see cref="MessageContext.OccurredAt"/>.</remarks>
    /// <typeparam name="TMessage">A type that this module declares with <see cref="Message"/>.</typeparam>
    /// <param name="name">The stored name: lower-case letters, digits and hyphens.</param>
    /// <param name="cron">The minute, hour, day, month and weekday, such as <c>30 2 * * *</c>. The second may come first.</param>
    /// <param name="timeZone">An IANA name, such as <c>Europe/Lisbon</c> or <c>UTC</c>.</param>
    /// <param name="message">Returns the message of the occurrence at that time, which is in UTC. Several replicas may call it, so let it depend on nothing else.</param>
    /// <param name="tenantId">The messages' tenant. A module with <see cref="TenantFrom"/> must name it.</param>
    public TrilhaBuilder<TContext> Schedule<TMessage>(
        string name,
        string cron,
        string timeZone,
        Func<DateTimeOffset, TMessage> message,
        string? tenantId = null
    )
        where TMessage : notnull
    {
        ArgumentNullException.ThrowIfNull(message);
        CronTimes times = new(Names.Schedule(name), cron, timeZone);
        module.Schedules.Add(new(module, name, times, typeof(TMessage), at => message(at), tenantId));
        return this;
    }

    /// <summary>Turns an event into messages. It runs after the rows are written, so entities have their generated keys, and may run again in a retry.</summary>
    /// <remarks>It adds messages: an event that is itself a <c>Message</c> is sent too, so a result of the event's own class is refused. It cannot lazy-load rows that the save has deleted.</remarks>
    /// <param name="map">Returns a declared message, a sequence of them, or null. It must not change entities.</param>
    public TrilhaBuilder<TContext> Map<TEvent>(Func<TEvent, object?> map)
        where TEvent : notnull
    {
        ArgumentNullException.ThrowIfNull(map);
        module.Mappers.Add(new(typeof(TEvent), raised => map((TEvent)raised)));
        return this;
    }

    /// <summary>Passes collected events to a delegate after their transaction has committed. A crash or a failure loses them, so use a message for what must happen.</summary>
    /// <typeparam name="TEvent">An event, or a base class or interface of events.</typeparam>
    public TrilhaBuilder<TContext> AfterCommit<TEvent>(Func<TEvent, AfterCommitContext, Task> handler)
        where TEvent : notnull
    {
        ArgumentNullException.ThrowIfNull(handler);
        module.Listeners.Add(new(typeof(TEvent), (raised, context) => handler((TEvent)raised, context)));
        return this;
    }

    /// <summary>Handles a message in this module's transaction and inbox. Several handlers of one message run in order, and commit together; <see cref="HandleAt"/> separates them.</summary>
    /// <param name="name">The stored name; needed only if no module of this process declares the type.</param>
    /// <param name="version">With a name, the version whose major number this handler takes.</param>
    /// <param name="movingFrom">The destination at which the handler ran until now, which may be another module's in the same database. It gets each message once and in order, also beside older replicas and after a rollback.</param>
    /// <param name="from">Also gives a new handler the stored messages since this time, or all with <see cref="DateTimeOffset.MinValue"/>. It needs a new destination, and happens once.</param>
    /// <param name="retired">The handler gets only the messages that were saved while an older replica ran. Delete it when none of them waits.</param>
    /// <param name="renamedFrom">The former class, as a refused start prints it. Only a class that shares its destination, and is moving or retiring, may need it.</param>
    /// <param name="isolationLevel">By default the module's, or else REPEATABLE READ. On PostgreSQL, a handler that takes a lock or the connection must have one. Handlers that commit together need the same.</param>
    /// <param name="limits">Its own retries, time limit, concurrency and rate.</param>
    public TrilhaBuilder<TContext> Handle<TMessage, THandler>(
        string? name = null,
        string version = "1.0.0",
        string? movingFrom = null,
        DateTimeOffset? from = null,
        bool retired = false,
        string? renamedFrom = null,
        IsolationLevel isolationLevel = IsolationLevel.Unspecified,
        HandlerLimits? limits = null
    )
        where TMessage : notnull
        where THandler : class, IMessageHandler<TMessage> =>
        HandleAt<TMessage, THandler>(
            module.Name,
            name,
            version,
            movingFrom,
            from,
            retired,
            renamedFrom,
            isolationLevel,
            limits
        );

    /// <summary>Handles a message at a destination of its own, which commits, fails and retries apart from the module's other handlers. Its route needs a migration of the producer.</summary>
    /// <param name="destination">A name that no other module uses. It is stored, so a change needs <paramref name="movingFrom"/>.</param>
    /// <param name="name">The stored name; needed only if no module of this process declares the type.</param>
    /// <param name="version">With a name, the version whose major number this handler takes.</param>
    /// <param name="movingFrom">The destination at which the handler ran until now, which may be another module's in the same database. It gets each message once and in order, also beside older replicas and after a rollback.</param>
    /// <param name="from">Also gives a new handler the stored messages since this time, or all with <see cref="DateTimeOffset.MinValue"/>. It needs a new destination, and happens once.</param>
    /// <param name="retired">The handler gets only the messages that were saved while an older replica ran. Delete it when none of them waits.</param>
    /// <param name="renamedFrom">The former class, as a refused start prints it. Only a class that shares its destination, and is moving or retiring, may need it.</param>
    /// <param name="isolationLevel">By default the module's, or else REPEATABLE READ. On PostgreSQL, a handler that takes a lock or the connection must have one. Handlers that commit together need the same.</param>
    /// <param name="limits">Its own retries, time limit, concurrency and rate.</param>
    public TrilhaBuilder<TContext> HandleAt<TMessage, THandler>(
        string destination,
        string? name = null,
        string version = "1.0.0",
        string? movingFrom = null,
        DateTimeOffset? from = null,
        bool retired = false,
        string? renamedFrom = null,
        IsolationLevel isolationLevel = IsolationLevel.Unspecified,
        HandlerLimits? limits = null
    )
        where TMessage : notnull
        where THandler : class, IMessageHandler<TMessage>
    {
        Names.Destination(destination, nameof(destination));
        if (movingFrom is not null && Names.Destination(movingFrom, nameof(movingFrom)) == destination)
            throw new ArgumentException(
                "movingFrom names the handler's previous destination, such as its module.",
                nameof(movingFrom)
            );
        MessageDefinition? named = name is null
            ? null
            : new(typeof(TMessage), Names.Message(name), Names.Version(version));
        module.Handlers.Add(
            new(
                typeof(TMessage),
                typeof(THandler),
                named,
                destination,
                movingFrom ?? (destination == module.Name ? module.FormerNames.LastOrDefault() : null),
                (handler, message, context, token) => ((THandler)handler).HandleAsync((TMessage)message, context, token)
            )
            {
                From = from,
                IsRetired = retired,
                RenamedFrom = renamedFrom,
                IsolationLevel = isolationLevel,
                Limits = limits,
            }
        );
        return this;
    }

    /// <summary>Says that this module had another name, from which its handlers move. Keep the call: the module's outbox and its messages stay under the first name.</summary>
    /// <param name="name">The former name. After several renames, call it for each, oldest first.</param>
    public TrilhaBuilder<TContext> RenamedFrom(string name)
    {
        if (Names.Destination(name, nameof(name)) == module.Name)
            throw new ArgumentException("RenamedFrom takes the module's previous name.", nameof(name));
        var earlier = module.FormerNames.LastOrDefault();
        module.FormerNames.Add(name);
        for (var i = 0; i < module.Handlers.Count; i++)
        {
            if (module.Handlers[i].Destination == module.Name && module.Handlers[i].MovingFrom == earlier)
                module.Handlers[i] = module.Handlers[i] with { MovingFrom = name };
        }
        return this;
    }

    /// <summary>Sends a destination's messages through a transport, without a transaction or an inbox.</summary>
    /// <param name="destination">The name that messages are routed to.</param>
    /// <param name="limits">Its own retries, time limit, concurrency and rate.</param>
    public TrilhaBuilder<TContext> Transport<TTransport>(string destination, HandlerLimits? limits = null)
        where TTransport : class, IOutboxTransport
    {
        module.Transports[Names.Destination(destination, nameof(destination))] = typeof(TTransport);
        module.TransportLimits[destination] = limits;
        return this;
    }

    /// <summary>Wraps this module's handlers and transports. Middleware runs in the order added, before the context is created.</summary>
    public TrilhaBuilder<TContext> Use<TMiddleware>()
        where TMiddleware : class, IMessageMiddleware
    {
        module.Middleware.Add(typeof(TMiddleware));
        return this;
    }

    /// <summary>Passes the exception of each failed attempt to a hook, such as an error tracker. Unlike the log's copy, it may quote the payload.</summary>
    public TrilhaBuilder<TContext> OnFailure(Action<MessageContext, Exception> hook)
    {
        ArgumentNullException.ThrowIfNull(hook);
        if (hook.Method.IsDefined(typeof(AsyncStateMachineAttribute), false))
        {
            throw new ArgumentException(
                "OnFailure cannot await its hook. For asynchronous work, catch the exception in middleware.",
                nameof(hook)
            );
        }
        module.FailureHooks.Add(hook);
        return this;
    }

    /// <summary>Names the tenant of new messages. If it returns nothing outside a handler, the enqueue is refused. Without this call the tenant is <c>default</c>.</summary>
    public TrilhaBuilder<TContext> TenantFrom(Func<TContext, string?> tenant)
    {
        ArgumentNullException.ThrowIfNull(tenant);
        module.Tenant = context => context is TContext own ? tenant(own) : null;
        return this;
    }

    /// <summary>Names the company of new messages, which is a subdivision of their tenant. If it returns nothing, a handler's messages inherit their company, and others have none.</summary>
    /// <remarks>It does not apply to a message whose <see cref="EnqueueOptions.TenantId"/> names another tenant than <see cref="TenantFrom"/>.</remarks>
    public TrilhaBuilder<TContext> CompanyFrom(Func<TContext, string?> company)
    {
        ArgumentNullException.ThrowIfNull(company);
        module.Company = context => context is TContext own ? company(own) : null;
        return this;
    }

    /// <summary>Makes this module's migrations install the audit trail, which all modules of its database share. The console and erasures need it too.</summary>
    public TrilhaBuilder<TContext> WithAudit()
    {
        module.InstallsAudit = true;
        return this;
    }

    /// <summary>Sets the outbox's schema, which is a table prefix on SQLite. The default is <c>outbox_</c> and the module's name.</summary>
    public TrilhaBuilder<TContext> UseSchema(string schema)
    {
        (module.Schema, module.NamesSchema, module.SharesSchema) = (Names.Schema(schema), true, false);
        return this;
    }

    /// <summary>Uses one outbox together with the other modules that name this schema, which costs the database less than one for each.</summary>
    /// <remarks>The module's name then leads its entities' aggregate types and its delay keys, as in <c>purchasing.orders</c>, so that no other module has the same.</remarks>
    public TrilhaBuilder<TContext> UseSharedSchema(string schema)
    {
        (module.Schema, module.NamesSchema, module.SharesSchema) = (Names.Schema(schema), true, true);
        return this;
    }

    /// <summary>Changes how this module's messages are written and read. The defaults are those of ASP.NET Core, with public fields.</summary>
    /// <remarks>
    /// Public properties arrive, also get-only ones and those with a private or protected setter. Mark a member that handlers do not need with
    /// <c>[JsonIgnore]</c>. Every message is read back, and refused if a value would not arrive. What a converter of yours keeps is not checked.
    /// </remarks>
    public TrilhaBuilder<TContext> UseJson(Action<JsonSerializerOptions> configure)
    {
        ArgumentNullException.ThrowIfNull(configure);
        MessageJson.Configure(module.Json, configure);
        return this;
    }

    /// <summary>Names the isolation level of <c>ExecuteInTransactionAsync</c>, and of every handler that names none of its own.</summary>
    /// <remarks>Without this call, handlers run at REPEATABLE READ, and <c>ExecuteInTransactionAsync</c> at the driver's default.</remarks>
    public TrilhaBuilder<TContext> UseIsolationLevel(IsolationLevel level)
    {
        module.IsolationLevel = level;
        return this;
    }

    /// <summary>Makes the inbox also refuse a message whose predecessor it lacks, as after a restore of only this module's database. Choose it before the first message.</summary>
    public TrilhaBuilder<TContext> UseOrderedInbox()
    {
        module.OrderedInbox = true;
        return this;
    }
}
