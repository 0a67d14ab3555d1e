using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.EntityFrameworkCore.Migrations.Operations;
using Npgsql;

namespace Trilha.Tests;

public class RelayTests
{
    [Theory, EveryCase]
    public async Task A_relay_that_starts_before_the_migration_waits_for_it(Store store)
    {
        using var database = TestDatabase.Empty(store);
        await using App worker = new(database),
            api = new(database);
        await worker.StartRelayAsync();
        await worker.FindingAsync(finding =>
            finding is { Kind: "relay_failing", Code: "OUTBOX_NOT_INSTALLED" or "STORE_FILE_MISSING" }
        );
        await worker.UntilAsync(() => worker.Logged("dotnet ef migrations add"));
        Assert.False(worker.Logged("outbox install"));
        TestDatabase.Create(api.Host.Services);
        await api.SendAsync(new Approved("a"));
        await worker.DeliveredAsync();
        Assert.Equal(["a"], worker.Reservations);
    }

    [Theory, EveryCase]
    public async Task On_the_previous_schema_saves_work_and_deliveries_wait_for_the_upgrade(Store store)
    {
        await using App app = new(store);
        await using (App installer = new(app.Database))
            InstallPreviousRelease(installer);
        await app.StartRelayAsync();
        await app.Db().Save(Order.Approved("a"));
        await app.FindingAsync(finding => finding is { Kind: "relay_failing", Code: "OUTBOX_OUTDATED" });
        await app.UntilAsync(() => app.Logged("dotnet ef migrations add"));
        Assert.False(app.Logged("outbox install"));
        Assert.Empty(app.Calls);

        Upgrade("outbox_purchasing");
        // On PostgreSQL, the handler's inbox also lacks the pattern of locks.
        if (store == Store.Postgres)
        {
            await app.UntilAsync(() => !app.Failures.IsEmpty);
            Assert.All(app.Failures, failure => Assert.IsType<DestinationUnavailableException>(failure));
            Assert.Empty(app.Calls);
            Upgrade("outbox_budget");
        }
        await app.UntilAsync(() => app.Reservations is ["a"]);
        Assert.Single(app.Database.Query("SELECT 1 FROM outbox_budget.inbox_message"));

        void Upgrade(string schema) =>
            TestDatabase.Run(
                $"{TestDatabase.Folder("Build")}/trilha",
                ["outbox", "install", "--store", app.Database.ConnectionString, "--schema", schema]
            );
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_message_without_a_handler_waits_for_a_process_that_has_one(Store store)
    {
        await using App old = new(store);
        await using App updated = new(old.Database)
        {
            Purchasing = t => t.Message<Unrouted>("order.new", to: "budget"),
            Budget = t => t.Handle<Unrouted, Scripted>(),
        };
        updated.Register = services => services.AddTrilhaRelay();
        await updated.Get<TrilhaOutbox>().InstallAsync();
        await old.StartRelayAsync(options => options.MaxAttempts = 1);
        await updated.SendAsync(new Unrouted("a"));
        await old.FindingAsync(finding => finding.Kind == "no_handler" && finding.Text.Contains("order.new"));
        await updated.Host.StartAsync();
        await updated.DeliveredAsync();
        Assert.Equal(1, Assert.Single(updated.Calls).Context.Attempt);
    }

    [Fact]
    public async Task ConfigureDataSource_needs_no_password_callback()
    {
        await using App app = new(Store.Postgres);
        app.Provider = options =>
            options.UseNpgsql(app.Database.ConnectionString, npgsql =>
                npgsql.ConfigureDataSource(source => source.EnableDynamicJson())
            );
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("a"));
        await app.DeliveredAsync();
        Assert.Equal(["a"], app.Reservations);
    }

