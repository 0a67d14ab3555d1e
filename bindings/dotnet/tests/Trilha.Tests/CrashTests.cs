namespace Trilha.Tests;

/// <summary>Processes that a handler or a signal kills.</summary>
[Trait("Platform", "Linux")]
public class CrashTests
{
    [Theory]
    [InlineData(Store.Postgres, "failure")]
    [InlineData(Store.Sqlite, "failure")]
    [InlineData(Store.Postgres, "unhandled")]
    [InlineData(Store.Sqlite, "kill")]
    public async Task A_crash_in_a_handler_uses_an_attempt_and_the_next_process_takes_over(Store store, string crash)
    {
        await using App producer = new(store);
        await producer.SendAsync(new Approved(crash));
        using (Worker worker = new(producer.Database))
            Assert.NotEqual(0, await worker.ExitCodeAsync());

        await using App next = new(producer.Database);
        await next.StartRelayAsync();
        await next.DeliveredAsync();
        Assert.Equal([crash], next.Reservations);
        Assert.Equal(2, Assert.Single(next.Calls).Context.Attempt);
        Assert.Contains("relay.suspect", string.Join('\n', next.Log));
        if (crash != "failure") // that process has ended its own lease
            Assert.Contains("relay.took_over", string.Join('\n', next.Log));
    }

    [Fact]
    public async Task A_kill_after_a_commit_with_a_lease_ends_as_one_after_a_claim()
    {
        await using App next = new(Store.Postgres);
        next.Database.Query(SaveLeaseTests.RecordLeases);
        using (Worker saver = new(next.Database, role: "saver"))
            Assert.NotEqual(0, await saver.ExitCodeAsync());
        await next.StartRelayAsync();
        await next.DeliveredAsync();
        Assert.Equal(next.Orders, next.Reservations);
        Assert.Equal(2, Assert.Single(next.Calls).Context.Attempt);
    }
}
