using System.Collections.Concurrent;

namespace Trilha;

/// <summary>Gives CloudEvents to one destination's inbox and handlers, for the webhook endpoint and the inbox guard. Order and retries are the sender's.</summary>
internal sealed class InboxReceiver(TrilhaHost host, Destination destination, string? sourceSchema)
{
    private const int Concurrency = 16;
    private const int RefusedMax = 100_000;

    // A refused handler has run up to its lock, which the sender's retries must not repeat.
    private readonly ConcurrentDictionary<(string Tenant, Guid Id, int Revision), bool> refused = new();

    // A sender has more messages under way than the application's pool should lend to handlers.
    private readonly Lazy<Task<HandlerSlots>> slots = new(async () =>
        (await host.AddressesAsync().ConfigureAwait(false))[destination.Module].Dialect == Dialect.Sqlite
            ? new(1, holdsWriteLock: true)
            : new(Concurrency)
    );

    public TimeSpan SlotTimeout { get; init; } = Timeout.InfiniteTimeSpan;
    public TimeSpan HandlerTimeout { get; init; } = Timeout.InfiniteTimeSpan;

    /// <exception cref="FormatException">Its message quotes nothing of the body.</exception>
    public MessageContext Read(byte[] body)
    {
        var message = CloudEvent.Read(body, destination.Name, origin =>
            sourceSchema
            ?? host.Modules.FirstOrDefault(module => module.StoredName == origin)?.Schema
            ?? ModuleDefinition.DefaultSchema(origin)
        );
        CloudEvent.CheckInboxKey(message, destination.Module.OrderedInbox);
        return message;
    }

    /// <summary>Returns false if no slot became free in time. Throws what the delivery throws.</summary>
    public async Task<bool> TryDeliverAsync(MessageContext message, CancellationToken cancellationToken)
    {
        var key = (message.Tenant, message.MessageId, message.Revision);
        if (refused.ContainsKey(key))
            throw new TrilhaException(HandlerLevels.Code, "The handler was refused. The log has the line to write.");
        var slot = await slots.Value.ConfigureAwait(false);
        using var waiting = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        waiting.CancelAfter(SlotTimeout);
        if (!await slot.EnterAsync(message.TenantId, destination.Name, waiting.Token).ConfigureAwait(false))
            return false;
        try
        {
            await TimedDelivery
                .RunAsync(host, destination, message, HandlerTimeout, cancellationToken)
                .ConfigureAwait(false);
            return true;
        }
        catch (TrilhaException error) when (HandlerLevels.IsRefusal(error) && refused.Count < RefusedMax)
        {
            refused[key] = true;
            throw;
        }
        finally
        {
            await slot.LeaveAsync(message.TenantId).ConfigureAwait(false);
        }
    }
}
