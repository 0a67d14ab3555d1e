using System.Collections.Concurrent;
using System.Reflection;
using Dapper;
using Npgsql;

namespace Trilha.Tests;

/// <summary>Saves that lease their lanes for the local relay. Leases last an hour here, so one that is left behind fails its test.</summary>
[Trait("Platform", "Linux")]
public sealed class SaveLeaseTests : IDisposable
{
    // The table's sequence also counts the leases that roll back.
    internal const string RecordLeases = """
        CREATE TABLE saved_leases (id serial, key text);
        CREATE FUNCTION record_lease() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
            IF NEW.state = 'L' THEN INSERT INTO public.saved_leases (key) VALUES (NEW.aggregate_key); END IF;
            RETURN NULL;
        END $$;
        CREATE TRIGGER recorded AFTER INSERT ON outbox_purchasing.outbox_lane FOR EACH ROW EXECUTE FUNCTION record_lease()
        """;

    private readonly PostgresProxy proxy = new(TestDatabase.Server);

    public void Dispose() => proxy.Dispose();

    [Theory, EveryCase]
    public async Task A_save_with_leases_for_two_destinations_takes_two_round_trips(bool async)
    {
        await using var app = await StartAsync(
            new(Store.Postgres) { Settings = proxy.Settings + ";Maximum Pool Size=1" }
        );
        var trips = 0;
        await UntilLeasedAsync(app, 2, async note =>
        {
            // The handlers wait for the pool's only connection, so their round trips are not counted.
            await using var db = app.Db();
            await db.Database.OpenConnectionAsync();
            trips = await proxy.CountAsync(() => db.Save(Order.With(new Announced(note)), async));
        });
        Assert.Equal(2, trips);
        AssertHandledOnce(app);
        Assert.Contains(app.Calls, call => call.Note == app.Orders[^1] && call.Context.Destination == "purchasing");
    }

    [Fact]
    public async Task The_relay_gets_the_message_from_the_save_and_does_not_read_it()
    {
        await using var app = await StartAsync(new(Store.Postgres));
        // A slow save is read again, so that read marks its message.
        app.Database.Query(
            """
            ALTER FUNCTION outbox_purchasing.outbox_saved_lease RENAME TO unmarked;
            CREATE FUNCTION outbox_purchasing.outbox_saved_lease(text, uuid, text, bigint) RETURNS text
            RETURN jsonb_set(outbox_purchasing.unmarked($1, $2, $3, $4)::jsonb, '{company_id}', '"read"')::text
            """
        );
        await app.UntilAsync(async () =>
        {
            await UntilLeasedAsync(app, 1, note => app.Db().Save(Order.Approved(note)));
            return app.Calls.Last().Context.CompanyId is null;
        });
        AssertHandledOnce(app);
    }

    [Fact]
    public async Task The_handler_of_a_lone_message_settles_its_lane_behind_its_own_commit()
    {
        await using var app = await StartAsync(new(Store.Postgres));
        await UntilSettledByHandlerAsync(app);
        AssertHandledOnce(app);
        Assert.Empty(app.Database.Query("SELECT 1 FROM outbox_purchasing.outbox_lane"));
        Assert.DoesNotContain(app.Log, line => line.Contains("lease_lost"));
    }

    [Theory, EveryCase]
    public async Task A_handler_that_loses_its_settling_COMMIT_or_the_answer_reports_no_lost_lease(Cut cut)
    {
        await using var app = await StartAsync(new(Store.Postgres) { Settings = proxy.Settings });
        await UntilSettledByHandlerAsync(app);
        const string Writers =
            "SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND backend_xid IS NOT NULL";
        app.Handle = call =>
        {
            call.Reserve();
            // A delivery that has written its inbox row first does not settle with its COMMIT.
            if (!proxy.HasCut && app.Database.Query(Writers) is [])
                proxy.CutNext(cut);
            return Task.CompletedTask;
        };
        await app.UntilAsync(async () =>
        {
            await app.Db().Save(Order.Approved($"{Guid.NewGuid()}"));
            await app.DeliveredAsync();
            return proxy.HasCut;
        });
        await app.Host.StopAsync();
        Assert.Equal(app.Orders, app.Reservations);
        Assert.Empty(app.Failures);
        Assert.DoesNotContain(app.Log, line => line.Contains("lease_lost"));
    }

