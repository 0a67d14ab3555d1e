namespace Trilha;

/// <summary>Applies a message to its module's database. It is resolved from a new scope for each message.</summary>
/// <remarks>Handlers of different aggregates run at once. Give a row that they share a concurrency token: a handler that loses the race is then repeated.</remarks>
public interface IMessageHandler<in TMessage>
{
    /// <summary>Changes the module's data. Trilha then saves, and commits with the inbox row. An exception rolls back, and the message is tried again.</summary>
    /// <param name="message">The message.</param>
    /// <param name="context">Its identity, tenant and transaction.</param>
    /// <param name="cancellationToken">Cancelled at the handler's time limit, and at the deadline of a shutdown.</param>
    Task HandleAsync(TMessage message, MessageContext context, CancellationToken cancellationToken);
}
