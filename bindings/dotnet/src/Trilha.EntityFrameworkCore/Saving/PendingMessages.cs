using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>An enqueued message, a collected event or an audit entry, before it is mapped.</summary>
/// <param name="Value">The application's object.</param>
/// <param name="Aggregate">An <see cref="EntityEntry"/>, an <see cref="AggregateKey"/>, or an audit entry's subject.</param>
/// <param name="Headers">Its tenant, correlation and due time.</param>
/// <param name="Position">How many events its entity had raised before it.</param>
internal sealed record Raised(object Value, object Aggregate, MessageHeaders Headers, int Position)
{
    /// <summary>Of an enqueue in a transaction: whether that has rolled back.</summary>
    public Func<bool>? RolledBack { get; init; }

    /// <summary>The entity or the key.</summary>
    public object Owner => (Aggregate as EntityEntry)?.Entity ?? Aggregate;

    /// <summary>Whether its entity was seen with an unsaved change.</summary>
    public bool HadRow { get; set; }

    public bool HasRow => Aggregate is EntityEntry { State: not (EntityState.Detached or EntityState.Unchanged) };

    public bool IsOf(object owner) => Aggregate is EntityEntry ? ReferenceEquals(Owner, owner) : Owner.Equals(owner);

    public bool Repeats(Type message, object owner) => Value.GetType() == message && IsOf(owner);
}

/// <summary>What one save takes along.</summary>
internal sealed record SaveBatch(
    List<Raised> Durable,
    List<PostCommitEvent> Events,
    List<(Collector Collector, object Entity)> Sources
)
{
    public bool IsEmpty => Durable.Count + Events.Count == 0;

    /// <summary>All of its entities if it has audit entries, which name theirs only by text.</summary>
    public List<object> Audited { get; } = [];
}

/// <summary>A context's messages and events that wait for a save. They follow the rows: a failed save keeps them, and so does one that is not accepted.</summary>
internal sealed class PendingMessages(DbContext context, Producer producer)
{
    private readonly List<Raised> enqueued = [];
    private readonly ClearedEventCheck cleared = new();
    private (SaveBatch Batch, TransactionRecord? Record)? lastSave,
        unaccepted;
    private int attempted; // how many of the enqueued messages a save has tried to store

    private UndoneWork Undone =>
        field ??= new(context, RaisedBy, () => enqueued.Take(attempted).Where(each => each.Value is AuditEntry));
    private ModuleDefinition Module => producer.Module;

    /// <summary>Lists the tracked entities without detecting changes again.</summary>
    public List<EntityEntry> Entries()
    {
        var tracker = context.ChangeTracker;
        var detects = tracker.AutoDetectChangesEnabled;
        tracker.AutoDetectChangesEnabled = false;
        List<EntityEntry> entries = [.. tracker.Entries()];
        tracker.AutoDetectChangesEnabled = detects;
        return entries;
    }

    public Raised Describe(object message, object aggregate, EnqueueOptions? options)
    {
        ArgumentNullException.ThrowIfNull(message);
        ArgumentNullException.ThrowIfNull(aggregate);
        if (!Module.IsDurable(message))
            throw Module.Undeclared(message.GetType());
        var headers = MessageHeaders.Capture(Module, context, options);
        if (aggregate is AggregateKey)
            return new(message, aggregate, headers, int.MaxValue);
        return context.Model.FindRuntimeEntityType(aggregate.GetType())?.FindPrimaryKey() is null
            ? throw new ArgumentException(
                $"{aggregate.GetType().Name} is not an entity of {context.GetType().Name}. Pass an entity, or new AggregateKey(type, key).",
                nameof(aggregate)
            )
            : new(message, context.Entry(aggregate), headers, EventsOf(aggregate).Count);
    }

    public void Add(object message, object aggregate, EnqueueOptions? options, Func<bool>? rolledBack)
    {
        var raised = Describe(message, aggregate, options);
        enqueued.Add(raised with { RolledBack = rolledBack, HadRow = raised.HasRow });
    }

