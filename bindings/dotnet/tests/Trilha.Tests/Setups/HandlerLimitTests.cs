namespace Trilha.Tests;

public class HandlerLimitTests
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    [Theory, EveryCase]
    public async Task A_rate_limit_holds_over_two_replicas_and_delays_no_other_destination(Store store)
    {
        await using App first = new(store),
            second = new(first.Database);
        foreach (var app in new[] { first, second })
        {
            app.Purchasing = t => t.Transport<Scripted>("erp", new() { RateLimit = new(2, Hour), Concurrency = 1 });
            await app.StartRelayAsync();
        }
        for (var i = 0; i < 5; i++)
            await first.SendAsync(new Exported($"{i}"), $"{i}");
        await first.SendAsync(new Approved("a"));
        await first.UntilAsync(() => Dispatched(first) == 3);
        Assert.Equal(["a"], first.Reservations);
        Assert.Equal(2, first.Calls.Concat(second.Calls).Count(call => call.Context.Destination == "erp"));

        first.Database.Query(
            store == Store.Sqlite
                ? "UPDATE outbox_purchasing.outbox_rate SET claimed_us = claimed_us - 7200000000, expires_us = expires_us - 7200000000"
                : "UPDATE outbox_purchasing.outbox_rate SET claimed_at = claimed_at - interval '2 h', expires_at = expires_at - interval '2 h'"
        );
        await first.UntilAsync(() => Dispatched(first) == 5);
        Assert.All(first.Calls.Concat(second.Calls), call => Assert.Equal(1, call.Context.Attempt));
        Assert.True(first.Logged("Debug: Module purchasing enqueued order.exported"));
        Assert.Contains([first, second], app => app.Logged("Debug: order.approved was delivered to budget"));
    }

    [Theory, EveryCase]
    public async Task A_handler_has_its_own_time_limit_and_attempts(Store store)
    {
        await using App app = new(store);
        HandlerLimits limits = new() { Timeout = TimeSpan.FromMilliseconds(200), MaxAttempts = 2 };
        app.Budget = t => t.Handle<Exported, Scripted>(limits: limits);
        app.Purchasing = t => t.Message<Exported>("order.exported", to: "budget");
        app.Handle = call =>
            call is { Note: "slow", Context.Destination: "budget" } ? Task.Delay(Timeout.Infinite, call.Token)
            : call.Note == "usual" ? Task.Delay(600, call.Token)
            : Task.CompletedTask;
        app.Database.Query(
            store == Store.Sqlite
                ? "INSERT INTO outbox_purchasing.outbox_route SELECT 'order.exported', destination FROM outbox_purchasing.outbox_destination WHERE name = 'budget'"
                : "SELECT outbox_purchasing.outbox_route_add('order.exported', 'budget')::text"
        );
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("usual"), "1");
        await app.DeliveredAsync();
        Assert.Empty(app.Failures);

        await app.SendAsync(new Exported("slow"), "2");
        await app.UntilAsync(() => app.Statuses.Contains("DeadLettered"));
        Assert.Equal(2, app.Failures.Count);
    }

    [Fact]
    public async Task An_invalid_value_stops_the_start_and_names_the_transport()
    {
        await using App app = new(Store.Sqlite);
        app.Purchasing = t => t.Transport<Scripted>("erp", new() { Concurrency = 0 });
        var error = await Assert.ThrowsAnyAsync<Exception>(() => app.StartRelayAsync());
        Assert.Contains("handler 'erp' (Scripted) has an invalid concurrency", error.Message);
    }

    private static int Dispatched(App app) => app.Statuses.Count(status => status == "Dispatched");
}
