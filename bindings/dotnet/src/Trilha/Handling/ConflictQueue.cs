using System.Diagnostics.CodeAnalysis;

namespace Trilha;

/// <summary>What a failed call shows of its conflict.</summary>
/// <param name="IsProven">Whether the database saw the other transaction.</param>
/// <param name="ExpectedVersion">A hash of the row and the version that EF Core's save expected. Null for any other conflict.</param>
internal readonly record struct Conflict(bool IsProven, int? ExpectedVersion);

/// <summary>Repeats the deliveries of one destination that had a conflict, for as long as another commit can explain it.</summary>
/// <remarks>
/// Losers repeat one at a time, so that they do not beat each other again. They wait without a handler slot, and a first call never waits for them.
/// A missing row or an outdated version fails in the same way as a lost race, but does so for ever.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "A semaphore needs no disposal unless its wait handle is used.")]
internal sealed class ConflictQueue(TimeProvider clock)
{
    // More than two, because a concurrency token can return to an earlier value.
    private const int UnexplainedMax = 3;

    // A handler that loses every time must fail in the end. The limit on its calls' time applies after RepeatsMin.
    // Both count from the last win of another repeat, which shows that this one may only have been unlucky.
    private const int RepeatsMin = 5;
    private const int RepeatsMax = 50;
    private const int HandoverMsMax = 10;
    private static readonly TimeSpan RepeatTimeMax = TimeSpan.FromSeconds(5);

    // A waiting delivery keeps its lane, so those that may never succeed must not pile up.
    private static readonly TimeSpan UnexplainedWaitMax = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan ContentionMemory = TimeSpan.FromSeconds(5);

    private readonly SemaphoreSlim repeating = new(1);
    private long lastWinAt = long.MinValue;
    private bool lastRepeatWon;

    /// <summary>Runs a delivery until it has no conflict.</summary>
    /// <param name="tryOnce">After a conflict it asks its argument whether it will be repeated. If so it returns false; otherwise it throws.</param>
    /// <param name="slot">The slot that the delivery holds, if any.</param>
    /// <param name="cancellationToken">Ends each wait. The delivery then fails by itself, and reports that.</param>
    public async Task RunAsync(
        Func<Predicate<Conflict>, Task<bool>> tryOnce,
        IHandlerSlot? slot,
        CancellationToken cancellationToken
    )
    {
        Losses losses = new(this, clock);
        var won = await tryOnce(losses.MayRepeat).ConfigureAwait(false);
        while (!won)
        {
            if (slot is not null)
                await slot.LeaveAsync().ConfigureAwait(false);
            var entered = await EnterAsync(losses.WaitMax, cancellationToken).ConfigureAwait(false);
            Task<bool> repeat;
            try
            {
                // Another replica's loser still rolls back, and needs a head start on this queue's next one.
                if (entered && lastRepeatWon)
                    await Task.Delay(Random.Shared.Next(HandoverMsMax), CancellationToken.None).ConfigureAwait(false);
                if (slot is not null)
                    await slot.EnterAsync().ConfigureAwait(false);
                losses.BeginRepeat();
                repeat = tryOnce(losses.MayRepeat);
                // A handler that hangs must not stop the queue.
                await ((Task)repeat)
                    .WaitAsync(cancellationToken)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                lastRepeatWon = repeat is { IsCompletedSuccessfully: true, Result: true };
                if (lastRepeatWon)
                    Volatile.Write(ref lastWinAt, clock.GetTimestamp());
            }
            finally
            {
                if (entered)
                    repeating.Release();
            }
            won = await repeat.ConfigureAwait(false);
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

    /// <summary>The conflicts of one attempt.</summary>
    private sealed class Losses(ConflictQueue queue, TimeProvider clock)
    {
        private readonly long recently =
            clock.GetTimestamp() - (long)(ContentionMemory.TotalSeconds * clock.TimestampFrequency);
        private int? expectedBefore;
        private long seenWinAt = long.MinValue;
        private int repeats;
        private int repeatsBeforeWin;
        private int unexplained;
        private long? repeatStart;
        private TimeSpan repeatTime;

        // Without a version, only repeats that take turns can show a race.
        public TimeSpan WaitMax =>
            expectedBefore is null || unexplained == 0 || HasRaces ? Timeout.InfiniteTimeSpan : UnexplainedWaitMax;

        // A repeat that succeeds shows that this destination's handlers do race.
        private bool HasRaces => Volatile.Read(ref queue.lastWinAt) > recently;

        public void BeginRepeat() => repeatStart = clock.GetTimestamp();

        public bool MayRepeat(Conflict conflict)
        {
            if (repeatStart is { } start)
                (repeatTime, repeatStart) = (repeatTime + clock.GetElapsedTime(start), null);
            // After a real race the next call reads what the winner wrote, and so expects another version.
            var isExplained = conflict.ExpectedVersion is { } expected
                ? expectedBefore is not null && expectedBefore != expected
                : conflict.IsProven || HasRaces;
            expectedBefore = conflict.ExpectedVersion;
            unexplained = isExplained ? 0 : unexplained + 1;
            if (Volatile.Read(ref queue.lastWinAt) is var winAt && winAt != seenWinAt)
                (seenWinAt, repeatsBeforeWin, repeatTime) = (winAt, repeats, TimeSpan.Zero);
            var isSpent =
                repeats == RepeatsMax || (repeats - repeatsBeforeWin >= RepeatsMin && repeatTime > RepeatTimeMax);
            repeats++;
            return unexplained < UnexplainedMax && !isSpent;
        }
    }
}
