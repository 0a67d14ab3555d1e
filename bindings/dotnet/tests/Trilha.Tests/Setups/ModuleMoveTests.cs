namespace Trilha.Tests;

/// <summary>Builds that move a handler from the module purchasing to budget, where its class has another name.</summary>
[Trait("Platform", "Linux")]
public class ModuleMoveTests : Deployments
{
    [Theory, EveryCase]
    public async Task A_handler_moves_to_another_module_and_survives_a_rollback(
        Store store,
        bool fromModule,
        bool toModule
    )
    {
        var (from, to) = (fromModule ? "purchasing" : "planning", toModule ? "budget" : "forecast");
        await using Site site = new(store);
        var old = await StartOldAsync(site, from);
        await site.SendAsync(old, 6);
        await site.AssertHandledOnceAsync();
        site.Bug.IsPresent = true;
        await site.SendAsync(old, 5);

        SwapRoutes(site, from, to);
        var updated = await StartMovedAsync(site, from, to);
        await site.SendAsync(old, 4);
        await site.SendAsync(updated, 4);
        await old.Host.StopAsync();
        await site.UntilMovedAsync(to);
        await site.SendAsync(updated, 6);
        site.Bug.IsPresent = false;
        await site.AssertHandledOnceAsync();

        var rolledBack = await StartOldAsync(site, from);
        await site.SendAsync(updated, 6);
        await updated.Host.StopAsync();
        await site.SendAsync(rolledBack, 6);
        await site.AssertHandledOnceAsync();

        await site.SendAsync(await StartMovedAsync(site, from, to), 6);
        await site.AssertHandledOnceAsync();
    }

    /// <summary>Each build commits one message of each aggregate without settling it. The first nine went to the former name.</summary>
    [Theory, EveryCase]
    public async Task Neither_build_repeats_what_the_other_has_committed(Store store, bool fromModule, bool toModule)
    {
        var (from, to) = (fromModule ? "purchasing" : "planning", toModule ? "budget" : "forecast");
        await using Site site = new(store);
        for (var turn = 0; turn < 6; turn++)
        {
            site.Bug.LosesAnswersFrom = 3 * turn;
            var app = await (turn % 2 == 0 ? StartOldAsync(site, from) : StartMovedAsync(site, from, to));
            if (turn is 0 or 3)
                await site.SendAsync(app, 9);
            await app.UntilAsync(() => site.Handled.Distinct().Count() == 3 * (turn + 1));
            await app.Host.StopAsync();
            if (turn == 0)
                SwapRoutes(site, from, to);
        }
        site.Bug.LosesAnswersFrom = int.MaxValue;
        await StartOldAsync(site, from);
        await site.AssertHandledOnceAsync();
    }

    [Theory, EveryCase]
    public async Task A_move_that_only_removes_its_former_route_is_refused(Store store, bool oldStillRuns)
    {
        await using Site site = new(store);
        var old = await StartOldAsync(site, "purchasing");
        if (!oldStillRuns)
            await old.Host.StopAsync();
        await site.SendAsync(old, 2);
        SwapRoutes(site, "purchasing", "budget");
        await site.StartAsync(t => t.Handle<Approved, Forecast>()).IsRefused("movingFrom: \"purchasing\"");
        await site.SendAsync(await StartMovedAsync(site, "purchasing", "budget"), 2);
        await site.AssertHandledOnceAsync();
    }

    [Theory, EveryCase]
    public async Task A_name_stays_with_its_module(Store store)
    {
        await using Site site = new(store);
        await StartOldAsync(site, "planning");
        await site.StartAsync(t => t.HandleAt<Approved, Forecast>("planning"), "planning")
            .IsRefused("another name and movingFrom: \"planning\"");
    }

    [Fact]
    public async Task A_class_cannot_leave_those_that_it_commits_with()
    {
        await using Site site = new(Store.Sqlite);
        site.Migrate("add", "purchasing");
        await site.StartAsync(
            t => t,
            "purchasing",
            purchasing: t => t.Handle<Approved, Planning>().Handle<Approved, Idle>()
        );
        await site.StartAsync(
                t => t.Handle<Approved, Forecast>(movingFrom: "purchasing"),
                "purchasing",
                purchasing: t => t.Handle<Approved, Idle>()
            )
            .IsRefused("a name of its own");
    }

