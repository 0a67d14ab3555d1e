using Npgsql;

namespace Trilha.Tests;

/// <summary>Several builds of one application on one database. Each message's note is its aggregate and its number.</summary>
[Trait("Platform", "Linux")]
public class DeploymentTests
{
    public enum Move
    {
        OutOfItsModule,
        IntoItsModule,
        BetweenDestinations,
    }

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
    public async Task A_handler_moves_in_one_deployment_and_survives_a_rollback(Store store, Move move, bool ordered)
    {
        var (from, to) = move switch
        {
            Move.OutOfItsModule => ("budget", "forecast"),
            Move.IntoItsModule => ("forecast", "budget"),
            _ => ("planning", "forecast"),
        };
        await using Site site = new(store) { IsOrdered = ordered };
        site.Migrate("add", from);
        var old = await StartOldAsync();
        await site.SendAsync(old, 6);
        await site.AssertHandledOnceAsync();
        site.Bug.IsPresent = true;
        await site.SendAsync(old, 5);

        site.Migrate("add", to);
        if (from != "budget")
            site.Migrate("remove", from);
        await site.SendAsync(old, 4);
        var updated = await StartUpdatedAsync();
        await site.SendAsync(updated, 4);
        await old.Host.StopAsync();
        await site.UntilMovedAsync(to);
        await site.SendAsync(updated, 6);
        site.Bug.IsPresent = false;
        await site.AssertHandledOnceAsync();

        var rolledBack = await StartOldAsync();
        await site.SendAsync(updated, 6);
        await updated.Host.StopAsync();
        await site.SendAsync(rolledBack, 6);
        await site.AssertHandledOnceAsync();
        Assert.False(rolledBack.Logged("which has no handler"));

        await site.SendAsync(await StartUpdatedAsync(), 6);
        await site.AssertHandledOnceAsync();

        Task<App> StartOldAsync() => site.StartAsync(t => t.HandleAt<Approved, Forecast>(from), from);
        Task<App> StartUpdatedAsync() => site.StartAsync(t => t.HandleAt<Approved, Forecast>(to, movingFrom: from), to);
    }

    [Theory, EveryCase]
    public async Task A_resend_at_the_new_destination_repeats_nothing_that_ran_at_the_old_one(Store store)
    {
        await using Site site = new(store);
        var old = await site.StartAsync(t => t.Handle<Approved, Forecast>());
        site.Migrate("add", "forecast");
        await site.SendAsync(old, 3);
        await old.UntilAsync(() => site.Handled.Count == 3);
        await old.Host.StopAsync();
        var updated = await site.StartAsync(
            t => t.HandleAt<Approved, Forecast>("forecast", movingFrom: "budget"),
            "forecast"
        );
        await site.AssertHandledOnceAsync();
        await updated.Host.StopAsync();

        // As long after the move, when the outbox no longer asks where a message runs.
        site.Database.Query("DELETE FROM outbox_purchasing.outbox_move");
        var later = await site.StartAsync(t => t.HandleAt<Approved, Forecast>("forecast"), "forecast");
        var resent = await later
            .Get<TrilhaOperator>()
            .ForAllTenants("purchasing")
            .ResendSinceAsync(DateTimeOffset.UtcNow.AddHours(-1), "forecast", "ana", "restored");
        Assert.Equal(3, resent);
        await site.AssertHandledOnceAsync();
    }

