using System.Diagnostics;

namespace Trilha;

/// <summary>Runs a delivery that no relay watches. At the time limit or a cancellation it is abandoned, even if its handler hangs.</summary>
internal static class TimedDelivery
{
    public static readonly TimeSpan DefaultTimeout = TimeSpan.FromSeconds(30);

    public static async Task RunAsync(
        TrilhaHost host,
        Destination destination,
        MessageContext message,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        if (!Debugger.IsAttached)
            limit.CancelAfter(timeout);
        // Its own source, because a handler can outlive this call.
        CancellationTokenSource abandoned = new();
        using var link = limit.Token.Register(() => _ = abandoned.CancelAsync());
        try
        {
            await new Delivery(host, destination, message, abandoned.Token) { Abandoned = abandoned.Token }
                .RunDetachedAsync()
                .WaitAsync(abandoned.Token)
                .ConfigureAwait(false);
        }
        catch (OperationCanceledException error)
            when (limit.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            throw new TrilhaException(
                "HANDLER_TIMED_OUT",
                "The handler passed its time limit.",
                error,
                isTransient: true
            );
        }
    }
}
