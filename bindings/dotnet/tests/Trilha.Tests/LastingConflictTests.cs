using System.Data;

namespace Trilha.Tests;

/// <summary>Conflicts that no repeat resolves, and what losers cost the other messages.</summary>
public class LastingConflictTests
{
    public enum Fault
    {
        UpdatesDeletedRow,
        RemovesDeletedRow,
        UpdatesNewKey,
        ExpectsOldVersion,
        ThrowsItself,
    }

    [Theory, EveryCase]
    public async Task A_conflict_without_another_commit_gets_three_calls_for_each_attempt(Store store, Fault fault)
    {
        await using App app = new(store);
        app.Handle = async call =>
        {
            var own = call.Context.Services.GetRequiredService<PurchasingDb>();
            Order missing = new();
            own.Entry(missing).Property(order => order.Id).CurrentValue =
                999_999 + (fault == Fault.UpdatesNewKey ? app.Calls.Count : 0);
            if (fault == Fault.UpdatesDeletedRow)
                own.Attach(missing).Entity.Name = "changed";
            else if (fault == Fault.RemovesDeletedRow)
                own.Remove(missing);
            else if (fault == Fault.UpdatesNewKey)
                own.Update(missing);
            else if (fault == Fault.ExpectsOldVersion)
                own.Entry(await own.Orders.SingleAsync()).Property(order => order.Version).OriginalValue = 1;
            else
                throw new DBConcurrencyException();
        };
        await app.StartRelayAsync(options => options.MaxAttempts = 2);
        await app.Db().Save(new Order { Version = 2 });
        await SendToPurchasingAsync(app, "a");
        await app.UntilAsync(() =>
            app.Database.Query("SELECT status FROM outbox_budget.producer_outbox") is ["DeadLettered"]
        );
        Assert.Equal([1, 1, 1, 2, 2, 2], app.Calls.Select(call => call.Context.Attempt));
        Assert.Equal(2, app.Failures.Count);
    }

    [Fact]
    public async Task A_routine_that_always_raises_a_serialization_failure_gets_three_calls()
    {
        await using App app = new(Store.Postgres) { Register = services => services.AddTrilhaTesting() };
        app.Handle = call => call.Db.Database.ExecuteSqlRawAsync("DO $$ BEGIN RAISE serialization_failure; END $$");
        await app.SendAsync(new Approved("a"));
        await Assert.ThrowsAnyAsync<Exception>(() => app.Tester.DeliverAsync());
        Assert.Equal(3, app.Calls.Count);
    }

    [Fact]
    public async Task A_handler_that_keeps_losing_to_requests_is_repeated_until_it_wins()
    {
        await using App app = new(Store.Postgres);
        app.Handle = call => LoseAsync(app, call, app.Calls.Count <= 4);
        await app.StartRelayAsync();
        await app.Db().Save(new Order());
        await SendToPurchasingAsync(app, "a");
        await app.UntilAsync(() => app.Orders is ["a"]);
        Assert.Equal(5, app.Calls.Count);
        Assert.Empty(app.Failures);
    }

    [Theory, EveryCase]
    public async Task Waiting_losers_hold_no_slot_and_a_shutdown_gives_them_back(bool stops)
    {
        await using App app = new(Store.Postgres);
        TaskCompletionSource gate = new(TaskCreationOptions.RunContinuationsAsynchronously);
        // Each loses twice, which proves a race. The first to come again keeps the others waiting.
        app.Handle = async call =>
        {
            if (call.Note == "good")
                return;
            if (app.Calls.Count(each => each.Note == call.Note) <= 2)
                await LoseAsync(app, call, true);
            else
                await gate.Task.WaitAsync(call.Token);
        };
        await app.StartRelayAsync(options =>
            (options.MaxConcurrency, options.MaxLanesPerTenant, options.HandlerTimeout) = (
                2,
                16,
                TimeSpan.FromMinutes(5)
            )
        );
        await app.Db().Save(new Order());
        await SendToPurchasingAsync(app, "1", "2", "3", "4");
        await app.UntilAsync(() => app.Calls.CountBy(call => call.Note).Any(each => each.Value == 3));
        await SendToPurchasingAsync(app, "good");
        await app.UntilAsync(() => Delivered() == 1);

        await using App next = new(app.Database);
        var stopped = stops ? app.Host.StopAsync() : Task.CompletedTask;
        gate.SetResult();
        await stopped;
        if (stops)
            await next.StartRelayAsync();
        await app.UntilAsync(() => Delivered() == 5);
        Assert.All(app.Calls.Concat(next.Calls), call => Assert.Equal(1, call.Context.Attempt));
        Assert.Empty(app.Failures);

        int Delivered() =>
            app.Database.Query("SELECT 1 FROM outbox_budget.producer_outbox WHERE status = 'Dispatched'").Count;
    }

    private static Task SendToPurchasingAsync(App app, params string[] notes)
    {
        var db = app.Get<BudgetDb>();
        foreach (var note in notes)
            db.Enqueue(new Reserved(note), new AggregateKey("reservation", note));
        return db.SaveChangesAsync();
    }

    /// <summary>Changes the one order, which a request may change between the read and the save.</summary>
    private static async Task LoseAsync(App app, Call call, bool loses)
    {
        var order = await call.Context.Services.GetRequiredService<PurchasingDb>().Orders.SingleAsync();
        order.Name = call.Note;
        if (loses)
            app.Database.Query("UPDATE orders SET version = version + 1");
    }
}
