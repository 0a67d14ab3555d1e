using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Takes a context's messages through its saves. They follow the rows: a failed save keeps them, and so does one that is not accepted.</summary>
internal sealed class PendingMessages
{
    private readonly DbContext context;
    private readonly StaleRows staleRows = new();
    private readonly MessageEndings endings;
    private readonly UnacceptedSaves unaccepted = new();
    private readonly List<OwnerWatch> owners = [];
    private bool hasSaved;

    public PendingMessages(DbContext context, Producer producer)
    {
        this.context = context;
        Producer = producer;
        endings = new(producer);
        Entities = new(context);
        Dropped = new(Entities);
        Events = new(producer.Module.Collectors);
        Tracker = new(Entities, Events);
        Undo = new(context, Entities, Tracker);
        Undo.Reloaded += entry =>
        {
            RolledBackMessages.Restored(TrackedEntities.EntityOf(entry));
            staleRows.Reloaded(entry);
        };
        if (Module.Tenant is not null)
            Watch(OwnerWatch.Tenant, () => MessageHeaders.FindTenant(Module, context));
        if (Module.Company is { } company)
            Watch(OwnerWatch.Company, () => company(context));

        void Watch(string word, Func<string?> read)
        {
            OwnerWatch watch = new(word, read, context, Entities, Events);
            Tracker.Noticed += watch.Noticed;
            owners.Add(watch);
        }
    }

    public Producer Producer { get; }
    public TrackedEntities Entities { get; }
    public EntityEvents Events { get; }
    public MessageTracker Tracker { get; }
    public UndoDetector Undo { get; }
    public DroppedEnqueues Dropped { get; }

    /// <summary>Set from a managed transaction's save that did not accept its changes, until they are accepted.</summary>
    public bool AwaitsAcceptance { get; set; }

    private ModuleDefinition Module => Producer.Module;

    /// <summary>Lists the tracked entities without detecting changes again.</summary>
    public List<EntityEntry> Entries() => [.. Entities.All.Select(entry => entry.ToEntityEntry())];

    public void Querying(IEntityType? type)
    {
        if (!Events.HasCollectors)
            return;
        foreach (var watch in owners)
            watch.Querying(type);
    }

    /// <summary>The state of an entity has changed, other than by a query.</summary>
    public void StateChanged(IUpdateEntry entry, EntityState oldState)
    {
        if (oldState == EntityState.Detached && Events.HasCollectors)
        {
            foreach (var watch in owners)
                watch.Tracking(entry);
        }
        if (oldState == EntityState.Detached && entry.EntityState == EntityState.Added)
            Tracker.Added(entry);
        if (!Tracker.IsSaving)
            Entities.NoteIfMarked(entry);
        Undo.StateChanged(entry);
    }

    public PendingMessage Describe(object message, object aggregate, EnqueueOptions? options, bool isImmediate)
    {
        ArgumentNullException.ThrowIfNull(message);
        ArgumentNullException.ThrowIfNull(aggregate);
        if (!Module.IsDurable(message))
            throw Module.Undeclared(message.GetType());
        var headers = MessageHeaders.Capture(Module, context, options);
        if (aggregate is AggregateKey key)
            return new(message, MessageOrigin.Enqueued) { Key = key, Headers = headers };
        if (context.Model.FindRuntimeEntityType(aggregate.GetType())?.FindPrimaryKey() is null)
        {
            throw new ArgumentException(
                $"{aggregate.GetType().Name} is not an entity of {context.GetType().Name}. Pass an entity, or new AggregateKey(type, key).",
                nameof(aggregate)
            );
        }
        var source = Tracker.SourceOf(Entities.EntryOf(aggregate));
        var isNew = source.Entry.EntityState is EntityState.Added or EntityState.Detached;
        PendingMessage described = new(message, MessageOrigin.Enqueued)
        {
            Source = source,
            Headers = headers,
            Options = options,
            Position = source.Events.Count,
            Change = Entities.ChangeOf(source.Entry),
            FilterValues =
                isNew && owners.Count > 0 ? OwnerColumn.FilterValues(source.Entry.EntityType, context) : null,
        };
        // A new row may get its owner in the save, which checks again.
        if (source.Entry.EntityState != EntityState.Added || isImmediate)
        {
            foreach (var watch in owners)
                watch.RequireOwnRow(described);
        }
        return described;
    }

