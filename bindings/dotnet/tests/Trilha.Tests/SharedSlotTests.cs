namespace Trilha.Tests;

/// <summary>Many destinations on one connection pool.</summary>
public class SharedSlotTests
{
    private readonly TaskCompletionSource released = new();

    public record Spread(string Note) : INote;

    public record Direct(string Note) : INote;

    [Theory]
    [InlineData(null, 16)]
    [InlineData("a", 12)]
    public async Task The_only_busy_destination_of_twenty_runs_as_many_handlers_as_one_of_two(
        string? tenant,
        int expected
    )
    {
        await using var app = await StartAsync(furtherDestinations: 18, poolSize: 100);
        for (var key = 0; key < 20; key++)
            await app.SendAsync(new Approved("slow"), $"{key}", tenant);
        await app.UntilAsync(() => AllClaimed(app) && app.Calls.Count >= expected);
        Assert.Equal(expected, app.Calls.Count);
        released.SetResult();
        await app.DeliveredAsync();
    }

    [Fact]
    public async Task Slow_destinations_keep_to_half_of_the_pool_and_each_other_one_still_runs_a_handler()
    {
        await using var app = await StartAsync(furtherDestinations: 6, poolSize: 24);
        for (var key = 0; key < 8; key++)
            await app.SendAsync(new Spread("slow"), $"{key}");
        await app.UntilAsync(() => AllClaimed(app) && app.Calls.DistinctBy(DestinationOf).Count() == 6);
        await app.SendAsync(new Approved("quick"), "other");
        await app.UntilAsync(() => app.Reservations is ["quick"]);
        var running = app.Calls.Where(call => call.Note == "slow").CountBy(DestinationOf).Select(each => each.Value);
        Assert.InRange(running.Sum(), 7, 12 + running.Count(count => count == 1));
        released.SetResult();
        await app.DeliveredAsync();
    }

    [Fact]
    public async Task A_slow_tenant_that_has_borrowed_slots_leaves_one_to_another_tenant()
    {
        await using var app = await StartAsync(furtherDestinations: 8, poolSize: 20);
        for (var key = 0; key < 8; key++)
            await app.SendAsync(new Approved("slow"), $"{key}", tenant: "a");
        await app.UntilAsync(() => AllClaimed(app) && app.Calls.Count >= 3);
        await app.SendAsync(new Approved("quick"), tenant: "b");
        await app.UntilAsync(() => app.Reservations is ["quick"]);
        released.SetResult();
        await app.DeliveredAsync();
    }

    [Fact]
    public async Task A_tenant_that_is_slow_at_every_destination_leaves_room_for_another()
    {
        await using var app = await StartAsync(furtherDestinations: 10, poolSize: 100);
        // It borrows at two destinations first, and then wants its equal part at all the others.
        for (var key = 0; key < 12; key++)
        {
            await app.SendAsync(new Approved("slow"), $"approved{key}", tenant: "a");
            await app.SendAsync(new Direct("slow"), $"direct{key}", tenant: "a");
        }
        await app.UntilAsync(() => app.Calls.Count == 24);
        for (var key = 0; key < 3; key++)
            await app.SendAsync(new Spread("slow"), $"{key}", tenant: "a");
        await app.UntilAsync(() => AllClaimed(app) && app.Calls.DistinctBy(DestinationOf).Count() == 11);
        await app.SendAsync(new Approved("quick"), tenant: "b");
        await app.UntilAsync(() => app.Reservations is ["quick"]);
        Assert.InRange(app.Calls.Count(call => call.Note == "slow"), 24 + 9, 50 * 3 / 4 + 9);
        released.SetResult();
        await app.DeliveredAsync();
    }

    private static string DestinationOf(Call call) => call.Context.Destination;

    private static bool AllClaimed(App app) => app.Statuses.TrueForAll(status => status == "Dispatching");

    private async Task<App> StartAsync(int furtherDestinations, int poolSize)
    {
        App app = new(Store.Postgres)
        {
            Settings = $";Maximum Pool Size={poolSize}",
            Handle = call => call.Note == "slow" ? released.Task : Task.FromResult(call.Reserve()),
            Purchasing = t =>
            {
                for (var i = 0; i < furtherDestinations; i++)
                    t.Message<Spread>("order.spread", to: $"d{i}").HandleAt<Spread, Scripted>($"d{i}");
                t.Message<Direct>("order.direct", to: "d0").HandleAt<Direct, Scripted>("d0");
            },
        };
        for (var i = 0; i < furtherDestinations; i++)
            app.Database.Query($"SELECT outbox_purchasing.outbox_route_add('order.spread', 'd{i}')::text");
        app.Database.Query("SELECT outbox_purchasing.outbox_route_add('order.direct', 'd0')::text");
        await app.StartRelayAsync();
        return app;
    }
}
