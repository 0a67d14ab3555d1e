using System.Text.Json.Serialization;

namespace Trilha;

/// <summary>The state of a message at one destination. Only the last two let its aggregate's later messages pass.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<MessageStatus>))]
public enum MessageStatus
{
    /// <summary>It waits for a relay, or for an earlier message.</summary>
    Pending,

    /// <summary>A relay has claimed it.</summary>
    Dispatching,

    /// <summary>An attempt failed, and it will be tried again.</summary>
    Failed,

    /// <summary>It waits for an operator.</summary>
    DeadLettered,

    /// <summary>The destination accepted it.</summary>
    Dispatched,

    /// <summary>An operator gave it up.</summary>
    Discarded,
}

/// <summary>An aggregate's undelivered messages for one destination: the first of them, and how many are <c>Behind</c> it. <c>Held</c> says why it waits without using attempts.</summary>
public sealed record OutboxLane(
    string Destination,
    string TenantId,
    string AggregateType,
    string AggregateKey,
    MessageStatus Status,
    Guid MessageId,
    string MessageType,
    long Attempts,
    long Behind,
    string? ErrorCode,
    string? Held,
    DateTimeOffset? DueAt,
    DateTimeOffset? FailedAt,
    string Place
);

/// <summary>A stored message, without its payload.</summary>
public sealed record OutboxMessage(
    Guid MessageId,
    string MessageType,
    string Version,
    string TenantId,
    string? CompanyId,
    string AggregateType,
    string AggregateKey,
    Guid CorrelationId,
    DateTimeOffset OccurredAt,
    int Revision,
    IReadOnlyList<OutboxDelivery> Deliveries,
    IReadOnlyList<OutboxAttempt> Attempts,
    IReadOnlyList<OutboxReceipt> Receipts
);

/// <summary>A message at one destination. <c>DispatchedAt</c> is the transport's acknowledgement, and the other two times come from receipts.</summary>
public sealed record OutboxDelivery(
    string Destination,
    MessageStatus Status,
    long Attempts,
    DateTimeOffset? DispatchedAt,
    DateTimeOffset? ReceivedAt,
    DateTimeOffset? AppliedAt
);

/// <summary>A failed attempt. A handler's own error text can quote the payload, so only <see cref="MessageOperator.RevealErrorsAsync"/> returns it.</summary>
public sealed record OutboxAttempt(
    string Destination,
    long Attempt,
    DateTimeOffset At,
    string? ErrorCode,
    string? ErrorText
);

/// <summary>A stored <see cref="Receipt"/>.</summary>
public sealed record OutboxReceipt(
    string Destination,
    ReceiptFact Fact,
    int Revision,
    string? OperationId,
    DateTimeOffset StatedAt,
    string User,
    string? Note
);
