namespace Trilha;

/// <summary>Decides when handlers leave a SQLite file to the writers that Trilha does not know, such as another process.</summary>
/// <remarks>
/// Microsoft.Data.Sqlite tries a locked file every 150 ms, and nothing shows that it waits. So a slice of busy handlers is followed by a longer pause than that.
/// A pause helps only if the handlers of all processes make it together, so pauses begin at the multiples of a period on the machine's clock.
/// It reads no clock, and the holder of the one slot calls it.
/// </remarks>
internal sealed class HandlerPauses
{
    /// <summary>Longer than the 150 ms after which Microsoft.Data.Sqlite tries a locked file again.</summary>
    public static readonly TimeSpan RetryGap = TimeSpan.FromMilliseconds(170);

    private static readonly TimeSpan SliceMax = TimeSpan.FromMilliseconds(300);

    // Quick handlers get half of the time, so that a writer's second try succeeds. Slower ones would lose too much by that.
    private static readonly TimeSpan QuickHandler = TimeSpan.FromMilliseconds(5);
    private static readonly Rhythm Quick = new(TimeSpan.FromMilliseconds(300), TimeSpan.FromMilliseconds(155));

    // Its period is less than a slice and a pause, which makes a late pause come earlier in each round.
    private static readonly Rhythm Slow = new(TimeSpan.FromMilliseconds(450), RetryGap);

    private Rhythm? pausedIn;
    private TimeSpan sliceStart,
        sliceEnd,
        handlerStart,
        busy;
    private TimeSpan? lastEnd;
    private int handlers;

    public void NoteStart(TimeSpan now)
    {
        if (pausedIn is not null && now - lastEnd < pausedIn.Period)
            BeginSlice(now, Math.Min(SliceMax.Ticks, pausedIn.Period.Ticks - (now.Ticks % pausedIn.Period.Ticks)));
        else if (lastEnd is null || now - lastEnd > RetryGap)
            BeginSlice(now, SliceMax.Ticks);
        handlerStart = now;
    }

    /// <summary>Returns how long the next handler must wait.</summary>
    public TimeSpan NoteEnd(TimeSpan now)
    {
        (lastEnd, busy, handlers) = (now, busy + (now - handlerStart), handlers + 1);
        if (now < sliceEnd)
            return TimeSpan.Zero;
        // Under light traffic most tries find the file free.
        if (busy * 3 < now - sliceStart)
        {
            BeginSlice(now, SliceMax.Ticks);
            return TimeSpan.Zero;
        }
        pausedIn = busy < QuickHandler * handlers ? Quick : Slow;
        return pausedIn.Pause;
    }

    private void BeginSlice(TimeSpan now, long ticks) =>
        (pausedIn, sliceStart, sliceEnd, busy, handlers) = (null, now, now + new TimeSpan(ticks), TimeSpan.Zero, 0);

    private sealed record Rhythm(TimeSpan Period, TimeSpan Pause);
}
