namespace Invoices;

/// <summary>An outbox message. The payload has exactly the bytes that were enqueued.</summary>
internal sealed record Message(Guid Id, string TenantId, byte[] Payload);

/// <summary>Gets each message at least once, in a new scope. Any exception but the one below causes a retry.</summary>
internal interface IMessageHandler
{
    Task HandleAsync(Message message, CancellationToken cancellationToken);
}

/// <summary>No retry can help, so the message becomes a dead letter.</summary>
internal sealed class MessageRefusedException(string reason) : Exception(reason);
