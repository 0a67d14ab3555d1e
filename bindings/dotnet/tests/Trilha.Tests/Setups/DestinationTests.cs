using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Migrations;

namespace Trilha.Tests;

[Trait("Suite", "setups")]
public class DestinationTests
{
    /// <summary>The deployments that move a handler, as in the guide.</summary>
    public enum Step
    {
        Together,
        Moving,
        Routed,
        Apart,
    }

    [Theory, EveryCase]
    public async Task A_broken_handler_holds_back_only_those_of_its_destination(Store store, bool apart)
    {
        await using App app = new(store);
        await DeployAsync(app, apart ? Step.Apart : Step.Together);
        app.Get<Bug>().IsPresent = true;
        await app.SendAsync(new Approved("a"));
        await app.Host.StartAsync();
        await app.UntilAsync(() => !app.Failures.IsEmpty && (!apart || app.Statuses.Contains("Dispatched")));
        Assert.Equal(apart ? ["a"] : [], app.Reservations);

        app.Get<Bug>().IsPresent = false;
        await app.DeliveredAsync();
        Assert.Equal(["a", "forecast a"], app.Reservations);
    }

    [Theory, EveryCase]
    public async Task A_handler_moves_with_its_backlog_and_runs_once_beside_the_previous_release(
        Store store,
        bool ordered
    )
    {
        await using App producer = new(store);
        List<string> expected = [];
        foreach (var step in new[] { Step.Moving, Step.Routed, Step.Apart })
        {
            await using App old = new(producer.Database),
                updated = new(producer.Database);
            old.Budget = updated.Budget = t => _ = ordered ? t.UseOrderedInbox() : t;
            await DeployAsync(old, step - 1);
            await SendAsync($"{step} backlog");
            await DeployAsync(updated, step);
            await updated.Host.StartAsync();
            await updated.DeliveredAsync();
            await old.Host.StartAsync();
            await SendAsync($"{step} both");
            await updated.DeliveredAsync();
            await updated.Host.StopAsync();
            await SendAsync($"{step} rolled back");
            await old.UntilAsync(() => old.Reservations.Count >= expected.Count);
            Assert.Equal(expected.Order(), old.Reservations.Order());
            Assert.Empty(old.Failures.Concat(updated.Failures));
            Assert.Empty(await MoveFindingsAsync(old));
            Assert.False(updated.Logged("with a step left out"));
        }

        async Task SendAsync(string prefix)
        {
            for (var i = 0; i < 6; i++)
            {
                await producer.SendAsync(new Approved($"{prefix} {i}"), $"{i % 3}");
                expected.AddRange($"{prefix} {i}", $"forecast {prefix} {i}");
            }
        }
    }

    [Theory, EveryCase]
    public async Task A_moving_handler_that_ran_at_its_new_destination_is_skipped_at_the_old_one(Store store)
    {
        await using App app = new(store);
        await DeployAsync(app, Step.Routed);
        var repaired = app.Handle;
        app.Handle = _ => throw new TimeoutException();
        await app.SendAsync(new Approved("a"));
        await app.Host.StartAsync();
        await app.UntilAsync(() => app.Reservations is ["forecast a"]);
        app.Handle = repaired;
        await app.DeliveredAsync();
        Assert.Equal(["forecast a", "a"], app.Reservations);
    }

    [Theory, EveryCase]
    public async Task Without_an_inbox_it_runs_once_in_every_step(Step step)
    {
        await using var app = InMemoryTests.InMemory("Production");
        app.Register = services => services.AddTrilhaTesting();
        await DeployAsync(app, step);
        await app.SendAsync(new Approved("a"));
        await app.Tester.DeliverAsync();
        Assert.Equal(
            ["a", "forecast a"],
            app.Get<BudgetDb>().Reservations.IgnoreQueryFilters().Select(each => each.Note)
        );
    }

