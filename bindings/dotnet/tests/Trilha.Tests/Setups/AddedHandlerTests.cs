namespace Trilha.Tests;

/// <summary>Builds that add a handler, and their rollbacks.</summary>
[Trait("Platform", "Linux")]
public class AddedHandlerTests : Deployments
{
    [Theory, EveryCase]
    public async Task A_second_handler_gets_all_messages_of_its_build_beside_an_old_replica(Store store)
    {
        await using Site site = new(store);
        var old = await site.StartAsync(t => t);
        var updated = await site.StartAsync(t => t.Handle<Approved, Forecast>());
        await site.SendAsync(updated, 50);
        await site.SendAsync(old, 50);
        await site.AssertHandledOnceAsync();
    }

    [Theory, EveryCase]
    public async Task Waiting_messages_go_on_without_a_second_class_that_was_rolled_back(Store store, bool ordered)
    {
        await using Site site = new(store) { IsOrdered = ordered };
        var old = await site.StartAsync(t => t);
        site.Bug.IsPresent = true;
        var updated = await site.StartAsync(t => t.Handle<Approved, Forecast>());
        await site.SendAsync(updated, 7);
        await updated.UntilAsync(() => updated.Logged("The forecast has a bug."));
        await updated.Host.StopAsync();
        await old.DeliveredAsync();
        Assert.Equal(7, old.Reservations.Distinct().Count());
        Assert.Empty(site.Handled);
        Assert.Empty(
            site.Database.Query("SELECT 1 FROM outbox_purchasing.outbox_destination WHERE name LIKE 'budget-%'")
        );
        Assert.DoesNotContain(await old.Get<TrilhaRelay>().CheckHealthAsync(), finding =>
            finding.Kind is "handler_absent" or "no_worker"
        );
    }

    [Theory, EveryCase]
    public async Task A_rolled_back_handler_with_its_own_name_gets_its_messages_when_it_returns(Store store)
    {
        await using Site site = new(store);
        var old = await site.StartAsync(t => t);
        site.Migrate("add", "forecast");
        site.Bug.IsPresent = true;
        var updated = await site.StartAsync(t => t.HandleAt<Approved, Forecast>("forecast"), "forecast");
        await site.SendAsync(updated, 7);
        await updated.Host.StopAsync();
        await old.UntilAsync(() => old.Reservations.Count == 7);
        site.Bug.IsPresent = false;
        await site.SendAsync(await site.StartAsync(t => t.HandleAt<Approved, Prediction>("forecast"), "forecast"), 3);
        await site.AssertHandledOnceAsync();
    }

    [Theory, EveryCase]
    public async Task A_new_handler_starts_from_the_past(Store store, bool fromTime, bool ordered)
    {
        await using Site site = new(store) { IsOrdered = ordered };
        var old = await site.StartAsync(t => t);
        var from = DateTimeOffset.MinValue;
        if (fromTime)
        {
            await old.SendAsync(new Approved("too early"), "0");
            await old.DeliveredAsync();
            from = DateTimeOffset.UtcNow;
        }
        await site.SendAsync(old, 7);
        await old.DeliveredAsync();
        site.Migrate("add", "forecast");
        await site.SendAsync(old, 2);
        for (var start = 0; start < 2; start++)
        {
            var updated = await site.StartAsync(
                t => t.HandleAt<Approved, Forecast>("forecast", from: from),
                "forecast"
            );
            await site.SendAsync(updated, 3);
            await site.AssertHandledOnceAsync();
            Assert.False(updated.Logged("is ignored"));
            await updated.Host.StopAsync();
        }
        Assert.Distinct(old.Reservations);
    }
}
