namespace Trilha.Tests;

/// <summary>Builds that retire a handler.</summary>
[Trait("Platform", "Linux")]
public class RetiredHandlerTests : Deployments
{
    [Theory, EveryCase]
    public async Task A_handler_that_retires_beside_another_gets_what_was_saved_while_its_replica_ran(Store store)
    {
        await using Site site = new(store);
        var old = await site.StartAsync(t => t.Handle<Approved, Forecast>());
        site.Bug.IsPresent = true;
        var updated = await site.StartAsync(t => t.Handle<Approved, Forecast>(retired: true));
        await site.SendAsync(updated, 5);
        await old.Host.StopAsync();
        await updated.UntilAsync(() => site.Database.Query("SELECT 1 FROM outbox_purchasing.outbox_build").Count == 1);
        await updated.SendAsync(new Approved("after its end"));
        site.Bug.IsPresent = false;
        await site.AssertHandledOnceAsync();
        Assert.Contains("after its end", updated.Reservations);
    }

    [Theory, EveryCase]
    public async Task A_handler_that_retires_while_it_and_its_module_are_renamed_ends_with_the_old_replica(Store store)
    {
        await using Site site = new(store);
        var old = await site.StartAsync(t => t.Handle<Approved, Forecast>());
        site.Bug.IsPresent = true;
        foreach (var message in new[] { "order.approved", "order.announced" })
        {
            site.Migrate("add", "funds", message);
            site.Migrate("remove", "budget", message);
        }
        var updated = await site.StartAsync(
            t =>
                t.Handle<Approved, Prediction>(retired: true, renamedFrom: $"{typeof(Forecast)}").RenamedFrom("budget"),
            module: "funds"
        );
        await site.SendAsync(updated, 5);
        await old.Host.StopAsync();
        await site.UntilMovedAsync("funds");
        await updated.SendAsync(new Approved("after its end"));
        site.Bug.IsPresent = false;
        await site.AssertHandledOnceAsync();
        Assert.Contains("after its end", updated.Reservations);
    }

    [Theory, EveryCase]
    public async Task A_retired_handler_keeps_its_route_beside_an_old_replica_and_gets_what_waits(Store store)
    {
        await using Site site = new(store);
        site.Migrate("add", "forecast");
        var old = await site.StartAsync(t => t.HandleAt<Approved, Forecast>("forecast"), "forecast");
        site.Bug.IsPresent = true;
        site.Migrate("remove", "forecast");
        var updated = await site.StartAsync(t => t.HandleAt<Approved, Forecast>("forecast", retired: true));
        await site.SendAsync(updated, 5);
        await old.Host.StopAsync();
        await updated.UntilAsync(() => !site.HasRoute("forecast"));
        await updated.SendAsync(new Approved("after its end"));
        site.Bug.IsPresent = false;
        await site.AssertHandledOnceAsync();
    }
}
