namespace Trilha.Tests;

/// <summary>Builds that rename a handler's class or its module.</summary>
[Trait("Platform", "Linux")]
public class RenamedHandlerTests : Deployments
{
    [Theory, EveryCase]
    public async Task A_renamed_class_needs_no_line(Store store)
    {
        await using Site site = new(store);
        var old = await site.StartAsync(t => t.Handle<Approved, Forecast>());
        var updated = await site.StartAsync(t => t.Handle<Approved, Prediction>());
        await site.SendAsync(old, 10);
        await old.Host.StopAsync();
        await site.SendAsync(updated, 3);
        await site.AssertHandledOnceAsync();
    }

    [Theory, EveryCase]
    public async Task Two_classes_that_are_renamed_at_once_need_no_line(Store store)
    {
        await using Site site = new(store);
        var old = await site.StartAsync(t => t.Handle<Approved, Forecast>().Handle<Approved, Idle>());
        var updated = await site.StartAsync(t => t.Handle<Approved, Resting>().Handle<Approved, Prediction>());
        await site.SendAsync(old, 3);
        await site.SendAsync(updated, 3);
        await site.AssertHandledOnceAsync();
    }

    [Theory, EveryCase]
    public async Task A_class_that_is_renamed_while_it_moves_to_a_shared_name_needs_its_line(Store store)
    {
        await using Site site = new(store);
        site.Migrate("add", "forecast");
        site.Bug.IsPresent = true;
        var old = await site.StartAsync(t => t.HandleAt<Approved, Forecast>("forecast"), "forecast");
        await site.SendAsync(old, 4);
        await old.Host.StopAsync();
        site.Migrate("remove", "forecast");
        await (await site.StartAsync(t => t.Handle<Approved, Forecast>(movingFrom: "forecast"))).Host.StopAsync();

        await site.StartAsync(t => t.Handle<Approved, Prediction>()).IsRefused($"renamedFrom: \"{typeof(Forecast)}\"");
        site.Bug.IsPresent = false;
        await site.SendAsync(
            await site.StartAsync(t => t.Handle<Approved, Prediction>(renamedFrom: $"{typeof(Forecast)}")),
            3
        );
        await site.AssertHandledOnceAsync();
    }

    [Theory, EveryCase]
    public async Task A_module_is_renamed_with_one_line(Store store, bool ordered)
    {
        await using Site site = new(store) { IsOrdered = ordered };
        var old = await site.StartAsync(t => t.Handle<Approved, Forecast>());
        site.Bug.IsPresent = true;
        await site.SendAsync(old, 5);
        foreach (var message in new[] { "order.approved", "order.announced" })
        {
            site.Migrate("add", "funds", message);
            site.Migrate("remove", "budget", message);
        }
        await site.StartAsync(t => t.Handle<Approved, Forecast>(), module: "funds").IsRefused("RenamedFrom");

        var updated = await site.StartAsync(t => t.Handle<Approved, Forecast>().RenamedFrom("budget"), module: "funds");
        await site.SendAsync(updated, 4);
        await old.Host.StopAsync();
        await site.UntilMovedAsync("funds");
        await site.SendAsync(updated, 4);
        site.Bug.IsPresent = false;
        await site.AssertHandledOnceAsync();
        await updated.Host.StopAsync();

        await site.SendAsync(await site.StartAsync(t => t.Handle<Approved, Forecast>()), 4);
        await site.AssertHandledOnceAsync();
    }
}
