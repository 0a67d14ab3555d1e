using System.Text.RegularExpressions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Trilha.Tests;

/// <summary>What an outbox still holds after a rollback of the application, or the removal of a message.</summary>
[Trait("Platform", "Linux")]
public class UnhandledTests
{
    private const string Route = "Warning: outbox_purchasing routes order.new to budget";
    private static readonly AggregateKey Key = new("order", "1");
    private static readonly EnqueueOptions Later = new() { DueAt = DateTimeOffset.UtcNow.AddDays(30) };

    [Theory, EveryCase]
    public async Task An_ordinary_start_warns_of_nothing(Store store)
    {
        await using App app = new(store);
        ChangeRoute(app, "'order.a*' budget");
        ChangeRoute(app, "other elsewhere");
        await using var producer = await NewerReleaseAsync(app);
        RemoveRoute(app);
        var db = producer.Db();
        db.Enqueue(new Approved("now"), Key);
        db.Enqueue(new Approved("later"), Key, Later);
        db.Enqueue(new Exported("later"), Key, Later);
        await db.SaveChangesAsync();
        await StartAsync(app);
        Assert.DoesNotContain(app.Log, line => line.StartsWith("Warning"));
    }

    [Theory, EveryCase]
    public async Task After_a_rollback_the_start_names_the_route_and_the_finding_prints_the_discard(Store store)
    {
        await using App old = new(store) { Register = services => services.AddHealthChecks().AddTrilha() };
        await using var newer = await NewerReleaseAsync(old);
        foreach (
            var message in new INote[] { new Unrouted("a"), new Unrouted("b"), new Approved("c"), new Unrouted("d") }
        )
            await newer.SendAsync(message);
        await newer.SendAsync(new Unrouted("e"), key: "2");
        await StartAsync(old);
        Assert.True(old.Logged("Warning: outbox_purchasing holds 4 waiting and 0 delayed order.new 1.0.0 for budget"));
        var ready = await old.Get<HealthCheckService>().CheckHealthAsync(check => check.Tags.Contains("ready"));
        Assert.Equal(HealthStatus.Healthy, ready.Status);

        await old.FindingAsync(finding => finding.Kind == "no_handler");
        const string Released =
            "`dotnet trilha outbox discard --schema outbox_purchasing --destination budget --code NO_HANDLER --reason r --yes`";
        Assert.Equal("0 changed\n", RunPrinted(old, Released));
        var findings = await old.Get<TrilhaRelay>().CheckHealthAsync();
        var discarded = 0;
        // A loaded machine may bring the last message to the head only after the command has stopped waiting.
        await old.UntilAsync(() =>
            (
                discarded += int.Parse(
                    RunPrinted(old, findings.First(each => each.Kind == "no_handler").Text).Split(' ')[0]
                )
            ) == 4
        );
        await old.UntilAsync(() => old.Reservations is ["c"]);

        RunPrinted(old, old.Log.Single(line => line.StartsWith(Route)));
        await using App restarted = new(old.Database);
        await StartAsync(restarted);
        Assert.DoesNotContain(restarted.Log, line => line.StartsWith("Warning"));
    }

    [Theory, EveryCase]
    public async Task A_removed_message_is_found_behind_many_delayed_ones(Store store)
    {
        await using App app = new(store);
        await using var before = await NewerReleaseAsync(app);
        var db = before.Db();
        for (var number = 0; number < 10_001; number++)
            db.Enqueue(new Approved("kept"), Key, new() { DueAt = Later.DueAt!.Value.AddDays(-1) });
        db.Enqueue(new Unrouted("reminder"), Key, Later);
        await db.SaveChangesAsync();
        RemoveRoute(app);
        await StartAsync(app);
        var warning = Assert.Single(app.Log, line => line.StartsWith("Warning"));
        Assert.Contains("holds 0 waiting and 1 delayed order.new", warning);
        Assert.Equal("0 discarded, 1 delayed cancelled\n", RunPrinted(app, warning));
        Assert.Equal(
            ["order.approved|10001"],
            app.Database.Query("SELECT message_type, count(*) AS n FROM outbox_purchasing.outbox_delayed GROUP BY 1")
        );
    }

    [Theory, EveryCase]
    public async Task A_version_without_a_handler_is_discarded_alone(Store store)
    {
        await using App old = new(store);
        await using App newer = new(old.Database)
        {
            Purchasing = t => t.Message<Unrouted>("order.approved", to: "budget", version: "2.0.0"),
        };
        var db = newer.Db();
        db.Enqueue(new Unrouted("new"), Key, Later);
        db.Enqueue(new Approved("old"), Key, Later);
        await db.SaveChangesAsync();
        await StartAsync(old);
        RunPrinted(old, old.Log.Single(line => line.Contains("1 delayed order.approved 2.0.0")));
        Assert.Equal(["1.0.0"], old.Database.Query("SELECT version FROM outbox_purchasing.outbox_delayed"));
    }

    [Fact]
    public async Task A_worker_needs_only_the_duty_relay_in_the_outbox_of_another_process()
    {
        await using App app = new(Store.Postgres);
        await using var newer = await NewerReleaseAsync(app);
        var db = newer.Db();
        db.Enqueue(new Unrouted("reminder"), Key, Later);
        await db.SaveChangesAsync();
        var role = $"relay_{Guid.NewGuid():N}";
        app.Database.Query(
            $"CREATE ROLE {role} LOGIN PASSWORD 'p'; SELECT outbox_purchasing.outbox_grant('{role}', 'relay')::text"
        );
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Logging.AddProvider(app);
        builder
            .Services.AddSingleton(app)
            .AddTrilha(
                "budget",
                _ => app.Database.Connect(),
                t =>
                    t.UseIsolationLevel(System.Data.IsolationLevel.ReadCommitted)
                        .Handle<Approved, Scripted>("order.approved")
                        .Handle<Announced, Scripted>("order.announced")
            )
            .AddTrilhaRelay(o =>
                o.Sources.Add(new("outbox_purchasing", $"{app.Database.ConnectionString};Username={role};Password=p"))
            );
        using var worker = builder.Build();
        await worker.StartAsync();
        await app.UntilAsync(() => app.Logged(Route) && app.Logged("0 waiting and 1 delayed order.new"));
        await worker.StopAsync();
    }

    private static void RemoveRoute(App app) => ChangeRoute(app, "order.new budget --remove");

    private static void ChangeRoute(App app, string words) =>
        RunPrinted(app, $"`dotnet trilha outbox route {words} --schema outbox_purchasing`");

    private static async Task<App> NewerReleaseAsync(App old)
    {
        App newer = new(old.Database) { Purchasing = t => t.Message<Unrouted>("order.new", to: "budget") };
        await newer.Get<TrilhaOutbox>().InstallAsync();
        return newer;
    }

    private static async Task StartAsync(App app)
    {
        await app.StartRelayAsync();
        await app.UntilAsync(() => app.Log.Count(line => line.Contains("without a handler in this process.")) == 2);
    }

    private static string RunPrinted(App app, string text) =>
        TestDatabase.Run(
            "env",
            $"TRILHA_STORE={app.Database.ConnectionString}",
            "sh",
            "-c",
            $"{TestDatabase.Folder("Build")}/{Regex.Match(text, "`dotnet (trilha .*?)`").Groups[1]}"
        );
}