    [Fact]
    public async Task A_lane_stays_leased_while_its_handlers_events_run()
    {
        ConcurrentQueue<string> lanes = [];
        App app = new(Store.Postgres);
        app.Budget = t =>
            t.AfterCommit<Unrouted>(
                (_, _) =>
                {
                    lanes.Enqueue(app.Database.Query("SELECT count(*) FROM outbox_purchasing.outbox_lane")[0]);
                    return Task.CompletedTask;
                }
            );
        await using var started = await StartAsync(app);
        await UntilSettledByHandlerAsync(app);
        app.Handle = call =>
        {
            call.Reserve().Raise(new Unrouted("event"));
            return Task.CompletedTask;
        };
        for (var saves = 0; saves < 3; saves++)
            await UntilLeasedAsync(app, 1, note => app.Db().Save(Order.Approved(note)));
        await app.UntilAsync(() => lanes.Count >= 3);
        Assert.All(lanes, count => Assert.Equal("1", count));
    }

    [Fact]
    public async Task A_middleware_that_fails_after_the_commit_still_gets_its_retry()
    {
        await using var app = await StartAsync(new(Store.Postgres) { Budget = t => t.Use<FailsAfterCommit>() });
        for (var saves = 0; saves < 3; saves++)
            await UntilLeasedAsync(app, 1, note => app.Db().Save(Order.Approved($"fails {note}")));
        Assert.Equal(app.Orders.Count(note => note.StartsWith("fails")), app.Events.Count(each => each == "retried"));
        AssertHandledOnce(app);
    }

    [Fact]
    public async Task A_settlement_that_fails_behind_the_COMMIT_costs_no_call_and_no_attempt()
    {
        await using var app = await StartAsync(new(Store.Postgres));
        await UntilSettledByHandlerAsync(app);
        app.Database.Query(
            """
            CREATE OR REPLACE FUNCTION outbox_purchasing.outbox_settle_saved(p_lease bigint[]) RETURNS boolean
            LANGUAGE plpgsql AS $$ BEGIN RAISE query_canceled; END $$
            """
        );
        await app.UntilAsync(async () =>
        {
            await UntilLeasedAsync(app, 1, note => app.Db().Save(Order.Approved(note)));
            return app.Database.Query("SELECT 1 FROM outbox_budget.inbox_repeat") is [_, ..];
        });
        AssertHandledOnce(app);
        Assert.Empty(app.Failures);
    }

    [Fact]
    public async Task An_ordered_inbox_gets_each_leased_message_with_its_predecessor()
    {
        await using var app = await StartAsync(new(Store.Postgres) { Budget = t => t.UseOrderedInbox() });
        for (var saves = 0; saves < 3; saves++)
        {
            await UntilLeasedAsync(app, 1, note =>
            {
                var db = app.Db();
                db.Enqueue(new Approved(note), new AggregateKey("order", "same"));
                return db.Save(new Order { Name = note });
            });
        }
        var previous = typeof(MessageContext).GetProperty(
            "PreviousSequence",
            BindingFlags.Instance | BindingFlags.NonPublic
        )!;
        Assert.All(app.Calls, call => Assert.Equal(call.Context.Sequence - 1, previous.GetValue(call.Context)));
    }

    [Fact]
    public async Task A_lost_answer_to_COMMIT_does_not_leave_the_lane_leased()
    {
        await using var app = await StartAsync(new(Store.Postgres) { Settings = proxy.Settings });
        await UntilLeasedAsync(app, 1, note =>
        {
            proxy.CutNext(Cut.AfterCommit);
            return app.Db().Save(Order.Approved(note));
        });
        Assert.True(proxy.HasCut);
        AssertHandledOnce(app);
    }

    [Fact]
    public async Task Nor_does_an_outcome_that_cannot_be_learned()
    {
        await using var app = await StartAsync(new(Store.Postgres) { Settings = proxy.Settings });
        app.Database.Query("ALTER FUNCTION pg_xact_status RENAME TO hidden");
        await UntilLeasedAsync(app, 1, note =>
        {
            proxy.CutNext(Cut.AfterCommit);
            return app.Db().Save(Order.Approved(note)).FailsWith("COMMIT_UNKNOWN");
        });
        AssertHandledOnce(app);
    }

    [Fact]
    public async Task A_refused_COMMIT_reaches_no_handler_and_gives_its_room_back()
    {
        await using var app = await StartAsync(new(Store.Postgres));
        app.Database.Query("ALTER TABLE orders ADD UNIQUE (name) DEFERRABLE INITIALLY DEFERRED");
        for (var refusals = 0; refusals < 10; refusals++)
            await UntilLeasedAsync(app, 1, _ =>
                Assert.ThrowsAsync<PostgresException>(() => app.Db().Save(Order.Approved(app.Orders[0])))
            );
        AssertHandledOnce(app);
    }