    public void Add(object message, object aggregate, EnqueueOptions? options, TransactionSpan? span)
    {
        var pending = Describe(message, aggregate, options, isImmediate: false);
        pending.Span = span;
        Tracker.Add(pending);
    }

    public void Add(AuditEntry entry, TransactionSpan? span)
    {
        ArgumentNullException.ThrowIfNull(entry);
        var headers = MessageHeaders.Capture(Module, context, new() { TenantId = entry.TenantId });
        Tracker.Add(new(entry, MessageOrigin.Audit) { Headers = headers, Span = span });
    }

    /// <summary>Finds an unsaved message of the same aggregate.</summary>
    public object? FindEarlier(PendingMessage message)
    {
        var earlier = message.Source?.Messages ?? Tracker.Enqueued.Where(other => other.Key == message.Key);
        return earlier.FirstOrDefault(other => Module.IsDurable(other.Value))?.Value;
    }

    public bool RemoveDelayed(string tenant, string key)
    {
        var found = Tracker
            .Enqueued.Where(each => each.Headers!.TenantId == tenant && each.Headers.DelayKey == key)
            .ToList();
        foreach (var message in found)
            message.MoveTo(MessageState.Ended);
        return found.Count > 0;
    }

    public bool HasWork() =>
        Tracker.Enqueued.Any() || unaccepted.HasAnyToRepeat || Tracker.Observe().Count > 0 || Events.HasLostEvents;

    /// <summary>Refuses a commit that would leave behind what was enqueued or raised in its transaction. A message whose row is also unsaved stays with that row.</summary>
    public void RequireSaved()
    {
        if (Tracker.IsSaving)
            return;
        var unsaved = Tracker.Enqueued.FirstOrDefault(message =>
            message is { Span.Outcome: not SpanOutcome.RolledBack, HasFailed: false, Change: null }
        ) ?? FindLateEvent();
        if (unsaved is null)
            return;
        throw new InvalidOperationException(
            $"{unsaved.Value.GetType().Name} was added after the transaction's last save, so its rows would commit without it. "
                + "Call SaveChanges again before Commit, or ChangeTracker.Clear() to drop it."
        );
    }

    /// <summary>Notes the events before the application's interceptors run, one of which may be a dispatcher that clears them.</summary>
    public void Expect()
    {
        // A copy, because the application's function may lazy-load further entities.
        if (!Events.HasCollectors || (Tracker.IsEmpty && !Array.Exists(Entities.All.ToArray(), MayLeadToEvents)))
            return;
        if (context.ChangeTracker.AutoDetectChangesEnabled)
            context.ChangeTracker.DetectChanges();
        foreach (var source in Tracker.Observe())
            source.Expose();
    }

    /// <summary>Gathers the next save's work, which stays pending until that save succeeds.</summary>
    public SaveBatch Collect(IList<IUpdateEntry> rows)
    {
        SaveBatch batch = new() { Sources = Tracker.Observe(), Rows = rows };
        Undo.Scopes.Watch(ScopeWatcher.Current);
        Events.RequireRepeatableReads();
        SavedRows saved = new(rows);
        if (!Tracker.IsEmpty)
        {
            Decide(batch, saved);
            AddPending(batch);
        }
        if (unaccepted.AddTo(batch) is var (unclear, action))
            throw SaveRefusals.For(unclear, action);

        Dropped.ReplaceWith(batch.Actions.Keys.Where(batch.Stores));
        if (Dropped.FindRepeatedIn(saved) is { } left)
            throw SaveRefusals.RetryWithout(left);
        if (RolledBackMessages.FindMissingFrom(batch, Entities) is var (row, missing))
            throw SaveRefusals.SavedAgainWithout(row, missing);
        endings.Log(Dropped.TakeMissingFrom(rows), Producer.Host.Logger.MessagesDropped);
        return batch;
    }

