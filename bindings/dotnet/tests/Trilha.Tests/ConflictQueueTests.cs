namespace Trilha.Tests;

public class ConflictQueueTests
{
    private const int WinningCall = 9;
    private static readonly Conflict Race = new(IsProven: true, null);

    [Fact]
    public async Task A_slow_loser_runs_out_of_time_only_while_no_other_repeat_wins()
    {
        var calls = await Task.WhenAll(CountCallsAsync(othersWin: true), CountCallsAsync(othersWin: false));
        Assert.Equal([WinningCall, 6], calls);
    }

    private static async Task<int> CountCallsAsync(bool othersWin)
    {
        StillClock clock = new();
        ConflictQueue queue = new(clock);
        List<Task> others = [];
        var calls = 0;
        await queue.RunAsync(CallAsync, null, CancellationToken.None);
        await Task.WhenAll(others);
        return calls;

        Task<bool> CallAsync(Predicate<Conflict> mayRepeat)
        {
            clock.Advance(++calls == 2 ? 5100 : 1);
            if (othersWin)
                others.Add(LoseOnceAsync(queue));
            return Task.FromResult(calls == WinningCall || !mayRepeat(Race));
        }
    }

    private static Task LoseOnceAsync(ConflictQueue queue)
    {
        var calls = 0;
        return queue.RunAsync(
            mayRepeat => Task.FromResult(++calls > 1 || !mayRepeat(Race)),
            null,
            CancellationToken.None
        );
    }
}