    public void Add(AuditEntry entry, Func<bool>? rolledBack)
    {
        ArgumentNullException.ThrowIfNull(entry);
        enqueued.Add(
            new(
                entry,
                entry.Subject,
                MessageHeaders.Capture(Module, context, new() { TenantId = entry.TenantId }),
                int.MaxValue
            )
            {
                RolledBack = rolledBack,
            }
        );
    }

    /// <summary>The unsaved events and messages of an entity or a key.</summary>
    public IEnumerable<object> RaisedBy(object owner) =>
        [.. EventsOf(owner), .. enqueued.Where(each => each.IsOf(owner)).Select(each => each.Value)];

    public bool RemoveDelayed(string tenant, string key) =>
        enqueued.RemoveAll(each => each.Headers.TenantId == tenant && each.Headers.DelayKey == key) > 0;

    public bool HasWork() => enqueued.Count > 0 || cleared.ExpectsAny || Repeated() is not null || WithEvents().Any();

    /// <summary>Refuses a commit that would leave behind what was enqueued in its transaction. A message whose row is also unsaved stays with that row.</summary>
    public void RequireSaved()
    {
        if (
            enqueued.Skip(attempted).FirstOrDefault(each => each.RolledBack?.Invoke() == false && !each.HadRow)
            is not { } unsaved
        )
            return;
        throw new InvalidOperationException(
            $"{unsaved.Value.GetType().Name} was added after the transaction's last save, so its rows would commit without it. "
                + "Call SaveChanges again before Commit, or ChangeTracker.Clear() to drop it."
        );
    }

    /// <summary>Notes the durable events before the application's interceptors run, one of which may be a dispatcher that clears them.</summary>
    public void Expect()
    {
        if (Module.Collectors.Count == 0)
            return;
        if (context.ChangeTracker.AutoDetectChangesEnabled)
            context.ChangeTracker.DetectChanges();
        cleared.Expect(
            WithEvents().SelectMany(each => each.Events.Where(Module.IsDurable), (each, raised) => (raised, each.Entry))
        );
    }

    /// <summary>Gathers the next save's work, which stays pending until that save succeeds.</summary>
    public SaveBatch Collect(IList<IUpdateEntry> rows)
    {
        // An entity that is detached gives up its enqueued messages, as it does its events.
        enqueued.RemoveAll(each =>
            (each.HadRow |= each.HasRow)
            && each.Aggregate is EntityEntry { State: EntityState.Detached }
            && context.Entry(each.Owner).State == EntityState.Detached
        );
        attempted = enqueued.Count;
        SaveBatch batch = new([], [], []);
        List<Raised> durable = [.. enqueued];
        MessageHeaders? headers = null;
        foreach (var (entry, events) in WithEvents())
        {
            batch.Sources.AddRange(CollectorsOf(entry.Entity).Select(collector => (collector, entry.Entity)));
            foreach (var (position, raised) in events.Index())
            {
                var isDurable = Module.IsDurable(raised);
                if (isDurable)
                    durable.Add(
                        new(raised, entry, headers ??= MessageHeaders.Capture(Module, context, null), position)
                    );
                if (Module.Listeners.Exists(listener => listener.Event.IsInstanceOfType(raised)))
                    batch.Events.Add(new(producer, raised, MessageHeaders.FindTenant(Module, context)));
                else if (!isDurable && producer.Host.IsFirstReport((Module.Name, raised.GetType())))
                    producer.Host.Logger.EventNotTaken(Module.Name, raised.GetType());
            }
        }
        cleared.Require(durable);
        batch.Durable.AddRange([
            .. Repeated()?.Durable.Select(each => each with { RolledBack = null }) ?? [],
            .. InRaisedOrder(durable),
        ]);
        batch.Events.InsertRange(0, Repeated()?.Events ?? []);
        batch.Events.RemoveAll(each => Undone.WasReloaded(each.Event));
        Undone.RemoveFrom(batch.Durable, rows);
        UndoneWork.RequireMessages(rows, batch.Durable);
        attempted -= enqueued.RemoveAll(Undone.IsDoubted);
        if (batch.Durable.Exists(each => each.Value is AuditEntry))
            batch.Audited.AddRange(rows.Select(row => row.ToEntityEntry().Entity));
        return batch;
    }

