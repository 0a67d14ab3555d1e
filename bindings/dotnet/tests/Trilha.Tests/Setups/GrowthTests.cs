using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Trilha.Tests;

[Trait("Platform", "Linux")]
public class GrowthTests
{
    private const string Restart = "restart the processes that have a relay";

    [Theory, EveryCase]
    public async Task Health_names_a_new_tenant_database_until_a_worker_reads_it(Store store, bool hasRelay)
    {
        using var tenant = TestDatabase.Installed(store);
        await using App app = new(store)
        {
            Register = services => services.AddTrilhaOperator().AddHealthChecks().AddTrilha(),
        };
        await (hasRelay ? app.StartRelayAsync() : app.Host.StartAsync());
        await app.Db().Save(Order.Approved("known"));
        await UntilAsync(app, text => !text.Contains(Restart));

        await SaveInAsync(app, tenant);
        await UntilAsync(app, text => text.Contains("no worker reads it") && text.Contains(Restart));
        if (hasRelay)
            await app.FindingAsync(finding => finding.Kind == "database_unlisted");

        await using App restarted = new(tenant);
        await restarted.StartRelayAsync();
        await restarted.DeliveredAsync();
        await UntilAsync(app, text => !text.Contains(Restart));
    }

    [Theory, EveryCase]
    public async Task Health_forgets_a_tenant_database_that_was_deleted(Store store)
    {
        await using App app = new(store) { Register = services => services.AddHealthChecks().AddTrilha() };
        await app.StartRelayAsync();
        using (var tenant = TestDatabase.Installed(store))
        {
            await SaveInAsync(app, tenant);
            await UntilAsync(app, text => text.Contains(Restart));
        }
        await UntilAsync(app, text => !text.Contains(Restart));
    }

    [Theory, EveryCase]
    public async Task A_login_that_only_produces_reports_only_a_database_that_its_relay_lacks(bool hasRelay)
    {
        using TestDatabase known = TestDatabase.Installed(Store.Postgres),
            tenant = TestDatabase.Installed(Store.Postgres);
        var role = $"producer_{Guid.NewGuid():N}";
        known.Query($"CREATE ROLE {role} LOGIN PASSWORD 'p'");
        using PostgresProxy pooler = new(TestDatabase.Server);
        await using App app = new(known)
        {
            Register = services => services.AddTrilhaOperator().AddHealthChecks().AddTrilha(),
        };
        await (hasRelay ? app.StartRelayAsync() : app.Host.StartAsync());

        await SaveAsProducerAsync(known);
        Assert.DoesNotContain(Restart, await DescribeAsync(app));
        await SaveAsProducerAsync(tenant);
        if (hasRelay)
            await UntilAsync(app, text => text.Contains("lacks the duty reader to look"));
        Assert.Equal(hasRelay ? 2 : 1, (await DescribeAsync(app)).Split(Restart).Length);

        Task SaveAsProducerAsync(TestDatabase database)
        {
            database.Query($"SELECT outbox_purchasing.outbox_grant('{role}', 'producer')::text");
            var db = app.Db();
            db.Database.SetConnectionString($"{database.ConnectionString}{pooler.Settings};Username={role};Password=p");
            db.Enqueue(new Exported("a"), new AggregateKey("order", "1"));
            return db.SaveChangesAsync();
        }
    }

    [Theory, EveryCase]
    public async Task An_ordered_inbox_may_not_forget_before_a_producer_of_its_process(bool producerForgets)
    {
        await using App app = new(Store.Sqlite) { Budget = t => t.UseOrderedInbox() };
        await app.StartRelayAsync(options =>
            {
                options.Outboxes["budget"] = new() { Retention = new() { InboxMarks = TimeSpan.FromDays(90) } };
                options.Retention = new() { Aggregates = producerForgets ? TimeSpan.FromDays(60) : null };
            })
            .IsRefused("before its producer purchasing");
    }

    [Theory, EveryCase]
    public async Task Idle_aggregates_and_inbox_marks_go_only_with_their_periods(Store store, bool isSet)
    {
        await using App first = new(store) { Budget = t => t.UseOrderedInbox() };
        await first.StartRelayAsync();
        await first.SendAsync(new Approved("a"));
        await first.DeliveredAsync();
        await first.Host.StopAsync();

        var moment = TimeSpan.FromMilliseconds(1);
        RetentionOptions retention = new()
        {
            Messages = moment,
            Inbox = 2 * moment,
            RetryWindow = moment,
            RestoreWindow = moment,
            Aggregates = isSet ? moment : null,
            InboxMarks = isSet ? 3 * moment : null,
        };
        await using App app = new(first.Database) { Budget = t => t.UseOrderedInbox() };
        await app.StartRelayAsync(options => options.Retention = retention);
        await app.UntilAsync(() =>
            Count("purchasing.outbox_message") + Count("budget.inbox_message") == 0
            && (Count("purchasing.outbox_aggregate"), Count("budget.inbox_order")) == (isSet ? (0, 0) : (1, 1))
        );

        await app.SendAsync(new Approved("again"));
        await app.UntilAsync(() => app.Reservations.SequenceEqual(["a", "again"]));

        int Count(string table) => app.Database.Query($"SELECT 1 FROM outbox_{table}").Count;
    }

