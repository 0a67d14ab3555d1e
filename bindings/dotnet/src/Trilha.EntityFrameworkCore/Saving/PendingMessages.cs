using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Takes a context's messages through its saves. They follow the rows: a failed save keeps them, and so does one that is not accepted.</summary>
internal sealed class PendingMessages
{
    private readonly DbContext context;
    private readonly ClearedEventCheck cleared = new();
    private readonly StaleRows staleRows = new();
    private readonly MessageEndings endings;
    private (SaveBatch Batch, TransactionRecord? Record)? lastSave;
    private (SaveBatch Batch, TransactionRecord? Record)? unacceptedSave;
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

    public PendingMessage Describe(object message, object aggregate, EnqueueOptions? options)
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
        return new(message, MessageOrigin.Enqueued)
        {
            Source = source,
            Headers = headers,
            Position = source.Events.Count,
            Change = EntityChange.Of(source.Entry),
        };
    }

    public void Add(object message, object aggregate, EnqueueOptions? options, TransactionSpan? span)
    {
        var pending = Describe(message, aggregate, options);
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
        Tracker.Enqueued.Any()
        || cleared.ExpectsAny
        || Repeated() is not null
        || Tracker.Observe().Count > 0
        || Events.HasLostEvents;

    /// <summary>Refuses a commit that would leave behind what was enqueued in its transaction. A message whose row is also unsaved stays with that row.</summary>
    public void RequireSaved()
    {
        var unsaved = Tracker.Enqueued.FirstOrDefault(message =>
            message is { Span.Outcome: not SpanOutcome.RolledBack, HasFailed: false, Change: null }
        );
        if (unsaved is null || Tracker.IsSaving)
            return;
        throw new InvalidOperationException(
            $"{unsaved.Value.GetType().Name} was added after the transaction's last save, so its rows would commit without it. "
                + "Call SaveChanges again before Commit, or ChangeTracker.Clear() to drop it."
        );
    }

    /// <summary>Notes the durable events before the application's interceptors run, one of which may be a dispatcher that clears them.</summary>
    public void Expect()
    {
        if (!Events.HasCollectors)
            return;
        // A copy, because the application's function may lazy-load further entities.
        if (Tracker.IsEmpty && !Array.Exists(Entities.All.ToArray(), MayLeadToEvents))
        {
            cleared.Expect([]);
            return;
        }
        if (context.ChangeTracker.AutoDetectChangesEnabled)
            context.ChangeTracker.DetectChanges();
        var events = Tracker.Observe().SelectMany(source => source.Events);
        cleared.Expect(events.Where(message => Module.IsDurable(message.Value)));
    }

    /// <summary>Gathers the next save's work, which stays pending until that save succeeds.</summary>
    public SaveBatch Collect(IList<IUpdateEntry> rows)
    {
        SaveBatch batch = new() { Sources = Tracker.Observe(), Rows = rows };
        Undo.Scopes.Watch(ScopeWatcher.Current);
        Events.RequireRepeatableReads();
        cleared.Require(batch.Sources.SelectMany(source => source.Events).Concat(Tracker.Enqueued));
        AddRepeated(batch);
        if (!Tracker.IsEmpty)
        {
            Decide(batch);
            AddPending(batch);
        }

        Dropped.ReplaceWith(batch.Actions.Keys.Where(batch.Stores));
        endings.Log(Dropped.TakeMissingFrom(rows), Producer.Host.Logger.MessagesDropped);
        foreach (var (row, message, outcome) in RolledBackMessages.MissingFrom(batch))
        {
            var entity = row.EntityType.ClrType.Name;
            if (outcome == SpanOutcome.RolledBack)
                throw Refusal(
                    $"This {entity} is saved again without its {message.Name}, which rolled back with an earlier save."
                );
            Producer.Host.Logger.SavedWithoutMessage(entity, message.Name);
        }
        return batch;
    }

    public void Saved(SaveBatch batch, TransactionRecord? record, TransactionSpan? span = null)
    {
        hasSaved = true;
        endings.Saved(batch);
        Dropped.Saved(batch);
        // Only a mapper or a command's interceptor can have added these, too late for this save.
        endings.Unsaved(Tracker.Messages, isExpected: _ => false);
        Reset();
        foreach (var source in batch.Sources)
            Events.Clear(source.Entity);
        if (batch.IsEmpty)
            return;
        RolledBackMessages.Saved(batch, span);
        staleRows.Saved(batch, record, span);
        lastSave = (batch, record);
        context.SavedChanges -= KeepUnlessAccepted;
        context.SavedChanges += KeepUnlessAccepted;
    }

    public void Accept()
    {
        lastSave = unacceptedSave = null;
        AwaitsAcceptance = false;
    }

    /// <summary>The application discards all changes, and with them the messages that describe one.</summary>
    public void Clear()
    {
        Tracker.Observe();
        Tracker.ApplyRollbacks();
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
        try
        {
            Tracker.Observe();
            foreach (
                var source in Tracker.Sources.Where(source => source.Entry.EntityState == EntityState.Detached).ToList()
            )
                Tracker.Observe(source.Entry);
            Dropped.Remember(Tracker.Messages.Where(message => message.IsGivenUp));
            EarlierFailure.Remember(Tracker.Sources);
            isRoutine = MayEndRoutinely();
            if (delivery is not null)
                Entities.DetectChanges();
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // These run the application's code, which may need the disposed context. Dispose must not throw.
            if (Producer.Host.IsFirstReport((context.GetType(), error.GetType())))
                Producer.Host.Logger.DisposedContextNotChecked(context.GetType().Name, error.GetType());
        }
        if (delivery is not null && Entities.HasUnsavedRows)
            Producer.Host.Logger.ContextDisposedUnsaved(
                delivery.Context.Name,
                delivery.Context.MessageId,
                context.GetType().Name
            );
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
        Reset();

        static bool IsVoid(PendingMessage message) =>
            message.HasEnded
            || (
                message is { State: MessageState.Undone, LeftoverRows: [] }
                && !EntityChange.Exists(message.Source!.Entry)
            );
    }

    private static TrilhaException Refusal(string cause) =>
        new(
            "TRANSACTION_NOT_REPEATABLE",
            $"{cause} Call ChangeTracker.Clear() before you go on, and load or create the entities again in each attempt."
        );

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
        cleared.Reset();
        Accept();
    }

    private void Decide(SaveBatch batch)
    {
        Tracker.ApplyRollbacks();
        Undo.BeforeSave();
        List<PendingMessage> messages = [.. Tracker.Messages];
        SaveRules rules = new(messages, Tracker.FailedRows, Entities, staleRows, batch.Rows, Undo.HasBulkWrite);
        foreach (var message in messages)
        {
            var action = rules.ActionFor(message);
            if (
                action == SaveAction.Refuse
                && (message.Origin == MessageOrigin.Audit || Module.IsDurable(message.Value))
            )
            {
                throw Refusal(
                    $"{message.Value.GetType().Name} belongs to work that was rolled back, reloaded or detached, and this save may hold a part of that work."
                );
            }
            // An event for AfterCommit may be lost anyway, so it stops no save.
            batch.Actions[message] = action == SaveAction.Refuse ? SaveAction.DropAndWarn : action;
        }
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
            if (Module.Listeners.Exists(listener => listener.Event.IsInstanceOfType(raised)))
                batch.Events.Add(new(Producer, raised, MessageHeaders.FindTenant(Module, context)));
            else if (!isDurable && Producer.Host.IsFirstReport((Module.Name, raised.GetType())))
                Producer.Host.Logger.EventNotTaken(Module.Name, raised.GetType());
        }
        batch.AddInRaisedOrder(Tracker.Enqueued.Where(batch.Stores), durable);
    }

    private void AddRepeated(SaveBatch batch)
    {
        if (Repeated() is not { } earlier)
            return;
        batch.Durable.AddRange(earlier.Durable);
        batch.Events.AddRange(earlier.Events);
        var isStillStored = unacceptedSave?.Record?.IsActive == true;
        endings.Log(
            earlier.Durable.Where(message =>
                isStillStored || (message.Change is not null && !EntityChange.IsWritten(message.Source!.Entry))
            ),
            Producer.Host.Logger.MessagesInDoubt
        );
    }

    // SaveChanges(acceptAllChangesOnSuccess: false) writes its rows again in a retry, so their messages must come again too.
    private SaveBatch? Repeated() =>
        unacceptedSave is { } save && save.Record?.Status != TransactionStatus.Committed ? save.Batch : null;

    private void KeepUnlessAccepted(object? sender, SavedChangesEventArgs save)
    {
        unacceptedSave = save.AcceptAllChangesOnSuccess ? null : lastSave;
        lastSave = null;
    }
}