    [Theory, EveryCase]
    public async Task A_move_without_its_line_is_refused_and_the_old_build_delivers(Store store)
    {
        await using Site site = new(store);
        var old = await site.StartAsync(t => t.Handle<Approved, Forecast>());
        site.Migrate("add", "forecast");
        await site.StartAsync(t => t.HandleAt<Approved, Forecast>("forecast"), "forecast")
            .IsRefused("movingFrom: \"budget\"");
        await site.SendAsync(old, 5);
        await old.UntilAsync(() => site.Handled.Count == 5);
    }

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
    public async Task A_class_that_is_renamed_beside_a_new_one_is_refused_without_its_line(Store store)
    {
        await using Site site = new(store);
        var old = await site.StartAsync(t => t.Handle<Approved, Forecast>());
        await site.StartAsync(t => t.Handle<Approved, Idle>().Handle<Approved, Prediction>())
            .IsRefused($"renamedFrom: \"{typeof(Forecast)}\"");
        site.Bug.IsPresent = true;
        var updated = await site.StartAsync(t =>
            t.Handle<Approved, Idle>().Handle<Approved, Prediction>(renamedFrom: $"{typeof(Forecast)}")
        );
        await site.SendAsync(updated, 4);
        await updated.Host.StopAsync();
        site.Bug.IsPresent = false;
        await old.FindingAsync(finding => finding.Kind == "handler_absent" && finding.Text.Contains("Idle"));
        await old.UntilAsync(() => site.Handled.Count == 4);
    }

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
            t => t.Handle<Approved, Prediction>(retired: true).RenamedFrom("budget"),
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
    public async Task Two_classes_that_are_renamed_at_once_need_one_line(Store store)
    {
        await using Site site = new(store);
        var old = await site.StartAsync(t => t.Handle<Approved, Forecast>().Handle<Approved, Idle>());
        await site.StartAsync(t => t.Handle<Approved, Resting>().Handle<Approved, Prediction>())
            .IsRefused($"\"{typeof(Forecast)}\"");
        var updated = await site.StartAsync(t =>
            t.Handle<Approved, Resting>().Handle<Approved, Prediction>(renamedFrom: $"{typeof(Forecast)}")
        );
        await site.SendAsync(old, 3);
        await site.SendAsync(updated, 3);
        await site.AssertHandledOnceAsync();
    }

    [Theory, EveryCase]
    public async Task A_deleted_handler_that_returns_retired_finishes_its_backlog(Store store)
    {
        await using Site site = new(store);
        site.Bug.IsPresent = true;
        var old = await site.StartAsync(t => t.Handle<Approved, Forecast>());
        await site.SendAsync(old, 4);
        await old.Host.StopAsync();
        var without = await site.StartAsync(t => t);
        await without.UntilAsync(() => without.Reservations.Count == 4);
        await without.FindingAsync(finding =>
            finding.Kind == "handler_absent" && finding.Text.Contains("retired: true")
        );
        await without.Host.StopAsync();
        site.Bug.IsPresent = false;
        var retiring = await site.StartAsync(t => t.Handle<Approved, Forecast>(retired: true));
        await retiring.SendAsync(new Approved("after its end"));
        await site.AssertHandledOnceAsync();
        Assert.DoesNotContain(await retiring.Get<TrilhaRelay>().CheckHealthAsync(), each =>
            each.Kind == "handler_absent"
        );
    }

