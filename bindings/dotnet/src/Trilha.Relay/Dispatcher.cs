using System.Collections.Concurrent;
using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace Trilha;

/// <summary>Runs the deliveries that the C library offers, and reports how they ended. Claims, leases, order and retries are the library's.</summary>
internal sealed class Dispatcher(
    TrilhaHost host,
    RelayHandle handle,
    IReadOnlyDictionary<string, HandlerSlots> slots,
    CancellationToken stopping
)
{
    private readonly ConcurrentDictionary<ulong, Call> calls = new();
    private readonly ConditionalWeakTable<Receiver, InboxLookahead> lookaheads = [];

    /// <summary>The ends of the handlers that still run.</summary>
    public List<Task> Running => [.. calls.Values.Select(call => call.Ended.Task)];

    public void Start(ulong id, Receiver receiver, MessageContext message)
    {
        var destination = receiver.Destination;
        if (!destination.Takes(message) && !receiver.Guests.Exists(guest => guest.Takes(message)))
        {
            handle.Acknowledge(
                id,
                new($"no handler for {message.Name} {message.Version}", Outcome: Native.Outcome.NoHandler)
            );
            if (host.IsFirstReport((destination.Name, message.Name, message.Version)))
                host.Logger.NoHandler($"{message.Name} {message.Version}", destination.Name);
            return;
        }
        var lookahead = lookaheads.GetOrCreateValue(receiver);
        if (InboxEntry.IsWorthAsking(destination, message))
            lookahead.Add(message);
        var call = calls[id] = new(new(), new(), new(TaskCreationOptions.RunContinuationsAsynchronously), lookahead);
        _ = RunInSlotAsync(id, receiver, message, call);
    }

    /// <summary>Cancels a handler's token. Its callbacks run on the thread pool.</summary>
    public void Cancel(ulong id, bool abandoned)
    {
        if (!calls.TryGetValue(id, out var call))
            return;
        if (abandoned)
            _ = call.Abandoned.CancelAsync();
        _ = call.Cancellation.CancelAsync();
    }

    private static Failure Describe(Exception error, MessageContext message, bool overdue)
    {
        var masked = MaskedException.Of(error, message.Payload.Span);
        var text = masked.InnerException is null
            ? masked.Message
            : $"{masked.Message} ---> {masked.GetBaseException().Message}";
        return error switch
        {
            MessageRejectedException rejected => new(text, rejected.Code, Permanent: true),
            DestinationUnavailableException down => new(
                text,
                Outcome: Native.Outcome.DestinationDown,
                RetryAfter: down.RetryAfter
            ),
            _ when HandlerLevels.IsRefusal(error) => new(text, Outcome: Native.Outcome.LevelRequired),
            TrilhaException known => new(text, known.Code),
            _ => new(text, overdue ? "HANDLER_TIMED_OUT" : null),
        };
    }

    private async Task RunInSlotAsync(ulong id, Receiver receiver, MessageContext message, Call call)
    {
        try
        {
            Slot slot = new(handle, id, slots[receiver.SlotsOf], message, stopping, call.Cancellation.Token)
            {
                TimeoutMs = receiver.TimeoutMsOf(message),
            };
            // A handler that hangs for good gives up its slot when the library gives up on it.
            var handler = Task.Run(() => HandleAsync(id, receiver, message, call, slot), CancellationToken.None);
            await handler.WaitAsync(call.Abandoned.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await slot.ReleaseAsync().ConfigureAwait(false);
            await handler.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await slot.ReleaseAsync().ConfigureAwait(false);
        }
        finally
        {
            call.Lookahead.Remove(message);
            calls.TryRemove(id, out _);
            call.Ended.SetResult();
        }
    }

    private async Task HandleAsync(ulong id, Receiver receiver, MessageContext message, Call call, Slot slot)
    {
        var destination = receiver.Destination;
        Failure? failure = null;
        // A middleware may fail after the commit, and a guest's commit is not the last.
        message
            .Lease
            ?.EndsWithCommit =
                destination.Module.Middleware.Count == 0 && !receiver.Guests.Exists(guest => guest.Takes(message));
        try
        {
            await slot.EnterAsync().ConfigureAwait(false);
            // Guests come first: another build takes the destination's own inbox row to stand for them too.
            foreach (var guest in receiver.Guests)
            {
                if (guest.Takes(message))
                    await DeliverAsync(destination = guest, message, call, slot, lookahead: null).ConfigureAwait(false);
            }
            destination = receiver.Destination;
            await DeliverAsync(destination, message, call, slot, call.Lookahead).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (slot.IsRefused)
        {
            handle.Withdraw(id);
            return;
        }
        catch (Exception) when (IsHostDisposed())
        {
            // This gives back every delivery.
            handle.Shutdown(TimeSpan.Zero);
            handle.Withdraw(id);
            return;
        }
        catch (Exception error)
        {
            failure = Describe(error, message, call.Cancellation.IsCancellationRequested) with
            {
                Cause = FailureCause.Of(error, destination, message),
            };
            if (failure.Code == "HANDLER_TIMED_OUT" && !stopping.IsCancellationRequested)
                host.Logger.HandlerTimedOut(destination.Name, message.Name, message.MessageId, message.Origin);
        }
        if (message.Lease is { Settlement: not Settlement.None } lease)
            handle.NoteSettled(id, isConfirmed: lease.Settlement == Settlement.Confirmed);
        handle.Acknowledge(id, failure);
    }

    private Task DeliverAsync(
        Destination destination,
        MessageContext message,
        Call call,
        Slot slot,
        InboxLookahead? lookahead
    ) =>
        new Delivery(host, destination, message, call.Cancellation.Token)
        {
            Abandoned = call.Abandoned.Token,
            Slot = slot,
            Lookahead = lookahead,
        }.RunAsync(() =>
            (stopping.IsCancellationRequested && call.Abandoned.IsCancellationRequested) || IsHostDisposed()
        );

    // A host that is disposed without being stopped refuses its services before the relay's own disposal.
    private bool IsHostDisposed()
    {
        try
        {
            host.Scopes.CreateScope().Dispose();
            return false;
        }
        catch (ObjectDisposedException)
        {
            return true;
        }
    }

    /// <summary>One delivery's use of a slot. Its time limit runs only while it has the slot.</summary>
    private sealed class Slot(
        RelayHandle handle,
        ulong id,
        HandlerSlots slots,
        MessageContext message,
        CancellationToken stopping,
        CancellationToken cancellation
    ) : IHandlerSlot
    {
        private bool isHeld;

        public long? TimeoutMs { get; init; }

        /// <summary>Whether the relay stopped, or ended the delivery, before it got the slot.</summary>
        public bool IsRefused { get; private set; }

        public async Task EnterAsync()
        {
            using var waiting = CancellationTokenSource.CreateLinkedTokenSource(stopping, cancellation);
            var entered =
                !waiting.IsCancellationRequested
                && await slots.EnterAsync(message.TenantId, message.Destination, waiting.Token).ConfigureAwait(false);
            Volatile.Write(ref isHeld, entered);
            IsRefused = !entered || !handle.Begin(id, unlimited: Debugger.IsAttached, TimeoutMs);
            if (IsRefused)
                throw new OperationCanceledException();
        }

        public Task LeaveAsync()
        {
            handle.Begin(id, unlimited: true);
            return ReleaseAsync();
        }

        public Task ReleaseAsync() =>
            Interlocked.Exchange(ref isHeld, false) ? slots.LeaveAsync(message.TenantId) : Task.CompletedTask;
    }

    private sealed record Call(
        CancellationTokenSource Cancellation,
        CancellationTokenSource Abandoned,
        TaskCompletionSource Ended,
        InboxLookahead Lookahead
    );
}