    public void Saved(SaveBatch batch, TransactionRecord? record, TransactionSpan? span = null)
    {
        hasSaved = true;
        endings.Saved(batch);
        Dropped.Saved(batch);
        foreach (var (message, action) in batch.Actions)
        {
            if (action == SaveAction.Drop && Module.IsDurable(message.Value))
                RolledBackMessages.Dropped(message);
        }
        // Only a mapper or a command's interceptor can have added these, too late for this save.
        endings.Unsaved(Tracker.Messages, isExpected: _ => false);
        Reset();
        foreach (var watch in owners)
            watch.Saved(batch);
        foreach (var source in batch.Sources)
            Events.Clear(source.Entity);
        unaccepted.Saved(batch, record, span);
        if (batch.IsEmpty)
            return;
        RolledBackMessages.Saved(batch, span, Entities);
        staleRows.Saved(batch, record, span);
        context.SavedChanges -= unaccepted.Ended;
        context.SavedChanges += unaccepted.Ended;
    }

    public void Accept()
    {
        unaccepted.Accept();
        AwaitsAcceptance = false;
    }

    /// <summary>The application discards all changes, and with them the messages that describe one.</summary>
    public void Clear()
    {
        Tracker.Observe();
        Tracker.ApplyRollbacks();
        Tracker.NoteWork(Tracker.Enqueued);
        Dropped.Remember(Tracker.Messages);
        EarlierFailure.Remember(Tracker.Sources);
        var isRoutine = MayEndRoutinely();
        Forget(message => (message.Change is not null && !Undo.HasBulkWrite) || (isRoutine && WasReported(message)));
    }

    /// <summary>The context is disposed, or returns to its pool.</summary>
    /// <param name="delivery">The delivery whose handler disposes it, if any.</param>
    public void Close(Delivery? delivery)
    {
        Tracker.Leave();
        var isRoutine = true;
        var hasUnsavedRows = false;
        try
        {
            hasUnsavedRows = delivery is not null && Entities.HasAnyChange();
            Tracker.Observe();
            foreach (
                var source in Tracker.Sources.Where(source => source.Entry.EntityState == EntityState.Detached).ToList()
            )
                Tracker.Observe(source.Entry);
            Dropped.Remember(Tracker.Messages.Where(message => message.IsGivenUp));
            EarlierFailure.Remember(Tracker.Sources);
            isRoutine = MayEndRoutinely();
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // These run the application's code, which may need the disposed context. Dispose must not throw.
            if (Producer.Host.IsFirstReport((context.GetType(), error.GetType())))
                Producer.Host.Logger.DisposedContextNotChecked(context.GetType().Name, error.GetType());
        }
        if (
            delivery is not null
            && (
                hasUnsavedRows
                || Entities.HasUnsavedRows
                || Tracker.Messages.Any(message => !message.IsCleared && !message.IsGivenUp)
            )
        )
            delivery.Fail(delivery.LeftUnsaved(context));
        endings.Log(Dropped.TakeMissingFrom([]), Producer.Host.Logger.MessagesDropped);
        // Another context may have stored a cleared event.
        Forget(message => message.IsCleared || (isRoutine && WasReported(message)));
    }

    /// <summary>Ends every message without storing it.</summary>
    public void Forget(Func<PendingMessage, bool> isExpected)
    {
        // Otherwise the next context that tracks the entity would take these events for new.
        foreach (var source in Tracker.Sources)
        {
            if (source.Events.Count > 0 && source.Events.TrueForAll(IsVoid))
                Events.Clear(source.Entity);
        }
        endings.Unsaved(Tracker.Messages, isExpected);
        staleRows.Reset();
        Undo.Scopes.Unwatch();
        owners.ForEach(watch => watch.Reset(isCleared: true));
        Reset();
        Accept();

        static bool IsVoid(PendingMessage message) =>
            message.HasEnded
            || (
                message.Work?.Rows is [{ IsUndone: true, Stored: null or ChangeExtent.Nothing }]
                && !EntityChange.Exists(message.Source!.Entry)
            );
    }

