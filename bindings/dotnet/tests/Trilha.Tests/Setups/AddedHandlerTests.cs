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
    public async Task A_second_handler_that_failed_and_was_rolled_back_gets_its_messages_when_it_returns(
        Store store,
        bool ordered
    )
    {
        await using Site site = new(store) { IsOrdered = ordered };
        var old = await site.StartAsync(t => t);
        site.Bug.IsPresent = true;
        var updated = await site.StartAsync(t => t.Handle<Approved, Forecast>());
        await site.SendAsync(updated, 7);
        await updated.UntilAsync(() => updated.Logged("The forecast has a bug."));
        await updated.Host.StopAsync();
        await old.UntilAsync(() => old.Reservations.Count == 7);
        await old.FindingAsync(finding =>
            finding.Kind == "handler_absent"
            && finding.Text.Contains("Forecast")
            && finding.Text.Contains("dotnet trilha outbox discard --destination budget-forecast-")
        );
        Assert.DoesNotContain(await old.Get<TrilhaRelay>().CheckHealthAsync(), finding => finding.Kind == "no_worker");

        site.Bug.IsPresent = false;
        await site.StartAsync(t => t.Handle<Approved, Idle>()).IsRefused($"renamedFrom: \"{typeof(Forecast)}\"");
        await site.SendAsync(
            await site.StartAsync(t => t.Handle<Approved, Prediction>(renamedFrom: $"{typeof(Forecast)}")),
            6
        );
        await site.AssertHandledOnceAsync();
    }

    [Theory, EveryCase]
    public async Task A_rolled_back_handler_does_not_repeat_a_commit_that_was_never_settled(Store store, bool ordered)
    {
        await using Site site = new(store) { IsOrdered = ordered };
        var updated = await site.StartAsync(t => t.Handle<Approved, Forecast>().Use<LosesItsAnswer>());
        await site.SendAsync(updated, 7);
        await updated.UntilAsync(() => site.Handled.Count == 3);
        await updated.Host.StopAsync();

        var old = await site.StartAsync(t => t);
        await old.UntilAsync(() => old.Reservations.Count(note => char.IsDigit(note[0])) == 7);
        Assert.Equal(3, site.Handled.Count);
        await site.SendAsync(await site.StartAsync(t => t.Handle<Approved, Forecast>()), 3);
        await site.AssertHandledOnceAsync();
    }

    [Theory, EveryCase]
    public async Task The_command_in_health_discards_what_a_rolled_back_handler_is_owed(Store store)
    {
        await using Site site = new(store);
        site.Bug.IsPresent = true;
        var updated = await site.StartAsync(t => t.Handle<Approved, Forecast>());
        await site.SendAsync(updated, 7);
        await updated.Host.StopAsync();
        var old = await site.StartAsync(t => t);
        await old.UntilAsync(() => old.Reservations.Count == 7);
        var text = "";
        await old.FindingAsync(finding => finding.Kind == "handler_absent" && (text = finding.Text) != "");

        Assert.Contains("--schema outbox_purchasing", text);
        var words = text.Split('`')[1]
            .Split(' ')
            .SkipWhile(word => word != "outbox")
            .TakeWhile(word => word != "--store");
        TestDatabase.Run(
            $"{TestDatabase.Folder("Build")}/trilha",
            [.. words, "--store", site.Database.ConnectionString]
        );
        await old.UntilAsync(() => site.Database.Query("SELECT 1 FROM outbox_purchasing.outbox_transition").Count == 0);
        Assert.DoesNotContain(await old.Get<TrilhaRelay>().CheckHealthAsync(), finding =>
            finding.Kind is "handler_absent" or "no_worker"
        );
        Assert.Empty(site.Handled);
    }

    [Theory, EveryCase]
    public async Task A_rolled_back_handler_of_another_version_passes_what_it_does_not_take(Store store, bool ordered)
    {
        await using Site site = new(store) { IsOrdered = ordered };
        site.Bug.IsPresent = true;
        var updated = await StartUpdatedAsync();
        await site.SendAsync(updated, 4);
        await updated.Host.StopAsync();
        var old = await site.StartAsync(t => t.Handle<Approved, Forecast>());
        site.Bug.IsPresent = false;
        await old.FindingAsync(finding => finding.Kind == "handler_absent");
        await site.SendAsync(await StartUpdatedAsync(), 3);
        await site.AssertHandledOnceAsync();

        Task<App> StartUpdatedAsync() =>
            site.StartAsync(t => t.Handle<Approved, Forecast>().Handle<Approved, Idle>("order.approved", "2.0.0"));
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