    [Fact]
    public async Task A_single_health_check_of_many_distant_outboxes_finds_every_dead_letter()
    {
        using PostgresProxy proxy = new(TestDatabase.Server);
        var tenants = Enumerable.Range(0, 5).Select(_ => TestDatabase.Installed(Store.Postgres)).ToList();
        await using (App app = new(Store.Postgres) { Handle = _ => throw new MessageRejectedException("no") })
        {
            await app.StartRelayAsync(options =>
                tenants.ForEach(tenant =>
                    options.Sources.Add(new("outbox_purchasing", tenant.ConnectionString + proxy.Settings))
                )
            );
            foreach (var tenant in tenants)
                await SaveInAsync(app, tenant with { ConnectionString = tenant.ConnectionString + proxy.Settings });
            await app.UntilAsync(() =>
                tenants.TrueForAll(tenant =>
                    tenant.Query("SELECT 1 FROM outbox_purchasing.producer_outbox WHERE status = 'DeadLettered'").Count
                    == 1
                )
            );
            proxy.Delay = TimeSpan.FromMilliseconds(50);
            var findings = await app.Get<TrilhaRelay>().CheckHealthAsync();
            proxy.Delay = TimeSpan.Zero;
            Assert.Equal(tenants.Count, findings.Count(finding => finding.Kind == "lanes_dead"));
        }
        tenants.ForEach(tenant => tenant.Dispose());
    }

    [Fact]
    public async Task Marks_that_would_end_before_their_aggregates_are_refused()
    {
        await using App app = new(Store.Sqlite);
        await app.StartRelayAsync(options =>
                options.Retention = new() { Aggregates = TimeSpan.FromDays(90), InboxMarks = TimeSpan.FromDays(90) }
            )
            .IsRefused("Aggregates, InboxMarks");
    }

    [Theory, EveryCase]
    public async Task The_doctor_advises_only_the_periods_that_the_relay_lacks(Store store)
    {
        await using App app = new(store);
        var db = app.Db();
        for (var key = 0; key < 1000; key++)
            db.Enqueue(new Exported("a"), new AggregateKey("order", $"{key}"));
        await db.SaveChangesAsync();
        app.Database.Query("ANALYZE;");
        Assert.Contains("purge_interval_s (.NET: Retention; Node: retention)", Growth());

        await using (App purging = new(app.Database))
        {
            await purging.StartRelayAsync(options => options.Purge());
            await purging.UntilAsync(() => !Growth().Contains("outbox_message"));
            Assert.Contains("(.NET: Retention.Aggregates; Node: retention.aggregatesDays)", Growth());
        }
        await using (App complete = new(app.Database))
        {
            await complete.StartRelayAsync(options => options.Retention = new() { Aggregates = TimeSpan.FromDays(90) });
            await complete.UntilAsync(() => Growth() == "");
        }
        app.Database.Query(
            $"UPDATE outbox_purchasing.outbox_purge_schedule SET {(store == Store.Sqlite ? "at_us = 1" : "at = '2001-01-01'")}"
        );
        Assert.Contains("purge_interval_s", Growth());

        string Growth()
        {
            string[] words = ["doctor", "--json", "--store", app.Database.ConnectionString];
            using var doctor = System.Diagnostics.Process.Start(
                new System.Diagnostics.ProcessStartInfo(Path.Combine(TestDatabase.Folder("Build"), "trilha"), words)
                {
                    RedirectStandardOutput = true,
                }
            )!;
            var lines = doctor.StandardOutput.ReadToEnd().Split('\n');
            Assert.Contains(lines, line => line.Contains("outbox_purchasing"));
            return string.Concat(lines.Where(line => line.Contains("grows with use")));
        }
    }

    private static Task SaveInAsync(App app, TestDatabase tenant)
    {
        var db = app.Db();
        db.Database.SetConnectionString(tenant.ConnectionString);
        return db.Save(Order.Approved("new"));
    }

    private static Task UntilAsync(App app, Func<string, bool> describes) =>
        app.UntilAsync(async () => describes(await DescribeAsync(app)));

    private static async Task<string> DescribeAsync(App app) =>
        (await app.Get<HealthCheckService>().CheckHealthAsync()).Entries["trilha-delivery"].Description ?? "";
}
