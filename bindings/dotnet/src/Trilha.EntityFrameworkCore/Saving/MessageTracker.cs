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
    private readonly Dictionary<IUpdateEntry, HashSet<WorkRow>> workRows = [];

    // The changes that were reset while a message without a change of its own waited, each with the number of the next message then.
    private readonly List<(WorkRow Row, List<IUpdateEntry> Holders, long Before)> resets = [];

    // The rows that were added meanwhile, each with the number of the next message then.
    private readonly Dictionary<IUpdateEntry, long> added = [];
    private TransactionRecord? transaction;
    private bool hasUnlinked;

    // From the moment when the application's interceptors get a save, until that save ends.
    private InterceptedSave? intercepted;

    /// <summary>Raised at the first sight of an event.</summary>
    public event Action<PendingMessage>? Noticed;

    /// <summary>The number that the next message gets.</summary>
    public long NextNumber { get; private set; }

    /// <summary>Set while EF Core writes and accepts changes. Its state changes and savepoints then undo nothing.</summary>
    public bool IsSaving { get; set; }

    public bool IsEmpty => messages.Count == 0;

    /// <summary>Those that have not ended, in the order seen.</summary>
    public IEnumerable<PendingMessage> Messages => messages.Where(message => !message.HasEnded);

    public IEnumerable<PendingMessage> Enqueued => Messages.Where(message => message.Origin != MessageOrigin.Collected);

    public IEnumerable<MessageSource> Sources => sources.Values;

    public IEnumerable<WorkRow> WorkRows => workRows.Values.SelectMany(rows => rows);

    public IEnumerable<WorkRow> RowsOf(IUpdateEntry entry) => workRows.GetValueOrDefault(entry) ?? [];

    public void Add(PendingMessage message)
    {
        message.Number = NextNumber++;
        message.IsFromInterceptor = intercepted is not null && message.Origin == MessageOrigin.Collected;
        messages.Add(message);
        hasUnlinked |= message is { Origin: not MessageOrigin.Collected, Change: null };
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

    public void SetWork(PendingMessage message, MessageWork work)
    {
        message.Work = work;
        // Rows that many messages share are noted once.
        if (work is { Anchor: null, Rows: [var first, .., var last] } && IsNoted(first) && IsNoted(last))
            return;
        foreach (var row in work.Rows)
            Note(row);

        bool IsNoted(WorkRow row) => RowsOf(row.Entry).Contains(row);
    }

    public void Added(IUpdateEntry entry)
    {
        if (hasUnlinked)
            added[entry] = NextNumber;
    }

    public void AddReset(WorkRow row, List<IUpdateEntry> holders)
    {
        if (!hasUnlinked)
            return;
        resets.Add((row, holders, NextNumber));
        Note(row);
    }

    /// <summary>Gives the changes that were reset to the messages without a change of their own. Any that was reset after such a message may be its change.</summary>
    public void ApplyResets()
    {
        resets.RemoveAll(reset => reset.Row.IsTakenUp);
        if (resets.Count == 0)
            return;
        WorkFinder finder = new(entities, NextNumber);
        foreach (var message in Enqueued.Where(each => each.Work is null && each.Number < resets[^1].Before))
        {
            var later = resets.FindAll(reset => reset.Before > message.Number);
            var anchor = finder.AnchorOf(message)
                ?? later
                    .Select(reset => reset.Row.Entry)
                    .FirstOrDefault(entry => message.Named is { } key && WorkFinder.Names(key, entry));
            // A row that came and went after the message leaves the context as the message found it.
            later.RemoveAll(reset =>
                reset.Row.Entry != anchor
                && (
                    reset.Row.IsLeftOutOfGraph
                    || (
                        reset.Row.Change.Kind == EntityState.Added
                        && added.GetValueOrDefault(reset.Row.Entry) > message.Number
                    )
                )
            );
            var own = later.FindAll(reset => reset.Row.Entry == anchor || reset.Holders.Contains(anchor!));
            var present = anchor is null ? null : finder.Of(anchor, entities.ChangeOf(anchor));
            if (own.Count > 0)
            {
                var rows = own.ConvertAll(reset => reset.Row);
                rows.AddRange(present?.Rows.FindAll(row => !rows.Exists(reset => reset.Entry == row.Entry)) ?? []);
                SetWork(message, new(rows, anchor, own[0].Before));
            }
            else if (present is null && later.Count > 0)
            {
                SetWork(message, new(later.ConvertAll(reset => reset.Row), null, later[0].Before));
            }
        }
        resets.Clear();
    }

    /// <summary>Notes the work of these messages, unless an earlier failure or a reset has.</summary>
    public void NoteWork(IEnumerable<PendingMessage> concerned)
    {
        List<PendingMessage> lacking = [.. concerned];
        if (lacking.Count == 0)
            return;
        ApplyResets();
        WorkFinder finder = new(entities, NextNumber);
        foreach (var message in lacking.Where(LacksWork))
        {
            var anchor = finder.AnchorOf(message);
            if (anchor is { EntityState: not EntityState.Detached })
                message.Change = message.Source is null ? null : OwnChangeOf(message, anchor);
            var work = anchor is null ? null : finder.Of(anchor, message.Change ?? entities.ChangeOf(anchor));
            SetWork(message, work ?? finder.Everything);
        }

        // After Attach() and Update(), or a soft delete, the work has gone on.
        static bool LacksWork(PendingMessage message) =>
            message.Work is not { } work
            || (!message.HasFailedOrRolledBack && (work.Own?.IsTakenUp ?? work.Rows.TrueForAll(row => row.IsTakenUp)));
    }

    /// <param name="wasRefused">Whether the save wrote nothing. A message that had a setback must then get the same answer from the next.</param>
    public void SaveFailed(bool wasRefused)
    {
        List<PendingMessage> first = [.. Messages.Where(message => message.Work is null)];
        Fail(wasRefused ? first : [.. Messages], message => message.HasFailed = true);
        // What interceptors set beside a message of their own may be that message's change. What they set in a later save may take a change back.
        if (intercepted?.FirstNumber == NextNumber)
        {
            foreach (var row in first.Select(message => message.Work!.Rows).Distinct().SelectMany(rows => rows))
                row.FailedAfter(intercepted);
        }
        intercepted = null;
    }

    /// <summary>A handler or the work of ExecuteInTransactionAsync has failed.</summary>
    public void ManagedWorkFailed()
    {
        Observe();
        RollBack(message => message.Span?.Outcome == SpanOutcome.Intact ? MessageState.Abandoned : message.State);
        Fail([.. Messages.Where(message => message.Span is null)], message => message.HasFailed = true);
    }

    /// <summary>A TransactionScope has rolled back at an unknown moment, so an event has only the change with which it was first seen.</summary>
    public void ScopeRolledBack()
    {
        WorkFinder finder = new(entities, NextNumber);
        foreach (
            var message in Messages.Where(each =>
                each is { Origin: MessageOrigin.Collected, Work: null, Change: not null }
            )
        )
        {
            var next = message.Source!.Events.Find(other =>
                other.Number > message.Number && other.Change != message.Change
            );
            SetWork(
                message,
                finder.Of(message.Source.Entry, message.Change)! with
                {
                    Before = next?.Number ?? NextNumber,
                }
            );
            message.HasFailed = true;
        }
    }

    public void HandedToInterceptors() =>
        intercepted = new(
            NextNumber,
            IsEmpty ? [] : entities.Modified.Concat(workRows.Keys.Where(row => row.EntityState != EntityState.Detached))
        );

    public void PassedInterceptors()
    {
        if (intercepted is null || workRows.Count == 0)
            return;
        foreach (var row in WorkRows)
            row.RetriedAfter(intercepted);
    }

    public void LeftInterceptors() => intercepted = null;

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
        workRows.Clear();
        resets.Clear();
        added.Clear();
        hasUnlinked = false;
        intercepted = null;
    }

    private EntityChange? OwnChangeOf(PendingMessage message, IUpdateEntry entry)
    {
        var change = message.Change?.UpdatedFrom(entry, isReset: false);
        if (change is not null && message.Origin == MessageOrigin.Enqueued)
            return change.WithLaterProperties(entry);
        return change ?? entities.ChangeOf(entry);
    }

    private void Note(WorkRow row)
    {
        if (!workRows.TryGetValue(row.Entry, out var rows))
            workRows[row.Entry] = rows = [];
        rows.Add(row);
    }

    private void Fail(List<PendingMessage> failed, Action<PendingMessage> mark)
    {
        NoteWork(failed);
        failed.ForEach(mark);
        foreach (var row in failed.Select(message => message.Work!.Rows).Distinct().SelectMany(rows => rows))
            row.HasFailed = true;
    }

    private void OnSpanEnding()
    {
        Observe();
        ApplyRollbacks();
    }

    private void RollBack(Func<PendingMessage, MessageState> stateOf)
    {
        if (!messages.Exists(IsConcerned))
            return;
        entities.DetectHiddenChanges();
        var concerned = messages.FindAll(IsConcerned);
        Fail(concerned, message => message.MoveTo(stateOf(message)));
        // The application's own SQL has rolled back too.
        foreach (var row in concerned.Select(message => message.Work!.Rows).Distinct().SelectMany(rows => rows))
            row.Stored = null;

        bool IsConcerned(PendingMessage message) => stateOf(message) > message.State;
    }

    // The entity has lost its original values, so the event's change is the one that it had before.
    private void Resume(PendingMessage message, EarlierFailure earlier)
    {
        var entry = message.Source!.Entry;
        if (earlier.HasEnded)
        {
            message.MoveTo(MessageState.Ended);
            return;
        }
        if (earlier is { IsGivenUp: false, Change.Kind: EntityState.Added })
            return;
        message.Change = earlier.Change?.IsOfModel(entry) == true ? earlier.Change : EntityChange.WholeRowOf(entry);
        message.HasFailed = earlier.IsGivenUp;
        WorkRow row = new(entry, message.Change) { WasReset = true, HasFailed = earlier.IsGivenUp };
        SetWork(message, new([row], entry, earlier.CountAfter + NextNumber));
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
        List<PendingMessage>? noticed = null;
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
                    Change = change ??= entities.ChangeOf(source.Entry),
                };
                Add(message);
                if (EarlierFailure.Take(value, source.Entity) is { } earlier)
                    Resume(message, earlier);
                (noticed ??= []).Add(message);
            }
            message.Value = value;
            message.Position = position;
            source.Events.Add(message);
        }
        if (Noticed is not null)
            noticed?.ForEach(Noticed);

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
