using System.Diagnostics;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>What has happened to a message's transaction.</summary>
/// <remarks>A message only moves down this list. <see cref="MessageTracker"/> moves it while it waits, and <see cref="SaveRules"/> says how a save ends it.</remarks>
internal enum MessageState
{
    /// <summary>It has none, or that is intact.</summary>
    Waiting,

    /// <summary>Its transaction or savepoint rolled back. The change is still in memory, and may be saved.</summary>
    RolledBack,

    /// <summary>Its managed transaction failed, or the transaction in which it was enqueued rolled back.</summary>
    Abandoned,

    /// <summary>It was stored, or discarded.</summary>
    Ended,
}

internal enum MessageOrigin
{
    /// <summary>An event that CollectFrom found in an entity.</summary>
    Collected,
    Enqueued,
    Audit,
}

/// <summary>An event, an enqueued message or an audit entry, from Trilha's first sight of it to its end.</summary>
internal sealed class PendingMessage(object value, MessageOrigin origin)
{
    // Taken at once, because it may include a key that the save generates.
    private readonly object? auditSubject = (value as AuditEntry)?.Subject;

    public object Value { get; set; } = value;
    public MessageOrigin Origin => origin;
    public MessageState State { get; private set; }
    public bool HasEnded => State == MessageState.Ended;

    /// <summary>Its aggregate, if that is an entity.</summary>
    public MessageSource? Source { get; init; }

    /// <summary>Its aggregate, if that is a plain key.</summary>
    public AggregateKey? Key { get; init; }

    /// <summary>Its plain key, or the entity of an audit entry. Either may name a tracked row.</summary>
    public AggregateKey? Named => Key ?? (Value as AuditEntry)?.ChangedEntity;

    /// <summary>Equal for two messages if the later one may be a repetition of the earlier one. It has the entry, because a source ends with each save.</summary>
    public object Subject => auditSubject ?? (Value.GetType(), Source?.Entry, Key);

    /// <summary>An event gets them in each save, and any other message when it is added.</summary>
    public MessageHeaders? Headers { get; set; }

    /// <summary>How many events its entity had raised before it.</summary>
    public int Position { get; set; } = int.MaxValue;

    /// <summary>How many messages the context had seen before it.</summary>
    public long Number { get; set; }

    /// <summary>The part of a transaction in which it was first seen.</summary>
    public TransactionSpan? Span { get; set; }

    /// <summary>The unsaved change that its entity had when it was first seen, or else when its work failed.</summary>
    public EntityChange? Change { get; set; }

    /// <summary>Null until a failure, a rollback or a reset concerns it.</summary>
    public MessageWork? Work { get; set; }

    /// <summary>Whether the application got an exception from the save that should store it.</summary>
    public bool HasFailed { get; set; }

    /// <summary>Whether its event was first seen after the application's interceptors, which may raise it again in each save.</summary>
    public bool IsFromInterceptor { get; set; }

    /// <summary>Whether a dispatcher may have found it: in ChangeTracker.Entries(), or as an interceptor of a save.</summary>
    public bool WasExposed { get; set; }

    /// <summary>Whether a save was refused because it was cleared. A later change of its row does not give it up.</summary>
    public bool WasMissed { get; set; }

    /// <summary>The options with which it was enqueued.</summary>
    public EnqueueOptions? Options { get; init; }

    /// <summary>For a new row, what the query filters compared its columns with at the enqueue.</summary>
    public ILookup<IProperty, string?>? FilterValues { get; init; }

    public bool HasFailedOrRolledBack => HasFailed || State != MessageState.Waiting;

    public bool IsGivenUp =>
        HasFailedOrRolledBack || Work?.Own is { IsUndone: true, Stored: null or ChangeExtent.Nothing };

    /// <summary>Whether it is an event that has left its entity's list.</summary>
    public bool IsCleared => origin == MessageOrigin.Collected && Source!.Events.ElementAtOrDefault(Position) != this;

    public void MoveTo(MessageState next)
    {
        if (next <= State)
            throw new UnreachableException($"{Value.GetType().Name} cannot go from {State} to {next}.");
        State = next;
    }

    /// <summary>Whether it says the same as an earlier message of its subject.</summary>
    /// <param name="earlier">That message.</param>
    /// <param name="isSameChange">Whether their entity still has the earlier one's change, so that a new id or time means no new work.</param>
    public bool Repeats(PendingMessage earlier, bool isSameChange) =>
        (
            origin == MessageOrigin.Audit
            || Value.Equals(earlier.Value)
            || (isSameChange && MessageLikeness.DifferOnlyInStamps(Value, earlier.Value))
        ) && (origin == MessageOrigin.Collected || Headers!.TenantId == earlier.Headers?.TenantId);
}

/// <summary>An entity that has pending messages.</summary>
internal sealed class MessageSource(IUpdateEntry entry, object entity)
{
    public object Entity => entity;

    /// <summary>EF Core gives an entity a new entry each time that it begins to track it.</summary>
    public IUpdateEntry Entry { get; set; } = entry;

    /// <summary>Mirrors the entity's own list. That can only be cleared as a whole, so it may hold dropped events.</summary>
    public List<PendingMessage> Events { get; set; } = [];

    public List<PendingMessage> Enqueued { get; } = [];

    public IEnumerable<PendingMessage> Messages => Events.Concat(Enqueued).Where(message => !message.HasEnded);

    public void Expose() => Events.ForEach(message => message.WasExposed = true);
}