    // An event that waits beside any unsaved row may belong to that row.
    private PendingMessage? FindLateEvent()
    {
        var late = Tracker
            .Observe()
            .SelectMany(source => source.Events)
            .FirstOrDefault(message =>
                message is { Span.Outcome: SpanOutcome.Intact, State: MessageState.Waiting, Work: null, Change: null }
                && Module.IsDurable(message.Value)
            );
        return late is not null && !Entities.HasAnyChange() ? late : null;
    }

    private bool MayLeadToEvents(IUpdateEntry entry) =>
        Events.Read(TrackedEntities.EntityOf(entry)).Count > 0
        || (context.ChangeTracker.AutoDetectChangesEnabled && UntrackedEntities.AnyHeldBy(entry, Entities));

    // A request that fails its validation ends like one that forgets to save, so one warning serves both. A message after the last write is always a loss.
    private bool MayEndRoutinely() => Tracker.IsEmpty || !(hasSaved || Undo.HasBulkWrite) || Entities.HasAnyChange();

    private bool WasReported(PendingMessage message) =>
        !Producer.Host.IsFirstReport((nameof(Log.EventsNotSaved), Module.Name, message.Value.GetType()));

    private void Reset()
    {
        Tracker.Reset();
        Undo.Reset();
        Entities.ForgetMarked();
        AwaitsAcceptance = false;
    }

    private void Decide(SaveBatch batch, SavedRows rows)
    {
        Tracker.PassedInterceptors();
        Tracker.ApplyRollbacks();
        Tracker.ApplyResets();
        if (Undo.Scopes.HasRolledBack)
            Tracker.ScopeRolledBack();
        Undo.Scopes.Reset();
        List<PendingMessage> messages = [.. Tracker.Messages];
        SaveRules rules = new(messages, Entities, staleRows, rows);
        foreach (var message in messages)
        {
            var action = rules.ActionFor(message);
            if (action >= SaveAction.RefusePart)
            {
                if (message.Origin == MessageOrigin.Audit || Module.IsDurable(message.Value))
                {
                    message.WasMissed |= action == SaveAction.RefuseCleared;
                    throw SaveRefusals.For(message, action);
                }
                // An event for AfterCommit may be lost anyway, so it stops no save.
                action = action == SaveAction.RefuseCleared ? SaveAction.ReportCleared : SaveAction.DropAndWarn;
            }
            batch.Actions[message] = action;
        }
        if (owners.Count > 0)
            RequireOneOwner(messages.FindAll(message => batch.Stores(message) && message.Source is not null));
        // These end even if the save fails, because their successors then wait in their place.
        foreach (var message in messages.Where(message => batch.Actions[message] == SaveAction.Replace))
            message.MoveTo(MessageState.Ended);
    }

    private void AddPending(SaveBatch batch)
    {
        List<PendingMessage> durable = [];
        MessageHeaders? headers = null;
        var events = batch.Sources.OrderBy(SaveBatch.IsSuccessor).SelectMany(source => source.Events);
        foreach (var message in events.Where(batch.Stores))
        {
            var raised = message.Value;
            var isDurable = Module.IsDurable(raised);
            if (isDurable)
            {
                message.Headers = headers ??= MessageHeaders.Capture(Module, context, null);
                durable.Add(message);
            }
            else
                Producer.Host.RequireUndeclared(raised.GetType(), Module);
            if (Module.IsListenedTo(raised))
                batch.Events.Add(new(Producer, raised, MessageHeaders.FindTenant(Module, context)));
            else if (!isDurable && Producer.Host.IsFirstReport((Module.Name, raised.GetType())))
                Producer.Host.Logger.EventNotTaken(Module.Name, raised.GetType());
        }
        batch.AddInRaisedOrder(Tracker.Enqueued.Where(batch.Stores), durable);
    }

    private void RequireOneOwner(List<PendingMessage> stored)
    {
        var enqueued = stored.FindAll(each => each.Origin == MessageOrigin.Enqueued);
        foreach (var watch in owners)
        {
            // AfterCommit gets a tenant, and no company.
            var raised = stored.FindAll(each =>
                each.Origin == MessageOrigin.Collected
                && (Module.IsDurable(each.Value) || (watch.IsOfTenants && Module.IsListenedTo(each.Value)))
            );
            watch.Require(raised, enqueued);
        }
    }
}