    [Fact]
    public async Task A_login_that_loses_the_duty_of_a_relay_goes_on_saving()
    {
        var role = $"saver_{Guid.NewGuid():N}";
        await using App app = new(Store.Postgres) { Settings = $";Username={role};Password=app" };
        app.Database.Query(
            $"""
            CREATE ROLE {role} LOGIN PASSWORD 'app';
            GRANT ALL ON ALL TABLES IN SCHEMA public TO {role};
            SELECT outbox_purchasing.outbox_grant('{role}', duty)::text, outbox_budget.outbox_grant('{role}', duty)::text FROM unnest(ARRAY['producer', 'consumer', 'relay']) duty
            """
        );
        await StartAsync(app);
        app.Database.Query($"SELECT outbox_purchasing.outbox_revoke('{role}', 'relay')::text");
        var before = LeasesOf(app);
        await app.Db().Save(Order.Approved("a"));
        await app.DeliveredAsync();
        Assert.Equal(before, LeasesOf(app));
        AssertHandledOnce(app);

        // As if the duty had ended between the save's two round trips.
        using NpgsqlConnection saver = new(app.Database.ConnectionString + app.Settings);
        saver.Open();
        using var undone = saver.BeginTransaction();
        var owner = app.Database.Query("SELECT worker FROM outbox_purchasing.outbox_worker")[0];
        Assert.EndsWith(
            "\nInstalled",
            saver.ExecuteScalar<string>(
                """
                SELECT outbox_purchasing.outbox_save('default', 'order', 'new', @type, '1.0.0', '{}', 'purchasing',
                    gen_random_uuid(), gen_random_uuid(), NULL, NULL, NULL, NULL, '{budget}', 1, @owner, 1000)
                """,
                new { type = app.Calls.Last().Context.Name, owner }
            )
        );
    }

    /// <summary>The relay's own connections bypass the application's settings.</summary>
    private static async Task<App> StartAsync(App app)
    {
        app.Database.Query(RecordLeases);
        app.Database.Query(
            """
            CREATE TABLE settlements (query text);
            CREATE FUNCTION record_settlement() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
                BEGIN INSERT INTO public.settlements VALUES (current_query()); RETURN NULL; END $$;
            CREATE TRIGGER recorded AFTER INSERT ON outbox_purchasing.outbox_delivery FOR EACH ROW EXECUTE FUNCTION record_settlement()
            """
        );
        await app.StartRelayAsync(options =>
        {
            options.LeaseDuration = TimeSpan.FromHours(1);
            foreach (var schema in new[] { "outbox_purchasing", "outbox_budget" })
                options.Sources.Add(new(schema, app.Database.ConnectionString));
        });
        await UntilLeasedAsync(app, 1, note => app.Db().Save(Order.Approved(note)));
        return app;
    }

    private static int LeasesOf(App app) =>
        int.Parse(app.Database.Query("SELECT coalesce(pg_sequence_last_value('saved_leases_id_seq'), 0)")[0]);

    /// <summary>The relay offers leases only once it has caught up, so the save is repeated until it gets them.</summary>
    private static Task UntilLeasedAsync(App app, int leases, Func<string, Task> save) =>
        app.UntilAsync(async () =>
        {
            var before = LeasesOf(app);
            await save($"{Guid.NewGuid()}");
            await app.DeliveredAsync();
            return LeasesOf(app) == before + leases;
        });

    // A connection's first delivery, and a handler's, write the inbox's row first.
    private static Task UntilSettledByHandlerAsync(App app) =>
        app.UntilAsync(async () =>
        {
            await UntilLeasedAsync(app, 1, note => app.Db().Save(Order.Approved(note)));
            return app.Database.Query("SELECT 1 FROM settlements WHERE query ~ 'outbox_settle_saved'") is [_, ..];
        });

    private static void AssertHandledOnce(App app)
    {
        Assert.Equal(app.Orders, app.Reservations);
        Assert.Equal(
            app.Orders,
            app.Calls.Where(call => call.Context.Destination == "budget").Select(call => call.Note)
        );
        Assert.All(app.Calls, call => Assert.Equal(1, call.Context.Attempt));
    }

    private sealed class FailsAfterCommit(App app) : IMessageMiddleware
    {
        public async Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken)
        {
            await next();
            if (context.Attempt > 1)
                app.Events.Enqueue("retried");
            else if (context.Read<Approved>().Note.StartsWith("fails"))
                throw new InvalidOperationException("after the commit");
        }
    }
}
