using System.Collections.Concurrent;
using System.Data;
using System.Data.Common;
using System.Diagnostics;
using System.Runtime.ExceptionServices;
using Microsoft.Extensions.DependencyInjection;

namespace Trilha;

/// <summary>Takes one message through a new scope, the middleware, the inbox and the handlers. Attempts are the relay's decision; only a lost race is repeated here.</summary>
internal sealed class Delivery(
    TrilhaHost host,
    Destination destination,
    MessageContext context,
    CancellationToken cancellationToken
)
{
    private const int LoggedDigitsMax = 8;

    private static readonly ActivitySource Activities = new("Trilha", OutboxSchema.CurrentRelease);
    private static readonly TimeSpan AbortDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan BusyPollInterval = TimeSpan.FromMilliseconds(20);
    private static readonly AsyncLocal<Delivery?> Ambient = new();

    // The inbox's rows beside the message's own.
    private readonly List<(ModuleDefinition Inbox, string Consumer, string Outcome)> claims = [];
    private TransactionRecord? transaction;
    private TenantCheck? tenantCheck;
    private Exception? failure;
    private HandlerSnapshot? snapshot;
    private LockPattern? locks;
    private IsolationLevel? namedLevel;
    private bool ended;
    private Type? runningHandler;
    private (Exception Error, int Version)? staleRow;

    /// <summary>The delivery that the caller runs in. A task or timer that outlives its handler has none.</summary>
    public static Delivery? Current => Ambient.Value is { ended: false } running ? running : null;

    public TrilhaHost Host => host;

    public MessageContext Context => context;

    /// <summary>Cancels the save and the commit. A handler that ends after its time limit still commits, until the relay has given up on it.</summary>
    public CancellationToken Abandoned { get; init; }

    /// <summary>Its place among the handlers that run at once, if a relay limits them.</summary>
    public IHandlerSlot? Slot { get; init; }

    /// <summary>The messages that wait behind it, if a relay delivers them.</summary>
    public InboxLookahead? Lookahead { get; init; }

    /// <summary>The DbContexts that were created or queried during the delivery.</summary>
    public ConcurrentQueue<IUsedContext> UsedContexts { get; } = [];

    /// <summary>SQLite takes any of these levels for SERIALIZABLE.</summary>
    public IsolationLevel Level =>
        NamedLevel == IsolationLevel.Unspecified ? IsolationLevel.RepeatableRead : NamedLevel;

    /// <summary>Set while the handlers run or save, on PostgreSQL and above READ COMMITTED.</summary>
    public HandlerSnapshot? Snapshot => transaction?.Snapshot;

    /// <summary>Whether the handlers are running. Middleware and the final save are not part of that.</summary>
    public bool IsHandling { get; private set; }

    /// <summary>All tries of an attempt share it.</summary>
    private HandlerSnapshot.Duplicates DuplicateKeys
    {
        get => field ??= new();
        init;
    }

    private IsolationLevel NamedLevel =>
        namedLevel ??= HandlerLevels.NamedBy(destination.HandlersOf(context), destination.Module);

    private InboxEntry Inbox => field ??= new(destination, context, Lookahead);

    private ModuleDefinition Module => destination.Module;

    private bool IsOrdered =>
        destination.IsOrdered && !context.IsRecorded && host.Recorder is not { KeepsRelay: false };

    /// <summary>Refuses a handler's write outside its transaction, which a retry would repeat.</summary>
    public static void RequireOwnTransaction(DbTransaction? used)
    {
        if (Current is not { transaction: { IsActive: true } own } delivery || own.Transaction == used)
            return;
        InvalidOperationException refusal = new(
            $"The handler of {delivery.Context.Name} writes outside its transaction, so a retry would repeat the write. Use the {delivery.Module.ContextType.Name} of the handler's own scope, "
                + "or MessageContext.Transaction. If the write is meant to commit by itself, call AllowSeparateTransaction() on its context."
        );
        delivery.Fail(refusal);
        throw refusal;
    }

    /// <summary>Makes this try fail with that error, even if the application catches it. It has no effect after the commit.</summary>
    public void Fail(Exception error)
    {
        failure ??= error;
        transaction?.Doom();
    }

    /// <summary>The handler takes the transaction, for SQL that Trilha does not see.</summary>
    public void NoteOwnSql()
    {
        Snapshot?.HandingOut("MessageContext.Transaction");
        Inbox.ForbidLateRow();
        if (OwnContext() is { } own)
            TenantCheck.Current?.Use(Module, own);
    }

    public InvalidOperationException LeftUnsaved(object other)
    {
        var name = Module.ContextType.Name;
        return new(
            $"The handler left unsaved changes in a {other.GetType().Name}, but Trilha saves only the {name} of its scope. Inject that one instead of a factory, "
                + $"call Handle in the module whose data it changes, and register an interface of the context as `services => services.GetRequiredService<{name}>()`. "
                + "To discard the changes, call ChangeTracker.Clear()."
        );
    }

    /// <summary>Records a conflict of a save.</summary>
    /// <param name="error">The save's exception.</param>
    /// <param name="version">A hash of the row and the values that the save expected.</param>
    public void NoteConflict(Exception error, int version)
    {
        if (failure is null)
            staleRow = (error, version);
    }

    /// <summary>Returns when the effect is committed. A failure is logged and passed to the hooks, unless <paramref name="isWithdrawn"/> says that it costs no attempt.</summary>
    public async Task RunAsync(Func<bool> isWithdrawn)
    {
        using var activity = StartActivity();
        using var logScope = host.Logger.BeginScope(
            new Dictionary<string, object> { ["MessageId"] = context.MessageId, ["TenantId"] = context.Tenant }
        );
        var producer = host.Modules.FirstOrDefault(module => module.StoredName == context.Origin) ?? Module;
        context.Json = producer.Json;
        context.DeclaredType = producer
            .Messages.Values.FirstOrDefault(message => message.Name == context.Name && message.Major == context.Major)
            ?.Type;
        var startedAt = Stopwatch.GetTimestamp();
        var tries = 0;
        // Each try has its own instance, so that no context or task of an earlier one counts as part of it.
        await destination
            .Conflicts.RunAsync(
                mayRepeat =>
                    new Delivery(host, destination, context, cancellationToken)
                    {
                        Abandoned = Abandoned,
                        DuplicateKeys = DuplicateKeys,
                        Lookahead = tries++ == 0 ? Lookahead : null,
                    }.TryAsync(mayRepeat, OnFailure),
                Slot,
                cancellationToken
            )
            .ConfigureAwait(false);
        host.Metrics?.Record(context, startedAt, null);
        host.Logger.Delivered(context.Name, destination.Name, context.Attempt, context.MessageId);

        void OnFailure(Exception error, Type? handler)
        {
            // The relay reports a failover, and delivers the message again.
            if (isWithdrawn() || error is TrilhaException { Code: "SERVER_CHANGED" })
                return;
            activity?.SetStatus(ActivityStatusCode.Error).SetTag("error.type", error.GetType().FullName);
            host.Metrics?.Record(context, startedAt, error);
            Report(error, handler);
        }
    }

    /// <summary>Runs it as under the relay, where a handler sees nothing of its caller's tenant or request.</summary>
    public Task RunDetachedAsync()
    {
        using (ExecutionContext.SuppressFlow())
            return Task.Run(() => RunAsync(() => false), cancellationToken);
    }

    /// <summary>Returns false if it lost a race and may be repeated. It reports a failure while the scope is still usable.</summary>
    private async Task<bool> TryAsync(Predicate<Conflict> mayRepeat, Action<Exception, Type?> onFailure)
    {
        Ambient.Value = this;
        var work = destination.Transport is null ? TenantWork.Handler : TenantWork.Transport;
        tenantCheck = new(host, work, context.Name, context.Tenant, context.CompanyId) { OnRefusal = Fail };
        tenantCheck.Begin();
        var scope = host.Scopes.CreateAsyncScope();
        await using var disposing = scope.ConfigureAwait(false);
        context.Scope = scope.ServiceProvider;
        try
        {
            await RunFromAsync(0).ConfigureAwait(false);
            return true;
        }
        catch (Exception) when (HandlerLevels.IsRefusal(failure))
        {
            onFailure(failure!, runningHandler);
            ThrowIfFailed(); // whatever middleware has made of it
            throw;
        }
        catch (Exception error)
        {
            if (
                await Inbox.NeedsRepeatAsync(error, cancellationToken).ConfigureAwait(false)
                && mayRepeat(new(IsProven: true, null))
            )
            {
                host.Logger.RepeatedWithInbox(destination.Name, context.Name, context.MessageId);
                return false;
            }
            var conflict = FindConflict(error);
            if (conflict is not null && mayRepeat(conflict.Value))
            {
                host.Logger.ConflictRepeated(destination.Name, context.Name, context.MessageId);
                return false;
            }
            var advised = conflict is { IsProven: true } && snapshot is not null ? LostEveryRace(error) : null;
            onFailure(advised ?? error, runningHandler);
            if (advised is not null)
                throw advised;
            throw;
        }
        finally
        {
            ended = true;
            tenantCheck.End();
        }
    }

    private Conflict? FindConflict(Exception error)
    {
        // A transport's effect is not rolled back, so it is not repeated.
        if (destination.Transport is not null || cancellationToken.IsCancellationRequested)
            return null;
        if (snapshot?.MayLackRow == true)
            return new(IsProven: true, null);
        return DatabaseErrors.FindConflict(error) is { } cause
            ? new(DatabaseErrors.IsProvenRace(cause), staleRow?.Error == cause ? staleRow?.Version : null)
            : null;
    }

    private DBConcurrencyException LostEveryRace(Exception last) =>
        new(
            $"{destination.NameHandlersOf(context)} lost a race in every repeat, because other transactions keep changing its rows. "
                + "Run it at READ COMMITTED with `isolationLevel: IsolationLevel.ReadCommitted`, and lock each row that it reads and then updates.",
            last
        );

    private Activity? StartActivity()
    {
        Activity.Current = null;
        var name = $"process {context.Name}";
        var activity = context is { IsDelayed: true, TraceParent: { } enqueuer }
            ? StartLinkedTrace(name, enqueuer)
            : Activities.StartActivity(name, ActivityKind.Consumer, context.TraceParent)
                // Without a listener the trace must still reach the logs and the next message.
                ?? (context.TraceParent is null ? null : new Activity(name).SetParentId(context.TraceParent).Start());
        return activity
            ?.SetTag("messaging.system", "trilha")
            .SetTag("messaging.operation.type", "process")
            .SetTag("messaging.operation.name", "process")
            .SetTag("messaging.destination.name", destination.Name)
            .SetTag("messaging.message.id", context.MessageId.ToString());
    }

    // As a child, a reminder would join a trace that ended long ago, and a recurring message would make one that never ends.
    private Activity StartLinkedTrace(string name, string enqueuer)
    {
        ActivityLink[] links = ActivityContext.TryParse(enqueuer, null, isRemote: true, out var linked)
            ? [new(linked)]
            : [];
        var activity = Activities.StartActivity(name, ActivityKind.Consumer, default(ActivityContext), links: links)
            ?? new Activity(name).SetIdFormat(ActivityIdFormat.W3C).Start();
        context.TraceParent = activity.Id; // for a transport's CloudEvent
        return activity;
    }

    private Task RunFromAsync(int index) =>
        index < Module.Middleware.Count ? RunMiddlewareAsync(index)
        : destination.Transport is { } transport ? SendAsync(transport)
        : HandleAsync();

    private async Task RunMiddlewareAsync(int index)
    {
        var type = Module.Middleware[index];
        Task? rest = null;
        await ((IMessageMiddleware)context.Services.GetRequiredService(type))
            .InvokeAsync(context, Next, cancellationToken)
            .ConfigureAwait(false);
        await (
            rest
            ?? throw new InvalidOperationException(
                $"{type.Name} did not call next(). To refuse a message, throw MessageRejectedException."
            )
        ).ConfigureAwait(false);

        Task Next() =>
            rest is null
                ? rest = RunFromAsync(index + 1)
                : throw new InvalidOperationException(
                    $"{type.Name} called next() twice. The relay retries, with a new scope."
                );
    }

    private async Task SendAsync(Type type)
    {
        TenantCheck.Current?.BeginHandlers(Module, null);
        var transport = (IOutboxTransport)context.Services.GetRequiredService(type);
        await AsyncVoidContext
            .RunAsync(() => transport.SendAsync(context, cancellationToken), cancellationToken)
            .ConfigureAwait(false);
        ThrowIfFailed();
    }

    private async Task HandleAsync()
    {
        string? outcome = null;
        // The second try replaces a pooled connection that the server has closed, at no cost in attempts.
        for (var tries = 1; outcome is null; tries++)
        {
            try
            {
                await Module.Database.InTransactionAsync(context.Services, WorkAsync, Abandoned).ConfigureAwait(false);
            }
            catch (Exception error) when (Inbox.MayLackRow)
            {
                throw InboxEntry.EndedWithoutRow(error);
            }
            catch (Exception error) when (failure is not null && error != failure)
            {
                // Whatever followed, such as the handler's rejection of the message, rests on an error that it should not have caught.
                ThrowIfFailed();
            }
            catch (Exception error)
                when (outcome is null && (DatabaseErrors.IsUnavailable(error) || Inbox.MayAcceptAgain))
            {
                if (tries == 2)
                    throw new DestinationUnavailableException(
                        $"The inbox of \"{Module.Name}\" cannot be reached.",
                        error
                    );
            }
            finally
            {
                context.OpenTransaction = null;
            }
        }
        if (outcome == "new")
            Inbox.NoteCommit();
        // A conflict is committed first, so that operators can see it.
        if (outcome == "conflict")
            throw new MessageRejectedException(
                $"The inbox has this message with other content. Run {ToolCommand.Of($"inbox conflicts --schema {Module.Schema}")}."
            )
            {
                Code = "INBOX_CONFLICT",
            };
        if (outcome == "held")
            throw new TrilhaException(
                "INBOX_HELD",
                "The inbox lacks an earlier message of this aggregate. Send that one again.",
                isTransient: true
            );

        async Task WorkAsync(TransactionRecord? record)
        {
            outcome = record is null ? "new" : await AcceptAsync(record).ConfigureAwait(false);
            if (record is not null && context.Elsewhere.Length > 0 && outcome is ("new" or "duplicate"))
                await RecordDebtsAsync(record, outcome == "new").ConfigureAwait(false);
            if (outcome == "new")
                await RunHandlersAsync(record).ConfigureAwait(false);
        }
    }

    private Task<string> AcceptAsync(TransactionRecord record)
    {
        if (record.Dialect != Dialect.Postgres)
            return AcceptAsync(record, Module, destination.Consumer, IsOrdered);
        claims.Clear();
        if (NamedLevel == IsolationLevel.Unspecified)
            locks = host.LocksOf(Module, record.Transaction.Connection!);
        return Inbox.AcceptAsync(new(host, Module), record, IsOrdered, locks, cancellationToken);
    }

    private async Task<string> AcceptAsync(
        TransactionRecord record,
        ModuleDefinition inbox,
        string consumer,
        bool ordered = false
    )
    {
        var session = record.Session(async: true, cancellationToken);
        record.Involve(new(host, Module), enqueues: false);
        var (outcome, state) = await session
            .Dialect.AcceptAsync(session, inbox, consumer, context, ordered)
            .ConfigureAwait(false);
        record.Wrote(state, null, []);
        claims.Add((inbox, consumer, outcome));
        return outcome;
    }

    private async Task<bool> BeginAgainAsync(bool async)
    {
        var session = transaction!.Session(async, CancellationToken.None);
        var isSame = await Inbox.BeginAgainAsync(session).ConfigureAwait(false);
        foreach (var (inbox, consumer, outcome) in claims)
            isSame =
                isSame
                && (
                    await session
                        .Dialect.AcceptAsync(session, inbox, consumer, context, ordered: false)
                        .ConfigureAwait(false)
                ).Outcome == outcome;
        return isSame;
    }

    /// <summary>
    /// A message that release 0.8.0 has recorded as owed to an absent class also goes to a destination of that class's own. The commit that leaves the class out says so in a row.
    /// A duplicate without that row was committed with the class, and so gets the inbox row of that destination.
    /// </summary>
    private async Task RecordDebtsAsync(TransactionRecord record, bool isNew)
    {
        // A guest's row does not stand for the handlers of the destination's own module.
        if (destination.Consumer != destination.Name)
            return;
        foreach (
            var own in context.Elsewhere.Where(each =>
                each != destination.Name && !each.Contains('>', StringComparison.Ordinal)
            )
        )
        {
            var isFirst = await AcceptAsync(record, Module, $"{own}:owed").ConfigureAwait(false) == "new";
            if (isFirst && !isNew)
                await AcceptAsync(record, Module, own).ConfigureAwait(false);
        }
    }

    /// <summary>A handler that yields to another destination runs only if this delivery also gets the inbox row there.</summary>
    private async Task<List<Subscription>> ClaimHandlersAsync(TransactionRecord? record)
    {
        var due = destination.HandlersOf(context).ToList();
        due.RemoveAll(each =>
            each.Handler.IsRetired
            && (
                record is null || context.IsRecorded
                    ? destination.IsRetiring(each)
                    : context.Elsewhere.Contains($"{each.Handler.Handler}>")
            )
        );
        if (due.TrueForAll(each => each.YieldsTo is null && each.Move is null))
            return due;
        due.RemoveAll(each => context.Elsewhere.Contains(each.Move));
        foreach (var other in due.Select(each => each.YieldsTo).OfType<string>().Distinct().ToList())
        {
            // A message from memory has the routes of today's code.
            var runsThere =
                record is null || context.IsRecorded
                    ? host.Modules.Any(module => module.Routes.Contains(new(context.Name, other)))
                    : await AcceptAsync(record, Module, other).ConfigureAwait(false) != "new";
            if (runsThere)
                due.RemoveAll(each => each.YieldsTo == other);
        }
        foreach (var former in due.Select(each => each.FormerInbox).OfType<ModuleDefinition>().Distinct().ToList())
        {
            if (!await ClaimFormerInboxAsync(record!, former).ConfigureAwait(false))
                due.RemoveAll(each => each.FormerInbox == former);
        }
        return due;
    }

    /// <summary>Writes the rows that a build would write in which the handler is still in that module, as this destination's owner or as a guest.</summary>
    private async Task<bool> ClaimFormerInboxAsync(TransactionRecord record, ModuleDefinition former)
    {
        var isNew = true;
        foreach (var consumer in (string[])[destination.Name, $"{destination.Name}/{former.Name}"])
        {
            if (former.Schema != Module.Schema || consumer != destination.Consumer)
                isNew &= await AcceptAsync(record, former, consumer).ConfigureAwait(false) == "new";
        }
        return isNew;
    }

    private async Task RunHandlersAsync(TransactionRecord? record)
    {
        var due = await ClaimHandlersAsync(record).ConfigureAwait(false);
        transaction = record;
        context.OpenTransaction = record?.Transaction;
        var definitions = due.ConvertAll(each => each.Handler);
        if (locks is not null && due.Count > 0 && FindRefusal(record!, definitions) is { } refusal)
        {
            Fail(refusal);
            throw refusal;
        }
        if (record is { HasSnapshot: true })
        {
            record.Snapshot = snapshot = new(this, definitions, locks, DuplicateKeys)
            {
                FollowsInboxRow = !Inbox.IsLate,
                BeginAgain = !Inbox.IsLate && record.IsPrivate ? BeginAgainAsync : null,
            };
        }
        // Middleware may block its thread until the handlers have ended.
        var ownThread = Module.Middleware.Count == 0 ? HandlerThreads.Same : HandlerThreads.Other;
        var handlers = Task
            .Factory.StartNew(
                () => InvokeHandlersAsync(due),
                CancellationToken.None,
                TaskCreationOptions.HideScheduler | TaskCreationOptions.DenyChildAttach,
                record?.Dialect == Dialect.Sqlite ? ownThread : TaskScheduler.Default
            )
            .Unwrap();
        await handlers.WaitAsync(Abandoned).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await handlers
            .WaitAsync(AbortDelay, CancellationToken.None)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        try
        {
            if (!handlers.IsCompleted && record is not null)
            {
                host.Logger.HandlerHangs(destination.Name, context.Name, context.MessageId);
                await record.AbortAsync(handlers).ConfigureAwait(false);
            }
        }
        finally
        {
            // The scope stays until then, because a pool would give its context to another user.
            await handlers.ConfigureAwait(false);
        }
        ThrowIfFailed();
    }

    // For handlers without a level, on PostgreSQL.
    private static TrilhaException? FindRefusal(TransactionRecord record, List<HandlerDefinition> handlers)
    {
        if (!record.HasSnapshot)
            return HandlerLevels.NeedsReadCommitted(
                handlers,
                "gets a transaction without a snapshot from an interceptor",
                "let the interceptor begin it at eventData.IsolationLevel"
            );
        return record.SharesConnection
            ? HandlerLevels.Refusal(
                handlers,
                "may run SQL that Trilha cannot see, because the application has created its context's connection or has called GetDbConnection() before it"
            )
            : null;
    }

    private async Task InvokeHandlersAsync(List<Subscription> due)
    {
        var own = OwnContext();
        TenantCheck.Current?.BeginHandlers(Module, own);
        IsHandling = true;
        try
        {
            foreach (var (message, handler, json) in due)
            {
                runningHandler = handler.Handler;
                var instance = context.Services.GetRequiredService(handler.Handler);
                var payload = context.Read(message.Type, json);
                await (snapshot?.Invoke(Run) ?? Run()).ConfigureAwait(false);
                ThrowIfFailed();

                Task Run() =>
                    AsyncVoidContext.RunAsync(
                        () => handler.Invoke(instance, payload, context, cancellationToken),
                        cancellationToken
                    );
            }
        }
        finally
        {
            IsHandling = false;
            await StopUnawaitedWorkAsync().ConfigureAwait(false);
        }
        ThrowIfFailed();
        runningHandler = null;
        TenantCheck.Current?.EndHandlers();
        if (UsedContexts.FirstOrDefault(used => used.Instance != own && used.HasUnsavedChangesOf(this)) is { } other)
            throw LeftUnsaved(other.Instance);
    }

    // The rollback must wait, because Npgsql can hang if two flows use one connection.
    private async Task StopUnawaitedWorkAsync()
    {
        while (transaction is not null && UsedContexts.Any(used => used.StopIfBusyIn(transaction)))
        {
            Fail(
                new InvalidOperationException(
                    $"The handler of {context.Name} ended while its context was still running a statement. Await every call that uses the context."
                )
            );
            await Task.Delay(BusyPollInterval, CancellationToken.None).ConfigureAwait(false);
        }
    }

    private object? OwnContext() =>
        Module.ContextType == typeof(DbConnection)
            ? transaction?.Transaction.Connection
            : context.Services.GetRequiredService(Module.ContextType);

    private void ThrowIfFailed()
    {
        if (failure is not null)
            ExceptionDispatchInfo.Throw(failure);
    }

    // A key can be an e-mail address or a tax id, so only one that looks generated is logged. The C library has the same rule.
    private string KeyForLog(string key) =>
        (key.Length <= LoggedDigitsMax && key.All(char.IsAsciiDigit))
        || Guid.TryParseExact(key, "D", out _)
        || Module.Database.LogsSensitiveData(context.Services) == true
            ? key
            : "***";

    private Exception ForLog(Exception error) =>
        MaskedException.ForLog(error, context.Payload.Span, new(host, Module), context.Services);

    /// <summary>Without a handler, as when the save fails, it names all that take the message.</summary>
    private void Report(Exception error, Type? handler)
    {
        if (HandlerLevels.IsRefusal(error))
        {
            host.Recorder?.Refusal = error;
            if (host.IsFirstReport((destination.Name, error.Message)))
                host.Logger.HandlerRefused(destination.Name, context.Name, error.Message);
        }
        else
            host.Logger.HandlerFailed(
                ForLog(error),
                destination.Name,
                context.Name,
                context.Aggregate.Type,
                KeyForLog(context.Aggregate.Key),
                context.Tenant == "default" ? "" : $" of tenant {context.Tenant}",
                destination.NameHandlersOf(context, handler),
                context.Attempt,
                context.MessageId,
                context.Tenant
            );
        foreach (var hook in Module.FailureHooks)
        {
            try
            {
                hook(context, error);
            }
            catch (Exception own)
            {
                host.Logger.FailureHookFailed(ForLog(own), Module.Name);
            }
        }
    }
}
