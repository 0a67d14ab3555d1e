using Dapper;
using Npgsql;

namespace Trilha.Tests;

/// <summary>Saves that lease their lanes for the local relay. Leases last an hour here, so one that is left behind fails its test.</summary>
[Trait("Suite", "processes")]
public sealed class SaveLeaseTests : IDisposable
{
    // The table's sequence also counts the leases that roll back.
    internal const string RecordLeases = """
        CREATE TABLE saved_leases (id serial, key text);
        CREATE FUNCTION record_lease() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
            IF current_query() LIKE '%outbox_try_lease%' THEN INSERT INTO public.saved_leases (key) VALUES (NEW.aggregate_key); END IF;
            RETURN NULL;
        END $$;
        CREATE TRIGGER recorded AFTER UPDATE ON outbox_purchasing.outbox_lane FOR EACH ROW EXECUTE FUNCTION record_lease()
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
        Assert.Null(
            saver.ExecuteScalar<string>(
                "SELECT outbox_purchasing.outbox_try_lease('budget', gen_random_uuid(), 'any', 1000)"
            )
        );
    }

    /// <summary>The relay's own connections bypass the application's settings.</summary>
    private static async Task<App> StartAsync(App app)
    {
        app.Database.Query(RecordLeases);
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

    private static void AssertHandledOnce(App app)
    {
        Assert.Equal(app.Orders, app.Reservations);
        Assert.Equal(
            app.Orders,
            app.Calls.Where(call => call.Context.Destination == "budget").Select(call => call.Note)
        );
        Assert.All(app.Calls, call => Assert.Equal(1, call.Context.Attempt));
    }
}
