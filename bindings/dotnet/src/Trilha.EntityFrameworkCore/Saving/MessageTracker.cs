using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Notes each message of a context at first sight, with its entity's change and its transaction.</summary>
/// <remarks>
/// An entity raises events without telling anyone. So Trilha looks for new ones before anything can undo their work:
/// at a change of state, a reload, a save, the bounds of transactions and savepoints, and the context's end.
/// </remarks>
internal sealed class MessageTracker(TrackedEntities entities, EntityEvents events)
{
    private readonly Dictionary<object, MessageSource> sources = new(ReferenceEqualityComparer.Instance);
    private readonly List<PendingMessage> messages = [];
    private TransactionRecord? transaction;

    /// <summary>The number that the next message gets.</summary>
    public long NextNumber { get; private set; }

    /// <summary>Set while EF Core writes and accepts changes. Its state changes and savepoints then undo nothing.</summary>
    public bool IsSaving { get; set; }

    public bool IsEmpty => messages.Count == 0;

    /// <summary>Those that have not ended, in the order seen.</summary>
    public IEnumerable<PendingMessage> Messages => messages.Where(message => !message.HasEnded);

    public IEnumerable<PendingMessage> Enqueued => Messages.Where(message => message.Origin != MessageOrigin.Collected);

    public IEnumerable<MessageSource> Sources => sources.Values;

    /// <summary>The changes that were unsaved when a save of the present messages failed.</summary>
    public Dictionary<IUpdateEntry, EntityChange> FailedRows { get; } = [];

    public void Add(PendingMessage message)
    {
        message.Number = NextNumber++;
        messages.Add(message);
        if (message.Origin == MessageOrigin.Enqueued)
            message.Source?.Enqueued.Add(message);
    }

    public MessageSource SourceOf(IUpdateEntry entry) => Observe(entry) ?? AddSource(entry);

    /// <summary>Looks at all tracked entities, and returns those that have events.</summary>
    public List<MessageSource> Observe()
    {
        List<MessageSource> withEvents = [];
        if (!events.HasCollectors)
            return withEvents;
        // A copy, because the application's function may lazy-load further entities.
        foreach (var entry in entities.All.ToArray())
        {
            if (Observe(entry) is { Events.Count: > 0 } source)
                withEvents.Add(source);
        }
        return withEvents;
    }

    /// <summary>Looks at one entity. Returns null if it has had no message since the last save.</summary>
    public MessageSource? Observe(IUpdateEntry entry)
    {
        var entity = TrackedEntities.EntityOf(entry);
        var raised = events.Read(entity);
        if (!sources.TryGetValue(entity, out var source) && raised.Count == 0)
            return null;
        source ??= AddSource(entry);
        source.Entry = entry;
        Mirror(source, raised);
        return source;
    }

    /// <summary>The context begins to use a transaction. What it holds by now is no work of that transaction.</summary>
    public void Enter(TransactionRecord record)
    {
        if (IsSaving || transaction == record)
            return;
        Leave();
        Observe();
        foreach (var message in Messages.Where(message => message.Span?.Outcome == SpanOutcome.Intact))
            message.Span = null;
        transaction = record;
        record.SpanEnding += OnSpanEnding;
    }

    public void Leave()
    {
        transaction?.SpanEnding -= OnSpanEnding;
        transaction = null;
    }

    public void SaveFailed()
    {
        foreach (var message in Messages)
        {
            UpdateChange(message);
            message.HasFailed = true;
        }
        foreach (var row in IsEmpty ? [] : entities.All.Where(EntityChange.IsWritten))
            FailedRows.TryAdd(row, EntityChange.Of(row)!);
    }

    /// <summary>A handler or the work of ExecuteInTransactionAsync has failed.</summary>
    public void ManagedWorkFailed()
    {
        Observe();
        SaveFailed();
        RollBack(message => message.Span?.Outcome == SpanOutcome.Intact ? MessageState.Abandoned : message.State);
    }

    /// <summary>Moves on the messages whose span has rolled back. A TransactionScope may end on any thread, so a save calls this too.</summary>
    public void ApplyRollbacks() =>
        RollBack(message =>
            message.Span?.Outcome switch
            {
                SpanOutcome.RolledBack when message.Origin != MessageOrigin.Collected => MessageState.Abandoned,
                SpanOutcome.RolledBack or SpanOutcome.RolledBackToSavepoint => MessageState.RolledBack,
                _ => message.State,
            }
        );

    /// <summary>Forgets all messages and their entities. Every message must have ended.</summary>
    public void Reset()
    {
        if (Messages.FirstOrDefault() is { } left)
            throw new System.Diagnostics.UnreachableException($"{left.Value.GetType().Name} is still {left.State}.");
        messages.Clear();
        sources.Clear();
        FailedRows.Clear();
    }

    private static void UpdateChange(PendingMessage message)
    {
        if (
            message
            is not { State: MessageState.Waiting, Source.Entry: { EntityState: not EntityState.Detached } entry }
        )
            return;
        if (!message.HasFailed)
            message.Change = message.Change?.UpdatedFrom(entry);
        message.Change ??= EntityChange.Of(entry);
    }

    private void OnSpanEnding()
    {
        Observe();
        ApplyRollbacks();
    }

    private void RollBack(Func<PendingMessage, MessageState> stateOf)
    {
        List<IUpdateEntry>? changedRows = null;
        foreach (var message in Messages)
        {
            var next = stateOf(message);
            if (next <= message.State)
                continue;
            UpdateChange(message);
            // Without a change of its own entity, it may describe any other.
            if (message.Change is null)
                message.LeftoverRows = changedRows ??= [.. entities.All.Where(EntityChange.Exists)];
            message.MoveTo(next);
        }
    }

    private MessageSource AddSource(IUpdateEntry entry)
    {
        var entity = TrackedEntities.EntityOf(entry);
        return sources[entity] = new(entry, entity);
    }

    // An event that has left the entity's list stays among the messages, so that the next save can report it.
    private void Mirror(MessageSource source, IReadOnlyList<object> raised)
    {
        List<PendingMessage?> unmatched = [.. source.Events];
        IReadOnlyList<object>? readAgain = null;
        EntityChange? change = null;
        source.Events = new(raised.Count);
        foreach (var (position, value) in raised.Index())
        {
            var message = TakeKnown(position, value);
            if (message is null)
            {
                message = new(value, MessageOrigin.Collected)
                {
                    Source = source,
                    Span = transaction?.Span,
                    Change = change ??= EntityChange.Of(source.Entry),
                    Earlier = EarlierFailure.Take(value, source.Entity),
                };
                Add(message);
            }
            message.Value = value;
            message.Position = position;
            source.Events.Add(message);
        }

        PendingMessage? TakeKnown(int position, object value)
        {
            var index = IsAt(position, value)
                ? position
                : unmatched.FindIndex(known => ReferenceEquals(known?.Value, value));
            if (index < 0)
                return null;
            var found = unmatched[index];
            unmatched[index] = null;
            return found;
        }

        bool IsAt(int position, object value)
        {
            var known = unmatched.ElementAtOrDefault(position)?.Value;
            if (ReferenceEquals(known, value))
                return true;
            if (known?.GetType() != value.GetType())
                return false;
            // A struct or a projection is a new object in each read, so only its position identifies it.
            readAgain ??= events.Read(source.Entity);
            return !ReferenceEquals(readAgain.ElementAtOrDefault(position), value);
        }
    }
}
