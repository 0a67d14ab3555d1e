using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;

namespace Trilha;

/// <summary>Lets the deliveries of one destination that lost a race repeat one at a time.</summary>
[SuppressMessage("Design", "CA1001", Justification = "A semaphore needs no disposal unless its wait handle is used.")]
internal sealed class ConflictQueue
{
    // A handler that conflicts every time must fail in the end. The time limit applies after RepeatsMin.
    private const int RepeatsMin = 5;
    private const int RepeatsMax = 50;
    private const int HandoverMsMax = 10;
    private static readonly TimeSpan RepeatTimeMax = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan YieldTimeMax = TimeSpan.FromSeconds(1);

    private readonly SemaphoreSlim repeating = new(1);

    /// <summary>Runs a delivery until it has no conflict.</summary>
    /// <param name="tryOnce">Gets whether it may be repeated. If so, it returns false after a conflict; otherwise it throws.</param>
    /// <param name="cancellationToken">Ends each wait. The delivery then fails by itself, and reports that.</param>
    public async Task RunAsync(Func<bool, Task<bool>> tryOnce, CancellationToken cancellationToken)
    {
        // A new delivery starts while the loser still rolls back, so a backlog would win every race against it.
        if (repeating.CurrentCount == 0 && await EnterAsync(YieldTimeMax, cancellationToken).ConfigureAwait(false))
            repeating.Release();
        if (await tryOnce(true).ConfigureAwait(false))
            return;

        var entered = await EnterAsync(Timeout.InfiniteTimeSpan, cancellationToken).ConfigureAwait(false);
        try
        {
            // For the same reason, another replica's loser needs a head start on this queue's next one.
            await Task.Delay(Random.Shared.Next(HandoverMsMax), CancellationToken.None).ConfigureAwait(false);
            var clock = Stopwatch.StartNew();
            for (var repeat = 1; ; repeat++)
            {
                var isLast =
                    !entered || repeat == RepeatsMax || (repeat >= RepeatsMin && clock.Elapsed > RepeatTimeMax);
                if (await tryOnce(!isLast).ConfigureAwait(false))
                    return;
            }
        }
        finally
        {
            if (entered)
                repeating.Release();
        }
    }

    private async Task<bool> EnterAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        try
        {
            return await repeating.WaitAsync(timeout, cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            return false;
        }
    }
}