    [Theory, EveryCase]
    public async Task The_start_warns_of_a_backlog_that_is_older_than_the_route(Store store, bool moving)
    {
        await using App old = new(store);
        await old.StartRelayAsync();
        await old.SendAsync(new Approved("delivered"));
        await old.DeliveredAsync();
        await old.Host.StopAsync();
        await old.SendAsync(new Approved("backlog"));
        await old.SendAsync(new Announced("another type"));

        await using App updated = new(old.Database),
            restarted = new(old.Database);
        await DeployAsync(updated, moving ? Step.Routed : Step.Apart);
        await updated.SendAsync(new Approved("routed"));
        await updated.Host.StartAsync();
        var warning = Assert.Single(updated.Log, line => line.StartsWith("Warning: Forecast"));
        Assert.Contains(moving ? "still has 1 of order.approved" : "will not get 1 of order.approved", warning);
        Assert.Contains(moving ? "Keep movingFrom" : old.Stored("message_id")[1], warning);

        await updated.DeliveredAsync();
        await DeployAsync(restarted, Step.Apart);
        await restarted.Host.StartAsync();
        Assert.False(restarted.Logged("Warning: Forecast") || restarted.Logged("Could not check"));
    }

    [Theory, EveryCase]
    public async Task A_handler_that_leaves_its_backlog_is_a_finding_in_every_replica(Store store, Step before)
    {
        await using App producer = new(store),
            old = new(producer.Database),
            updated = new(old.Database),
            sibling = new(old.Database);
        await producer.SendAsync(new Approved("backlog"));
        old.Handle = _ => throw new TimeoutException();
        await RunAsync(old, before == Step.Apart ? Step.Together : before);
        await old.Host.StopAsync();
        if (before == Step.Apart)
            old.Database.Query("DELETE FROM outbox_purchasing.outbox_handler_place"); // as if the handler were new

        await RunAsync(updated, Step.Apart);
        await updated.DeliveredAsync();
        await RunAsync(sibling, Step.Apart);
        Assert.Equal(["backlog"], updated.Reservations);
        foreach (var app in new[] { updated, sibling })
        {
            var findings = await MoveFindingsAsync(app);
            if (before == Step.Apart)
                Assert.Empty(findings);
            else
                Assert.Contains("misses 1 of order.approved", Assert.Single(findings));
        }
        Assert.Equal(
            before != Step.Apart,
            updated.Log.Any(line =>
                line.StartsWith($"Error: {typeof(Forecast)} moved") && line.Contains(old.Stored("message_id")[0])
            )
        );
    }

    [Theory, EveryCase]
    public async Task A_handler_that_gets_its_route_beside_an_unprepared_replica_is_a_finding(
        Store store,
        bool moving,
        bool rollsBack
    )
    {
        await using App first = new(store),
            second = new(first.Database);
        var routed = moving ? Step.Routed : Step.Apart;
        await RunAsync(first, rollsBack ? routed : Step.Together);
        await RunAsync(second, rollsBack ? Step.Together : routed);
        await second.FindingAsync(finding => finding.Kind == "handler_moved" && finding.Text.Contains("can run twice"));
    }

    [Theory, EveryCase]
    public async Task A_route_that_came_before_the_old_replica_stopped_is_a_finding_for_a_day(Store store, bool moving)
    {
        await using App old = new(store),
            updated = new(old.Database),
            later = new(old.Database);
        await RunAsync(old, Step.Together);
        await DeployAsync(updated, moving ? Step.Routed : Step.Apart);
        await updated.SendAsync(new Approved("a"));
        await old.UntilAsync(() => old.Statuses.Contains("Dispatched"));
        await old.Host.StopAsync();
        await updated.Host.StartAsync();
        await updated.DeliveredAsync();
        Assert.Equal(["a", "forecast a", "forecast a"], updated.Reservations.Order());
        Assert.Contains("runs again for 1 of order.approved", Assert.Single(await MoveFindingsAsync(updated)));

        var earlier =
            store == Store.Sqlite ? "fault_us = fault_us - 90000000000" : "fault_at = fault_at - interval '25 h'";
        old.Database.Query($"UPDATE outbox_purchasing.outbox_handler_place SET {earlier}");
        await RunAsync(later, Step.Apart);
        Assert.Empty(await MoveFindingsAsync(later));
    }