    public void Saved(SaveBatch batch, TransactionRecord? record, Func<bool>? rolledBack = null)
    {
        Forget(warn: false);
        foreach (var (collector, entity) in batch.Sources)
            collector.Clear(entity);
        UndoneWork.Saved(batch, rolledBack);
        if (batch.IsEmpty)
            return;
        lastSave = (batch, record);
        context.SavedChanges -= KeepUnlessAccepted;
        context.SavedChanges += KeepUnlessAccepted;
    }

    public void Accept() => lastSave = unaccepted = null;

    public void ClearEvents(object entity)
    {
        foreach (var collector in CollectorsOf(entity))
            collector.Clear(entity);
    }

    /// <summary>Drops everything. A message whose save has failed needs no warning, because its caller got the exception.</summary>
    public void Forget(bool warn)
    {
        if (warn && enqueued.Count > attempted)
            producer.Host.Logger.MessagesNotSaved([.. enqueued.Select(each => each.Value.GetType().Name).Distinct()]);
        enqueued.Clear();
        cleared.Reset();
        Undone.Reset();
        attempted = 0;
        Accept();
    }

    /// <summary>Call it when a save or its transaction has failed.</summary>
    public void Failed()
    {
        attempted = enqueued.Count;
        Undone.WatchReloads();
    }

    public List<object> EventsOf(object entity)
    {
        List<object> events = [];
        // Two collectors may read the same list, through a base class and an interface.
        foreach (var collector in CollectorsOf(entity))
            events.AddRange([
                .. Read(collector).Where(raised => !events.Contains(raised, ReferenceEqualityComparer.Instance)),
            ]);
        return events;

        // CollectorsOf has just seen events, so an empty list means that reading removed them.
        List<object> Read(Collector collector) =>
            collector.Events(entity)?.ToList() is [_, ..] read
                ? read
                : throw new InvalidOperationException(
                    $"CollectFrom<{collector.Entity.Name}> removes events while it reads them, so a failed save would lose them. Pass a function that only reads, and one that clears."
                );
    }

    // Enqueued messages keep their order, and each follows the events that its entity had raised by then. One with a plain key follows all events.
    private IEnumerable<Raised> InRaisedOrder(List<Raised> durable)
    {
        var afterPlainKey = enqueued.FindIndex(each => each.Aggregate is AggregateKey) is >= 0 and var first
            ? first
            : enqueued.Count;
        return durable
            .Index()
            .OrderBy(each =>
                each.Index >= afterPlainKey && each.Index < enqueued.Count ? int.MaxValue : each.Item.Position
            )
            .Select(each => each.Item);
    }

    // SaveChanges(acceptAllChangesOnSuccess: false) writes its rows again in a retry, so their messages must come again too.
    private SaveBatch? Repeated() =>
        unaccepted is { } save && save.Record?.Status != TransactionStatus.Committed ? save.Batch : null;

    private void KeepUnlessAccepted(object? sender, SavedChangesEventArgs save)
    {
        unaccepted = save.AcceptAllChangesOnSuccess ? null : lastSave;
        lastSave = null;
    }

    // Only those with events, because a list that is null cannot be cleared.
    private IEnumerable<Collector> CollectorsOf(object entity) =>
        Module.Collectors.Where(collector =>
            collector.Entity.IsInstanceOfType(entity) && collector.Events(entity)?.Any() == true
        );

    private IEnumerable<(EntityEntry Entry, List<object> Events)> WithEvents() =>
        Module.Collectors.Count == 0
            ? []
            : Entries().Select(entry => (entry, Events: EventsOf(entry.Entity))).Where(each => each.Events.Count > 0);
}
