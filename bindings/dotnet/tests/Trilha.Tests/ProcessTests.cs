namespace Trilha.Tests;

/// <summary>Processes that stop, exit or hang.</summary>
[Trait("Platform", "Linux")]
public class ProcessTests
{
    [Theory]
    [InlineData(Store.Postgres, "short endless")]
    [InlineData(Store.Sqlite, "short")]
    [InlineData(Store.Sqlite, "endless")]
    public async Task SIGTERM_lets_a_short_handler_commit_and_gives_an_endless_one_back(Store store, string running)
    {
        await using App producer = new(store);
        var notes = running.Split(' ');
        foreach (var note in notes)
            await producer.SendAsync(new Approved(note), note);
        using Worker worker = new(producer.Database);
        await producer.UntilAsync(() => worker.Output.Count == notes.Length);
        await worker.TerminateAsync();
        Assert.Equal(notes.Except(["endless"]), producer.Reservations);
        Assert.DoesNotContain(worker.Output, line => line.StartsWith("Error"));

        await using App next = new(producer.Database);
        await next.StartRelayAsync();
        await next.DeliveredAsync();
        Assert.Equal(notes, next.Reservations);
        Assert.All(next.Calls, call => Assert.Equal(1, call.Context.Attempt));
    }

    [Theory, EveryCase]
    public async Task An_exit_under_load_keeps_its_status_and_loses_nothing(Store store)
    {
        await using App producer = new(store);
        var (db, notes) = (
            producer.Db(),
            Enumerable.Range(0, 200).Select(number => number == 100 ? "exit" : $"{number}").ToList()
        );
        foreach (var (index, note) in notes.Index())
            db.Enqueue(new Approved(note), new AggregateKey("order", $"{index % 10}"));
        await db.SaveChangesAsync();
        using (Worker worker = new(producer.Database))
            await worker.EndedAsync();

        await using App next = new(producer.Database);
        await next.StartRelayAsync();
        await next.DeliveredAsync();
        Assert.Equal(notes.Order(), next.Reservations.Order());
    }

    [Fact]
    public async Task A_process_whose_thread_pool_is_blocked_leaves_its_messages_to_another()
    {
        await using App producer = new(Store.Postgres);
        await producer.SendAsync(new Approved("starve"), "starve");
        using Worker worker = new(producer.Database);
        await producer.UntilAsync(() => worker.Output.Contains("starved"));
        await producer.SendAsync(new Approved("a"), "a");
        await producer.UntilAsync(() =>
            producer.Database.Query("SELECT worker FROM outbox_purchasing.outbox_hung_workers() WHERE blocked")
                is not []
        );

        await using App idle = new(producer.Database);
        await idle.StartRelayAsync();
        await idle.UntilAsync(() => idle.Reservations.Contains("a"));
        Assert.Equal(1, idle.Calls.Single(call => call.Note == "a").Context.Attempt);
    }
}
