namespace Trilha;

/// <summary>Carries messages out of the database, such as to an HTTP API. It is resolved from a new scope for each message.</summary>
public interface IOutboxTransport
{
    /// <summary>Returns once the receiver has the message. A message can come twice, so give the receiver <see cref="MessageContext.MessageId"/> as an idempotency key.</summary>
    Task SendAsync(MessageContext context, CancellationToken cancellationToken);
}
