namespace Trilha;

/// <summary>Takes messages from your own transport, such as a broker's queue, into one consumer's inbox. Register it with <c>AddTrilhaInboxGuard</c>. It is thread-safe.</summary>
/// <remarks>
/// It runs 16 messages at once, or one on SQLite, and further calls wait. For a message in another format, create a <c>MessageContext</c> with a stable
/// <c>MessageId</c>, and with <c>Name</c>, <c>Origin</c>, <c>Aggregate</c> and <c>Payload</c>, and pass its <c>ToCloudEvent()</c>. Such a message names
/// no predecessor, so do not use an ordered inbox.
/// </remarks>
public interface IInboxGuard
{
    /// <summary>Runs the middleware and the handlers in a new scope, and commits their effect with the inbox row. A failure is logged, and returned.</summary>
    /// <param name="cloudEvent">The result of <see cref="MessageContext.ToCloudEvent"/>. It is not authenticated, so its sender acts for every tenant.</param>
    /// <param name="cancellationToken">Cancels the handlers, and ends the call.</param>
    /// <exception cref="OperationCanceledException">The token was cancelled. Leave the message unacknowledged.</exception>
    Task<InboxResult> ReceiveAsync(ReadOnlyMemory<byte> cloudEvent, CancellationToken cancellationToken = default);
}

/// <summary>What the receiver of a message should answer to its broker.</summary>
public enum InboxAction
{
    /// <summary>Have it delivered again, after <see cref="InboxResult.RetryAfter"/>.</summary>
    Retry,

    /// <summary>Its effect is committed, by this call or an earlier one.</summary>
    Acknowledge,

    /// <summary>No retry can help. Move it to a dead-letter queue, because the inbox keeps no payload.</summary>
    Reject,
}

/// <summary>How a call of <see cref="IInboxGuard.ReceiveAsync"/> ended.</summary>
public sealed class InboxResult
{
    /// <summary>What to do with the message.</summary>
    public required InboxAction Action { get; init; }

    /// <summary>The cause of a retry or a rejection, such as <c>INBOX_CONFLICT</c> for a known id with other content.</summary>
    /// <remarks>
    /// A retry has <c>HANDLER_FAILED</c>, <c>HANDLER_TIMED_OUT</c>, <c>NO_HANDLER</c>, <c>INBOX_HELD</c> or the code of a <c>TrilhaException</c>. A
    /// rejection has <c>INBOX_CONFLICT</c>, <c>MESSAGE_REJECTED</c> or <c>MESSAGE_UNREADABLE</c>.
    /// </remarks>
    public string? Code { get; init; }

    /// <summary>The pause before a retry: one second, unless a <see cref="DestinationUnavailableException"/> names another.</summary>
    public TimeSpan RetryAfter { get; init; }
}