    [Theory, EveryCase]
    public async Task A_move_in_one_step_without_a_backlog_or_an_old_replica_is_no_finding(Store store)
    {
        await using App old = new(store),
            updated = new(old.Database);
        await RunAsync(old, Step.Together);
        await old.SendAsync(new Approved("a"));
        await old.DeliveredAsync();
        await old.Host.StopAsync();
        await RunAsync(updated, Step.Apart);
        Assert.Empty(await MoveFindingsAsync(updated));
    }

    [Theory, EveryCase]
    public async Task A_handler_that_was_removed_and_returns_at_another_destination_is_no_finding(Store store)
    {
        await using App first = new(store),
            without = new(first.Database),
            again = new(first.Database);
        await RunAsync(first, Step.Together);
        await first.Host.StopAsync();
        await without.StartRelayAsync();
        await without.UntilAsync(() => PlacesOf(without) is []);
        await without.SendAsync(new Approved("a"));
        await without.DeliveredAsync();
        await RunAsync(again, Step.Apart);
        Assert.Empty(await MoveFindingsAsync(again));
    }

    [Theory, EveryCase]
    public async Task Two_applications_that_run_one_class_at_different_destinations_are_no_finding(Store store)
    {
        await using App east = new(store),
            west = new(east.Database);
        foreach (var (app, destination) in new[] { (east, "east"), (west, "west") })
        {
            app.Purchasing = t =>
                t.Message<Approved>("order.approved", to: "east").Message<Approved>("order.approved", to: "west");
            app.Budget = t => t.HandleAt<Approved, Forecast>(destination);
            app.Register += services => services.AddSingleton<Bug>().AddTrilhaRelay();
            await app.Get<TrilhaOutbox>().InstallAsync();
            await app.Host.StartAsync();
            await app.SendAsync(new Approved(destination));
            await app.UntilAsync(() => app.Reservations.Contains($"forecast {destination}"));
            Assert.Empty(await MoveFindingsAsync(app));
        }
    }

    [Theory, EveryCase]
    public async Task A_class_with_the_short_name_of_a_removed_handler_is_no_finding(Store store)
    {
        await using App old = new(store),
            updated = new(old.Database);
        await RunAsync(old, Step.Together);
        await old.SendAsync(new Approved("a"));
        await old.DeliveredAsync();
        updated.Purchasing = t => t.Message<Approved>("order.approved", to: "forecast");
        updated.Budget = t => t.HandleAt<Approved, Another.Forecast>("forecast");
        updated.Register += services => services.AddTrilhaRelay();
        await updated.Get<TrilhaOutbox>().InstallAsync();
        await updated.Host.StartAsync();
        Assert.Empty(await MoveFindingsAsync(updated));
        Assert.Equal(["forecast"], PlacesOf(updated));
    }

    [Fact]
    public async Task Looking_for_moves_creates_no_SQLite_file()
    {
        await using App app = new(Store.Sqlite);
        var file = new SqliteConnectionStringBuilder(app.Database.ConnectionString).DataSource;
        app.Register += services => services.AddTrilhaRelay();
        app.Budget = t => t.HandleAt<Approved, Another.Forecast>("forecast", movingFrom: "budget");
        SqliteConnection.ClearPool(new(app.Database.ConnectionString));
        File.Delete(file);
        await app.Host.StartAsync();
        Assert.False(File.Exists(file));
    }