    [Theory, EveryCase]
    public async Task A_destination_cannot_move_to_another_module(Store store)
    {
        await using Site site = new(store);
        site.Migrate("add", "forecast");
        await site.StartAsync(t => t.HandleAt<Approved, Idle>("forecast"), "forecast");
        await using App moved = new(site.Database)
        {
            Purchasing = t =>
                t.Message<Approved>("order.approved", to: "forecast").HandleAt<Approved, Idle>("forecast"),
        };
        await moved.StartRelayAsync().IsRefused("'forecast' has its inbox in the module 'budget'");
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

    [Theory, EveryCase]
    public async Task A_rollback_runs_a_handler_at_a_destination_of_another_module(Store store)
    {
        await using Site site = new(store);
        site.Migrate("add", "forecast");
        await (await site.StartAsync(t => t.HandleAt<Approved, Forecast>("forecast"), "forecast")).Host.StopAsync();
        // As after release 0.7.0, which stored nothing about the handlers of another application.
        site.Database.Query("UPDATE outbox_purchasing.outbox_known_handler SET inbox = ''");
        site.Migrate("add", "purchasing");
        site.Migrate("remove", "forecast");
        await using App merged = new(site.Database)
        {
            Purchasing = t => t.Message<Approved>("order.approved").Handle<Approved, Idle>(movingFrom: "forecast"),
        };
        await merged.StartRelayAsync();
        await site.UntilMovedAsync("purchasing");
        await merged.Host.StopAsync();

        await site.SendAsync(await site.StartAsync(t => t.HandleAt<Approved, Forecast>("forecast"), "forecast"), 4);
        await site.AssertHandledOnceAsync();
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

    [Theory, EveryCase]
    public async Task A_route_that_an_operator_removed_returns_with_its_build(Store store)
    {
        await using Site site = new(store);
        site.Migrate("add", "forecast");
        await (await site.StartAsync(t => t.HandleAt<Approved, Forecast>("forecast"), "forecast")).Host.StopAsync();
        await site.StartAsync(t => t);
        site.RemoveAsOperator("forecast");
        await site.SendAsync(await site.StartAsync(t => t.HandleAt<Approved, Forecast>("forecast"), "forecast"), 4);
        await site.AssertHandledOnceAsync();
    }

    [Fact]
    public async Task A_login_that_may_not_restore_a_route_starts_and_health_names_the_command()
    {
        await using Site site = new(Store.Postgres);
        site.Migrate("add", "forecast");
        site.RemoveAsOperator("forecast");
        var role = $"app_{Guid.NewGuid():N}";
        site.Database.Query($"CREATE ROLE {role} LOGIN PASSWORD 'p'");
        foreach (var schema in new[] { "outbox_purchasing", "outbox_budget" })
        {
            site.Database.Query(
                $"SELECT {schema}.outbox_grant('{role}', duty)::text FROM unnest(ARRAY['producer', 'consumer', 'relay', 'reader']) duty"
            );
        }
        NpgsqlConnectionStringBuilder login = new(site.Database.ConnectionString) { Username = role, Password = "p" };
        await using App app = new(site.Database with { ConnectionString = login.ConnectionString })
        {
            Purchasing = t => t.Message<Approved>("order.approved", to: "forecast"),
            Budget = t => t.HandleAt<Approved, Idle>("forecast"),
        };
        await app.StartRelayAsync();
        var missing = Assert.Single(await app.Get<TrilhaRelay>().CheckHealthAsync(), each => each.Kind == "no_route");
        Assert.Matches("`dotnet trilha outbox route .*order.approved forecast", missing.Text);
        Assert.Single(missing.Text.Split("--schema outbox_purchasing").Skip(1));
        Assert.False(site.HasRoute("forecast"));
    }

    [Theory, EveryCase]
    public async Task A_refusal_after_an_outage_keeps_the_relay_from_delivering_and_shows_in_health(Store store)
    {
        await using Site site = new(store);
        var old = await site.StartAsync(t => t.Handle<Approved, Forecast>());
        await old.Host.StopAsync();
        await site.SendAsync(old, 2);
        site.Migrate("add", "forecast");
        var table = store == Store.Sqlite ? "outbox_purchasing_outbox_known_handler" : "outbox_known_handler";
        site.Database.Query(
            "ALTER TABLE outbox_purchasing.outbox_known_handler RENAME TO "
                + $"{table}_hidden".Replace("outbox_purchasing_", "x_")
        );
        var updated = await site.StartAsync(t => t.HandleAt<Approved, Forecast>("forecast"), "forecast");
        await updated.FindingAsync(finding => finding.Kind == "relay_failing");
        site.Database.Query(
            store == Store.Sqlite
                ? $"ALTER TABLE x_outbox_known_handler_hidden RENAME TO {table}"
                : $"ALTER TABLE outbox_purchasing.{table}_hidden RENAME TO {table}"
        );
        await updated.FindingAsync(finding =>
            finding.Code == "HANDLER_RENAMED" && finding.Text.Contains("movingFrom: \"budget\"")
        );
        Assert.Empty(updated.Calls);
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

    private sealed class Site(Store store) : IAsyncDisposable
    {
        private readonly List<App> replicas = [];
        private readonly List<string> sent = [];

        public TestDatabase Database { get; } = TestDatabase.Installed(store);
        public Bug Bug { get; } = new();
        public bool IsOrdered { get; init; }

        public List<string> Handled =>
            Database.Query("SELECT substr(note, 10) FROM reservations WHERE note LIKE 'forecast %' ORDER BY id");

        /// <summary>The module always has one other handler of the message, and a route to it.</summary>
        public async Task<App> StartAsync(
            Func<TrilhaBuilder<BudgetDb>, TrilhaBuilder<BudgetDb>> handlers,
            string? route = null,
            string module = "budget"
        )
        {
            App app = new(Database)
            {
                BudgetName = module,
                Purchasing = t => t.Message<Approved>("order.approved", to: route ?? module),
                Budget = t => handlers(IsOrdered ? t.UseOrderedInbox() : t),
                Register = services => services.AddSingleton(Bug),
                Handle = call => Task.FromResult(call.Reserve()),
            };
            replicas.Add(app);
            await app.StartRelayAsync(options => options.MaxAttempts = 100_000);
            return app;
        }

        /// <summary>Runs the statement of AddTrilhaRoute or RemoveTrilhaRoute.</summary>
        public void Migrate(string verb, string destination, string message = "order.approved") =>
            Database.Query(
                store == Store.Sqlite
                    ? $"INSERT INTO outbox_purchasing.outbox_route_{verb} (type_pattern, destination_name) VALUES ('{message}', '{destination}')"
                    : $"SELECT outbox_purchasing.outbox_route_{verb}('{message}', '{destination}')::text"
            );

        public void RemoveAsOperator(string destination) =>
            TestDatabase.Run(
                $"{TestDatabase.Folder("Build")}/trilha",
                [
                    "outbox",
                    "route",
                    "order.approved",
                    destination,
                    "--remove",
                    "--store",
                    Database.ConnectionString,
                    "--schema",
                    "outbox_purchasing",
                ]
            );

        public bool HasRoute(string destination) =>
            Database
                .Query(
                    "SELECT destination_name FROM outbox_purchasing.outbox_route_named WHERE type_pattern = 'order.approved'"
                )
                .Contains(destination);

        public Task UntilMovedAsync(string destination) =>
            replicas[^1]
                .UntilAsync(() =>
                    Database
                        .Query(
                            "SELECT destination_name FROM outbox_purchasing.outbox_move_current WHERE type_pattern = 'order.approved'"
                        )
                        .Distinct()
                        .SequenceEqual([destination])
                );

        public async Task SendAsync(App producer, int count)
        {
            for (var i = 0; i < count; i++)
            {
                sent.Add($"{sent.Count % 3} {sent.Count}");
                await producer.SendAsync(new Approved(sent[^1]), sent[^1][..1]);
            }
        }

        /// <summary>Also asserts each aggregate's order, for the module's other handler too.</summary>
        public async Task AssertHandledOnceAsync()
        {
            await replicas[^1].UntilAsync(() => Handled.Count >= sent.Count);
            await replicas[^1].DeliveredAsync();
            Assert.Equal(sent.OrderBy(note => note[0]), Handled.OrderBy(note => note[0]));
            Assert.Equal(
                sent.OrderBy(note => note[0]),
                replicas[^1].Reservations.Where(note => char.IsDigit(note[0])).OrderBy(note => note[0])
            );
        }

        public async ValueTask DisposeAsync()
        {
            foreach (var replica in replicas)
                await replica.DisposeAsync();
            Database.Dispose();
        }
    }

    private sealed class Bug
    {
        public bool IsPresent { get; set; }
    }

    private class Forecast(BudgetDb db, Bug bug) : IMessageHandler<Approved>
    {
        public Task HandleAsync(Approved message, MessageContext context, CancellationToken cancellationToken) =>
            bug.IsPresent
                ? throw new InvalidOperationException("The forecast has a bug.")
                : Task.FromResult(db.Add(new Reservation { Note = $"forecast {message.Note}" }));
    }

    private sealed class Prediction(BudgetDb db, Bug bug) : Forecast(db, bug);

    /// <summary>The handlers commit, and the outbox never learns of it, as after a kill.</summary>
    private sealed class LosesItsAnswer : IMessageMiddleware
    {
        public async Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken)
        {
            await next();
            throw new InvalidOperationException("The answer is lost.");
        }
    }

    private sealed class Resting : Idle;

    private class Idle : IMessageHandler<Approved>
    {
        public Task HandleAsync(Approved message, MessageContext context, CancellationToken cancellationToken) =>
            Task.CompletedTask;
    }
}