    [Theory, EveryCase]
    public async Task A_registered_data_source_works_with_and_without_the_password_callback(bool provided)
    {
        await using App app = new(Store.Postgres);
        using var source = NpgsqlDataSource.Create(app.Database.ConnectionString);
        app.Register = services => services.AddSingleton(source);
        app.Provider = options => options.UseNpgsql();
        await app.StartRelayAsync(options =>
            options.PasswordProvider = provided
                ? (_, _) => new(new NpgsqlConnectionStringBuilder(TestDatabase.Server).Password!)
                : null
        );
        await app.SendAsync(new Approved("a"));
        await app.DeliveredAsync();
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_delayed_message_can_be_replaced_and_cancelled(Store store)
    {
        await using App app = new(store);
        await app.StartRelayAsync();
        var db = app.Db();
        foreach (
            var (note, key, days) in new[]
            {
                ("replaced", "k", 1),
                ("cancelled", "c", 1),
                ("later", "l", 1),
                ("due", "k", -1),
            }
        )
        {
            db.Enqueue(
                new Approved(note),
                new AggregateKey("order", "1"),
                new() { DueAt = DateTimeOffset.Now.ToOffset(TimeSpan.FromHours(-3)).AddDays(days), DelayKey = key }
            );
        }
        await db.SaveChangesAsync();
        Assert.Equal(
            (true, false),
            await db.ExecuteInTransactionAsync(async _ =>
                (await db.CancelDelayedAsync("c"), await db.CancelDelayedAsync("c"))
            )
        );
        await app.UntilAsync(() => app.Reservations is ["due"]);
        Assert.Equal(["l"], app.Database.Query("SELECT delay_key FROM outbox_purchasing.outbox_delayed"));
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_handler_is_cancelled_at_its_time_limit_and_rolls_back(Store store)
    {
        await using App app = new(store);
        app.Handle = async call =>
        {
            await call.Db.Save(call.Reserve());
            await Task.Delay(Timeout.Infinite, call.Token);
        };
        await app.StartRelayAsync(options =>
            (options.HandlerTimeout, options.MaxAttempts) = (TimeSpan.FromMilliseconds(500), 1)
        );
        await app.SendAsync(new Approved("a"));
        await app.UntilAsync(() => app.Statuses is ["DeadLettered"]);
        Assert.Contains(
            "HANDLER_TIMED_OUT",
            app.Database.Query("SELECT * FROM outbox_purchasing.outbox_lane").Single()
        );
        Assert.Empty(app.Reservations);
        Assert.True(app.Logged("raise HandlerTimeout in AddTrilhaRelay, or under Outboxes for the module purchasing"));
        await app.FindingAsync(finding => finding.Text.Contains("the option HandlerTimeout"));
    }

    [Fact]
    public async Task A_handler_that_finishes_after_its_time_limit_still_commits()
    {
        await using App app = new(Store.Postgres);
        app.Handle = async call =>
        {
            call.Reserve();
            await Task.WhenAny(Task.Delay(Timeout.Infinite, call.Token));
        };
        await app.StartRelayAsync(options => options.HandlerTimeout = TimeSpan.FromSeconds(2));
        await app.SendAsync(new Approved("a"));
        await app.DeliveredAsync();
        Assert.Equal(["a"], app.Reservations);
    }

    [Theory, EveryCase]
    public async Task A_handler_that_hangs_loses_its_transaction_and_can_write_no_more(Store store)
    {
        TaskCompletionSource released = new();
        TaskCompletionSource<Exception?> lateWrite = new();
        await using App app = new(store);
        app.Handle = async call =>
        {
            call.Reserve();
            if (app.Calls.Count > 1)
                return;
            await call.Db.SaveChangesAsync();
            await released.Task;
            lateWrite.SetResult(
                Record.Exception(() =>
                    call.Db.Database.ExecuteSqlRaw("INSERT INTO reservations (note) VALUES ('late')")
                )
            );
        };
        await app.StartRelayAsync(options => options.HandlerTimeout = TimeSpan.FromSeconds(1));
        await app.SendAsync(new Approved("a"));
        await app.DeliveredAsync();
        released.SetResult();
        Assert.NotNull(await lateWrite.Task);
        await app.SendAsync(new Approved("b"));
        await app.DeliveredAsync();
        Assert.Equal(["a", "b"], app.Reservations);
    }

    [Fact]
    public async Task A_slow_tenant_leaves_slots_to_the_others()
    {
        TaskCompletionSource released = new();
        await using App app = new(Store.Postgres)
        {
            Handle = call => call.Note == "slow" ? released.Task : Task.FromResult(call.Reserve()),
        };
        await app.StartRelayAsync(options => options.MaxConcurrency = 4);
        for (var key = 0; key < 6; key++)
            await app.SendAsync(new Approved("slow"), $"{key}", tenant: "a");
        await app.UntilAsync(() => app.Statuses.TrueForAll(status => status == "Dispatching"));
        await app.SendAsync(new Approved("quick"), tenant: "b");
        await app.UntilAsync(() => app.Reservations is ["quick"]);
        released.SetResult();
    }

    [Fact]
    public async Task Handlers_leave_half_of_the_pool_and_a_blocked_module_delays_no_other()
    {
        TaskCompletionSource released = new();
        await using App app = new(Store.Postgres)
        {
            Settings = ";Maximum Pool Size=8",
            Handle = call => call.Context.Destination == "budget" ? released.Task : Task.CompletedTask,
        };
        await app.StartRelayAsync();
        for (var key = 0; key < 8; key++)
            await app.SendAsync(new Announced("a"), $"{key}");
        await app.UntilAsync(() =>
            app.Statuses.Count(status => status == "Dispatching") == 8
            && app.Statuses.Count(status => status == "Dispatched") == 8
            && app.Calls.Count >= 10
        );
        Assert.Equal(2, app.Calls.Count(call => call.Context.Destination == "budget"));
        released.SetResult();
        await app.DeliveredAsync();
    }

    [Theory, EveryCase]
    public async Task A_tenant_database_that_the_relay_does_not_read_is_reported(Store store, bool listed)
    {
        using var other = TestDatabase.Installed(store);
        await using App app = new(store);
        await app.StartRelayAsync(options =>
        {
            if (listed)
                options.Sources.Add(new("outbox_purchasing", other.ConnectionString));
        });
        var db = app.Db();
        db.Database.SetConnectionString(other.ConnectionString);
        await db.Save(Order.Approved("a"));
        Assert.Equal(!listed, app.Logged("Add it to RelayOptions.Sources"));
        if (listed)
            await app.UntilAsync(() => app.Reservations is ["a"]);
    }

    [Theory, EveryCase]
    public async Task Purge_deletes_old_inbox_rows(Store store)
    {
        await using App app = new(store);
        var (columns, old) =
            store == Store.Sqlite ? ("accepted_us", "1000000000000000") : ("accepted_at", "'2001-01-01'");
        app.Database.Query(
            $"INSERT INTO outbox_budget.inbox_message (tenant_id, consumer, message_id, payload_sha256, {columns}) VALUES ('a', 'budget', '{Guid.NewGuid()}', '{new string('0', 64)}', {old})"
        );
        await app.StartRelayAsync(options => options.Purge());
        await app.UntilAsync(() => app.Database.Query("SELECT 1 FROM outbox_budget.inbox_message") is []);
    }

    private static void InstallPreviousRelease(App app)
    {
        const string SqliteObjects =
            "SELECT 'DROP ' || type || ' ' || name || ';' FROM sqlite_schema WHERE type IN ('table', 'view') AND name GLOB 'outbox_*'";
        MigrationBuilder old = new(app.Db().Database.ProviderName);
        old.Sql(
            app.Database.Store == Store.Postgres
                ? "DROP SCHEMA outbox_purchasing, outbox_budget CASCADE;"
                : "PRAGMA foreign_keys = OFF;" + string.Concat(app.Database.Query(SqliteObjects))
        );
        old.InstallTrilha("outbox_purchasing", "0.7.0");
        old.InstallTrilha("outbox_budget", "0.7.0");
        old.AddTrilhaRoute("outbox_purchasing", "order.approved", "budget");
        using var connection = app.Database.Connect();
        Dapper.SqlMapper.Execute(
            connection,
            string.Concat(old.Operations.Cast<SqlOperation>().Select(each => each.Sql))
        );
    }
}
