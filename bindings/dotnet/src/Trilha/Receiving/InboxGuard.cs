namespace Trilha;

/// <summary>One call of AddTrilhaInboxGuard.</summary>
internal sealed record GuardDefinition(string Destination, TimeSpan HandlerTimeout, string? SourceSchema);

/// <summary>Turns the end of a delivery into an answer for a broker.</summary>
internal sealed class InboxGuard : IInboxGuard
{
    private static readonly TimeSpan DefaultPause = TimeSpan.FromSeconds(1);

    private readonly TrilhaHost host;
    private readonly Destination destination;
    private readonly InboxReceiver receiver;

    public InboxGuard(TrilhaHost host, GuardDefinition definition)
    {
        this.host = host;
        destination = host.Inbox(definition.Destination, "AddTrilhaInboxGuard");
        receiver = new(host, destination, definition.SourceSchema) { HandlerTimeout = definition.HandlerTimeout };
    }

    public async Task<InboxResult> ReceiveAsync(
        ReadOnlyMemory<byte> cloudEvent,
        CancellationToken cancellationToken = default
    )
    {
        MessageContext message;
        try
        {
            // A broker's client reuses its buffer, and a handler can outlive this call.
            message = receiver.Read(cloudEvent.ToArray());
        }
        catch (FormatException error)
        {
            host.Logger.BodyRejected(destination.Name, error.Message);
            return Reject("MESSAGE_UNREADABLE");
        }
        if (destination.Takes(message))
            return await DeliverAsync(message, cancellationToken).ConfigureAwait(false);

        // During a rolling deployment another replica may have it.
        if (host.IsFirstReport((destination.Name, message.Name, message.Version)))
            host.Logger.NoGuardedHandler(destination.Name, $"{message.Name} {message.Version}");
        return Retry("NO_HANDLER");
    }

    private static InboxResult Reject(string code) => new() { Action = InboxAction.Reject, Code = code };

    private static InboxResult Retry(string code, TimeSpan? pause = null) =>
        new()
        {
            Action = InboxAction.Retry,
            Code = code,
            RetryAfter = pause ?? DefaultPause,
        };

    private async Task<InboxResult> DeliverAsync(MessageContext message, CancellationToken cancellationToken)
    {
        // A mistake in the set-up is thrown, because no delivery would log it.
        await host.AddressesAsync().ConfigureAwait(false);
        try
        {
            return await receiver.TryDeliverAsync(message, cancellationToken).ConfigureAwait(false)
                ? new() { Action = InboxAction.Acknowledge }
                : throw new OperationCanceledException(cancellationToken);
        }
        catch (Exception error)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return error switch
            {
                MessageRejectedException rejected => Reject(rejected.Code),
                DestinationUnavailableException { RetryAfter: { Ticks: > 0 } pause } => Retry("HANDLER_FAILED", pause),
                TrilhaException known => Retry(known.Code),
                _ => Retry("HANDLER_FAILED"),
            };
        }
    }
}
