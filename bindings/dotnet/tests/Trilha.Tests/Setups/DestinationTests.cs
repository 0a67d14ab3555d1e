using Microsoft.Data.Sqlite;

namespace Trilha.Tests;

[Trait("Platform", "Linux")]
public class DestinationTests
{
    /// <summary>A move in two deployments.</summary>
    public enum Step
    {
        Together,
        Moving,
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
    public async Task A_handler_moves_in_two_deployments_and_runs_once_beside_the_previous_one(
        Store store,
        bool ordered
    )
    {
        await using App producer = new(store);
        List<string> expected = [];
        foreach (var step in new[] { Step.Moving, Step.Apart })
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
            Assert.DoesNotContain(old.Log.Concat(updated.Log), line => line.Contains("route_missing"));
            Assert.DoesNotContain(await old.Get<TrilhaRelay>().CheckHealthAsync(), each => each.Kind == "no_route");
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
    public async Task A_move_of_release_0_7_0_skips_what_the_handler_had_at_its_new_destination(Store store)
    {
        await using App app = new(store);
        await DeployAsync(app, Step.Moving);
        app.Database.Query(
            "INSERT INTO outbox_purchasing.outbox_handler_place (module, message_type, handler, destination, moving_from) "
                + $"VALUES ('budget', 'order.approved', '{typeof(Forecast)}', 'forecast', 'budget')"
        );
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
    public async Task Two_applications_may_run_one_class_at_different_destinations(Store store)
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
        }
    }

    [Fact]
    public async Task A_declaration_creates_no_SQLite_file()
    {
        await using App app = new(Store.Sqlite);
        var file = new SqliteConnectionStringBuilder(app.Database.ConnectionString).DataSource;
        app.Register += services => services.AddSingleton<Bug>().AddTrilhaRelay();
        app.Budget = t => t.HandleAt<Approved, Forecast>("forecast", movingFrom: "budget");
        SqliteConnection.ClearPool(new(app.Database.ConnectionString));
        File.Delete(file);
        await app.Host.StartAsync();
        Assert.False(File.Exists(file));
    }

    [Theory]
    [InlineData("would never run")]
    [InlineData("would run twice")]
    [InlineData("is declared twice")]
    [InlineData("cannot move from")]
    [InlineData("is retired, but")]
    [InlineData("starts from the past, and shares")]
    [InlineData("differ in movingFrom")]
    public async Task A_mistake_stops_the_start(string advice)
    {
        await using App app = new(Store.Sqlite);
        app.Purchasing = t =>
            _ = advice == "is retired, but" ? t.Message<Approved>("order.approved", to: "forecast") : t;
        app.Register = services =>
            _ = advice == "differ in movingFrom" ? services.AddTrilhaInboxGuard("budget") : services;
        app.Budget = t =>
            _ = advice switch
            {
                "would never run" => t.HandleAt<Exported, Scripted>("forecast", "order.exported"),
                "would run twice" => t.HandleAt<Approved, Scripted>("forecast", movingFrom: "budget"),
                "is declared twice" => t.HandleAt<Exported, Scripted>("erp"),
                "cannot move from" => t.Handle<Approved, Forecast>(movingFrom: "erp"),
                "is retired, but" => t.HandleAt<Approved, Forecast>("forecast", retired: true),
                "differ in movingFrom" => t.Handle<Approved, Forecast>(movingFrom: "forecast"),
                _ => t.Handle<Approved, Forecast>(from: DateTimeOffset.MinValue),
            };
        await app.StartRelayAsync().IsRefused(advice);
    }

    private static Task DeployAsync(App app, Step step)
    {
        app.Budget += t =>
            _ =
                step == Step.Together
                    ? t.Handle<Approved, Forecast>()
                    : t.HandleAt<Approved, Forecast>("forecast", movingFrom: step == Step.Apart ? null : "budget");
        app.Register += services => services.AddSingleton<Bug>().AddTrilhaRelay();
        return step >= Step.Moving ? app.Get<TrilhaOutbox>().InstallAsync() : Task.CompletedTask;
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