    [Theory]
    [InlineData(Step.Apart, "first deploy its HandleAt with movingFrom")]
    [InlineData(Step.Routed, "only when every replica runs with movingFrom")]
    public async Task The_migration_that_adds_the_route_warns_its_author(Step step, string advice)
    {
        await using App old = new(Store.Sqlite),
            updated = new(old.Database);
        await DeployAsync(updated, step);
        var differ = updated.Db().GetService<IMigrationsModelDiffer>();
        differ.GetDifferences(null, ModelOf(updated));
        differ.GetDifferences(ModelOf(updated), ModelOf(updated));
        differ.GetDifferences(ModelOf(updated), ModelOf(old));
        Assert.False(updated.Logged("This migration routes"));
        differ.GetDifferences(ModelOf(old), ModelOf(updated));
        Assert.Contains(advice, Assert.Single(updated.Log, line => line.Contains("This migration routes")));

        static IRelationalModel ModelOf(App app) => app.Db().GetService<IDesignTimeModel>().Model.GetRelationalModel();
    }

    [Theory]
    [InlineData("would never run")]
    [InlineData("would run twice")]
    [InlineData("differ in movingFrom")]
    [InlineData("is declared twice")]
    public async Task A_mistake_stops_the_start(string advice)
    {
        await using App app = new(Store.Sqlite);
        app.Budget = t =>
            _ = advice switch
            {
                "would never run" => t.HandleAt<Approved, Forecast>("forecast"),
                "would run twice" => t.HandleAt<Approved, Scripted>("forecast", movingFrom: "budget"),
                "is declared twice" => t.HandleAt<Exported, Scripted>("erp"),
                _ => t.HandleAt<Approved, Forecast>("forecast", movingFrom: "budget")
                    .HandleAt<Approved, Scripted>("forecast", "order.approved"),
            };
        await app.StartRelayAsync().IsRefused(advice);
    }

    private static Task DeployAsync(App app, Step step)
    {
        app.Purchasing = t => _ = step >= Step.Routed ? t.Message<Approved>("order.approved", to: "forecast") : t;
        app.Budget += t =>
            _ =
                step == Step.Together
                    ? t.Handle<Approved, Forecast>()
                    : t.HandleAt<Approved, Forecast>("forecast", movingFrom: step == Step.Apart ? null : "budget");
        app.Register += services => services.AddSingleton<Bug>().AddTrilhaRelay();
        return step >= Step.Routed ? app.Get<TrilhaOutbox>().InstallAsync() : Task.CompletedTask;
    }

    /// <summary>Returns once the outbox knows the replica and its handler's place.</summary>
    private static async Task RunAsync(App app, Step step)
    {
        await DeployAsync(app, step);
        await app.Host.StartAsync();
        var sql =
            "SELECT destination FROM outbox_purchasing.outbox_handler_place WHERE handler LIKE '%+Forecast' AND EXISTS (SELECT 1 FROM outbox_purchasing.outbox_worker)";
        await app.UntilAsync(() => app.Database.Query(sql).Contains(step == Step.Together ? "budget" : "forecast"));
    }

    private static List<string> PlacesOf(App app) =>
        app.Database.Query(
            "SELECT destination FROM outbox_purchasing.outbox_handler_place WHERE handler LIKE '%Forecast'"
        );

    private static async Task<List<string>> MoveFindingsAsync(App app) =>
        [
            .. (await app.Get<TrilhaRelay>().CheckHealthAsync())
                .Where(finding => finding.Kind == "handler_moved")
                .Select(finding => finding.Text),
        ];

    private static class Another
    {
        public sealed class Forecast : IMessageHandler<Approved>
        {
            public Task HandleAsync(Approved message, MessageContext context, CancellationToken cancellationToken) =>
                Task.CompletedTask;
        }
    }

    private sealed class Bug
    {
        public bool IsPresent { get; set; }
    }

    private sealed class Forecast(BudgetDb db, Bug bug) : IMessageHandler<Approved>
    {
        public Task HandleAsync(Approved message, MessageContext context, CancellationToken cancellationToken) =>
            bug.IsPresent
                ? throw new TimeoutException()
                : Task.FromResult(db.Add(new Reservation { Note = $"forecast {message.Note}" }));
    }
}