    [Fact]
    public async Task A_class_that_leaves_in_two_steps_takes_no_message_from_the_one_that_stays()
    {
        await using Site site = new(Store.Sqlite);
        site.Migrate("add", "purchasing");
        await (await StartAsync(t => t.Handle<Approved, Planning>(), t => t, "purchasing")).Host.StopAsync();
        site.Migrate("add", "planning");
        var second = await StartAsync(
            t => t.HandleAt<Approved, Planning>("planning", movingFrom: "purchasing"),
            t => t,
            "planning"
        );
        await site.UntilMovedAsync("planning");
        await second.Host.StopAsync();
        site.Database.Query("UPDATE outbox_purchasing.outbox_move SET since_us = since_us - 7200000000 WHERE step > 0");

        SwapRoutes(site, "planning", "forecast");
        await site.SendAsync(second, 3);
        var third = await StartAsync(
            t => t,
            t => t.HandleAt<Approved, Forecast>("forecast", movingFrom: "planning", renamedFrom: $"{typeof(Planning)}"),
            "forecast"
        );
        await site.SendAsync(third, 3);
        await site.AssertHandledOnceAsync();
        Assert.Equal(6, third.Reservations.Count(note => note == "stays"));

        Task<App> StartAsync(
            Func<TrilhaBuilder<PurchasingDb>, TrilhaBuilder<PurchasingDb>> purchasing,
            Func<TrilhaBuilder<BudgetDb>, TrilhaBuilder<BudgetDb>> budget,
            string route
        ) => site.StartAsync(budget, route, purchasing: t => purchasing(t.Handle<Approved, Stays>()));
    }

    [Fact]
    public async Task Between_databases_it_is_refused_and_the_printed_steps_work()
    {
        await using Site site = new(Store.Sqlite);
        using var other = TestDatabase.Installed(Store.Sqlite);
        var old = await StartOldAsync(site, "planning");
        await site.SendAsync(old, 3);
        await using var refused = Elsewhere("planning");
        await refused.StartRelayAsync().IsRefused("in one database");

        await old.DeliveredAsync();
        await old.Host.StopAsync();
        SwapRoutes(site, "planning", "forecast");
        await using var moved = Elsewhere(null);
        await moved.StartRelayAsync();
        await moved.SendAsync(new Approved("later"));
        await moved.DeliveredAsync();
        Assert.Equal(3, site.Handled.Count);
        Assert.Equal(["forecast later"], other.Query("SELECT note FROM reservations WHERE note LIKE 'forecast %'"));

        App Elsewhere(string? movingFrom) =>
            new(site.Database)
            {
                Purchasing = t => t.Message<Approved>("order.approved", to: "forecast"),
                Budget = t => t.HandleAt<Approved, Forecast>("forecast", movingFrom: movingFrom),
                Register = services => services.AddSingleton(site.Bug),
                Provider = options =>
                    options.UseSqlite(
                        (options.Options.ContextType == typeof(BudgetDb) ? other : site.Database).ConnectionString
                    ),
            };
    }

    private static Task<App> StartOldAsync(Site site, string name)
    {
        if (
            site.Database.Query(
                $"SELECT 1 FROM outbox_purchasing.outbox_route_history WHERE type_pattern = 'order.approved' AND destination_name = '{name}'"
            )
            is []
        )
            site.Migrate("add", name);
        return site.StartAsync(
            t => t,
            name,
            purchasing: t => t.HandleAt<Approved, Planning>(name).Use<LosesItsAnswer>()
        );
    }

    private static Task<App> StartMovedAsync(Site site, string from, string to) =>
        site.StartAsync(t => t.HandleAt<Approved, Forecast>(to, movingFrom: from).Use<LosesItsAnswer>(), to);

    private static void SwapRoutes(Site site, string from, string to)
    {
        site.Migrate("add", to);
        site.Migrate("remove", from);
    }

    /// <summary>The handlers commit, and the outbox never learns of it, as after a kill.</summary>
    private sealed class LosesItsAnswer(Bug bug) : IMessageMiddleware
    {
        public async Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken)
        {
            await next();
            if (int.TryParse(context.Read<Approved>().Note.AsSpan(2), out var number) && number >= bug.LosesAnswersFrom)
                throw new InvalidOperationException("The answer is lost.");
        }
    }

    private sealed class Stays(PurchasingDb db) : IMessageHandler<Approved>
    {
        public Task HandleAsync(Approved message, MessageContext context, CancellationToken cancellationToken) =>
            db.Database.ExecuteSqlAsync($"INSERT INTO reservations (note) VALUES ('stays')", cancellationToken);
    }

    private sealed class Planning(PurchasingDb db, Bug bug) : IMessageHandler<Approved>
    {
        public Task HandleAsync(Approved message, MessageContext context, CancellationToken cancellationToken) =>
            bug.IsPresent
                ? throw new InvalidOperationException("The forecast has a bug.")
                : db.Database.ExecuteSqlAsync(
                    $"INSERT INTO reservations (note) VALUES ({$"forecast {message.Note}"})",
                    cancellationToken
                );
    }
}
