namespace Trilha.Tests;

/// <summary>The pauses of SQLite's handlers, on a simulated clock whose unit is a millisecond.</summary>
public class HandlerPauseTests
{
    private const int RetryMs = 150,
        SettledMs = 15_000,
        EndMs = 30_000;

    [Theory]
    [InlineData(1, 1, 0.47)]
    [InlineData(20, 2, 0.6)]
    public void A_backlog_keeps_its_share_of_the_time_and_other_writers_need_few_retries(
        int handlerMs,
        int retries,
        double share
    )
    {
        var locked = Run(startMs: 0, handlerMs, idleMs: 0).Locked;

        Assert.InRange(locked[SettledMs..EndMs].Average(each => each ? 1.0 : 0), share, 1);
        Assert.Equal(retries, MostRetries(locked));
    }

    [Fact]
    public void Quick_handlers_of_two_processes_pause_together()
    {
        var (first, second) = (Run(startMs: 0, 1, idleMs: 0).Locked, Run(startMs: 130, 2, idleMs: 0).Locked);

        Assert.Equal(1, MostRetries([.. first.Zip(second, (one, other) => one || other)]));
    }

    [Theory]
    [InlineData(2, 38, false)]
    [InlineData(10, 10, true)]
    public void Handlers_pause_only_if_they_keep_the_file_busy(int handlerMs, int idleMs, bool pauses) =>
        Assert.Equal(pauses, Run(startMs: 0, handlerMs, idleMs).Pauses > 0);

    private static (bool[] Locked, int Pauses) Run(int startMs, int handlerMs, int idleMs)
    {
        HandlerPauses pauses = new();
        var (locked, count) = (new bool[2 * EndMs], 0);
        for (var now = startMs; now < EndMs; )
        {
            pauses.NoteStart(TimeSpan.FromMilliseconds(now));
            Array.Fill(locked, true, now, handlerMs);
            now += handlerMs;
            var pauseMs = (int)pauses.NoteEnd(TimeSpan.FromMilliseconds(now)).TotalMilliseconds;
            count += Math.Sign(pauseMs);
            now += Math.Max(pauseMs, idleMs);
        }
        return (locked, count);
    }

    private static int MostRetries(bool[] locked) =>
        Enumerable
            .Range(SettledMs, EndMs - SettledMs)
            .Max(first => Enumerable.Range(0, EndMs / RetryMs).First(retry => !locked[first + (retry * RetryMs)]));
}
