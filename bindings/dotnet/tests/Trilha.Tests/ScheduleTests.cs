using System.Diagnostics;
using System.Text.Json;
using Microsoft.Extensions.Hosting;

namespace Trilha.Tests;

/// <summary>Recurring messages. tests/outbox/outbox/test_recurring.c has the store's rules.</summary>
public class ScheduleTests
{
    private const string EverySecond = "* * * * * *",
        Yearly = "0 0 1 1 *";

    private static readonly DateTimeOffset NewYear = new(DateTime.UtcNow.Year, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private static readonly JsonElement Shared = JsonElement.Parse(
        File.ReadAllText(TestDatabase.Folder("Root") + "tests/schedules/cases.json")
    );

    [Fact, Trait("Tier", "core")]
    public void The_times_are_those_of_the_cases_that_Node_shares()
    {
        foreach (var each in Shared.GetProperty("occurrences").EnumerateArray())
        {
            var name = Text(each, "name");
            CronTimes times = new(name, Text(each, "cron"), Text(each, "timeZone"));
            var previous = each.GetProperty("after").GetDateTimeOffset();
            foreach (var time in each.GetProperty("times").EnumerateArray().Select(time => time.GetDateTimeOffset()))
            {
                Assert.Equal((name, time), (name, times.Next(previous)));
                Assert.Null(times.Latest(previous, time.AddMilliseconds(-1)));
                Assert.Equal((name, time), (name, times.Latest(DateTimeOffset.UnixEpoch, time)));
                previous = time;
            }
        }
    }

    [Fact]
    public async Task A_mistake_in_a_schedule_stops_the_start()
    {
        using var database = TestDatabase.Installed(Store.Sqlite);
        foreach (var each in Shared.GetProperty("refusals").EnumerateArray())
        {
            App app = new(database)
            {
                Purchasing = t => t.Schedule("report", Text(each, "cron"), Text(each, "timeZone"), Report),
            };
            Assert.Contains(Text(each, "error"), Assert.Throws<ArgumentException>(app.Build).Message);
        }
        App endless = new(database)
        {
            Purchasing = t =>
                t.Schedule("a", string.Join(',', Enumerable.Repeat(1, 500_000)) + " * * * *", "UTC", Report),
        };
        Assert.Contains("the limit is 1000", Assert.Throws<ArgumentException>(endless.Build).Message);
        await Refuses(
            t => t.Schedule("a", Yearly, "UTC", Report).Schedule("a", Yearly, "UTC", Report),
            "Two schedules"
        );
        await Refuses(t => t.Schedule("a", Yearly, "UTC", _ => new Reserved("")), "Reserved is not a message");
        await Refuses(t => t.TenantFrom(_ => "acme").Schedule("a", Yearly, "UTC", Report), "needs a tenantId");
        await Refuses(
            t => t.Schedule("a", Yearly, "UTC", Report),
            "would run in each database",
            options =>
            {
                options.Sources.Add(new("outbox_purchasing", database.ConnectionString));
                options.Sources.Add(new("outbox_purchasing", database.ConnectionString + "-other"));
            }
        );

        async Task Refuses(
            Action<TrilhaBuilder<PurchasingDb>> declare,
            string advice,
            Action<RelayOptions>? relay = null
        )
        {
            await using App app = new(database) { Purchasing = declare };
            await app.StartRelayAsync(relay).IsRefused(advice);
        }
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task Three_replicas_enqueue_each_occurrence_once_and_a_process_without_a_relay_none(Store store)
    {
        await using App web = new(store)
        {
            Purchasing = t =>
                t.Schedule<Approved>("report", EverySecond, "UTC", _ => throw new NotSupportedException()),
        };
        await web.Host.StartAsync();
        await using App one = await StartAsync(web.Database, EverySecond),
            two = await StartAsync(web.Database, EverySecond),
            three = await StartAsync(web.Database, EverySecond);
        await web.UntilAsync(() => web.Reservations.Count >= 3);
        var notes = web.Reservations;
        Assert.Equal(notes.Distinct().Order(), notes);
        Assert.All(one.Calls.Concat(two.Calls).Concat(three.Calls), AssertIsOccurrence);
        Assert.DoesNotContain([web, one, two, three], app => app.Logged("schedule.failed"));
    }

    [Theory, EveryCase]
    public async Task After_a_long_downtime_a_kill_and_a_failure_the_latest_missed_occurrence_runs_once(Store store)
    {
        using var database = TestDatabase.Installed(store);
        var (done, next, past) =
            store == Store.Postgres
                ? ("done_until", "next_at", "'2020-06-01'")
                : ("done_us", "next_us", "1590969600000000");
        await using (var first = await StartAsync(database, Yearly))
            await first.UntilAsync(() =>
                database.Query($"SELECT name FROM outbox_purchasing.outbox_schedule WHERE {next} IS NOT NULL") is [_]
            );
        database.Query($"UPDATE outbox_purchasing.outbox_schedule SET {done} = {past}, {next} = {past}");
        using (
            var killed = Process.Start(
                Environment.ProcessPath!,
                [typeof(Program).Assembly.Location, "scheduler", $"{store}", database.ConnectionString]
            )
        )
        {
            await killed.WaitForExitAsync().WaitAsync(TimeSpan.FromMinutes(2));
            Assert.Equal(OperatingSystem.IsWindows() ? -1 : 137, killed.ExitCode);
        }

        var tries = 0;
        await using var app = await StartAsync(database, Yearly, at =>
            ++tries < 3 ? throw new NotSupportedException("not yet") : Report(at)
        );
        await app.DeliveredAsync();
        Assert.Equal([Report(NewYear).Note], app.Reservations);
        Assert.Contains("not yet", Assert.Single(app.Log, line => line.StartsWith("Error: schedule.failed")));
    }

    [Theory, EveryCase]
    public async Task While_an_occurrence_retries_only_the_latest_waits_and_a_dead_letter_holds_none(Store store)
    {
        var isRejected = false;
        await using App app = new(store) { Purchasing = t => t.Schedule("report", EverySecond, "UTC", Report) };
        app.Handle = call =>
            call.Note != app.Calls.First().Note ? Task.FromResult(call.Reserve())
            : Volatile.Read(ref isRejected) ? throw new MessageRejectedException("never")
            : throw new IOException("not yet");
        await app.StartRelayAsync(options => options.MaxAttempts = 100_000);
        SortedSet<string> waited = new(StringComparer.Ordinal);
        await app.UntilAsync(() =>
        {
            var waiting = app.Database.Query("SELECT aggregate_key FROM outbox_purchasing.outbox_delayed");
            Assert.InRange(waiting.Count, 0, 1);
            waited.UnionWith(waiting);
            return waited.Count >= 2;
        });
        Assert.Single(app.Messages);
        Volatile.Write(ref isRejected, true);
        await app.UntilAsync(() => app.Reservations.Count > 0);
        Assert.True(string.CompareOrdinal($"report/{app.Reservations[0]}", waited.Max) >= 0);
    }

    [Theory, EveryCase]
    public async Task A_change_its_rollback_and_a_removal_take_effect_when_the_older_replicas_have_ended(Store store)
    {
        var (even, odd) = ("0-58/2 * * * * *", "1-59/2 * * * * *");
        await using App removed = new(store);
        await using var old = await StartAsync(removed.Database, even);
        await old.UntilAsync(() => Parities().Length > 0);
        await using var changed = await StartAsync(removed.Database, odd);
        var before = Parities().Length;
        await old.UntilAsync(() => Parities().Length > before);
        Assert.Matches("^0+$", Parities());
        await old.Host.StopAsync();
        await changed.UntilAsync(() => Parities().EndsWith('1'));
        await changed.Host.StopAsync();
        await using var restored = await StartAsync(removed.Database, even);
        await removed.StartRelayAsync();
        await restored.UntilAsync(() => Parities().EndsWith('0'));
        Assert.Matches("^0+1+0+$", Parities());
        await restored.Host.StopAsync();
        await removed.UntilAsync(() =>
            removed.Database.Query("SELECT name FROM outbox_purchasing.outbox_declared_schedule") is []
        );
        Assert.Equal(removed.Reservations.Distinct().Order(), removed.Reservations);

        string Parities() => string.Concat(removed.Reservations.Select(note => note[^2] % 2));
    }

    [Theory, EveryCase]
    public async Task In_a_test_a_schedule_has_only_the_occurrences_that_are_triggered(Store store, bool keepRelay)
    {
        await using App app = new(store)
        {
            Purchasing = t => t.Schedule("report", Yearly, "UTC", Report, "acme"),
            Register = services => services.AddTrilhaTesting(keepRelay),
        };
        await app.StartRelayAsync();
        await app.Tester.TriggerScheduleAsync("report", NewYear.ToOffset(TimeSpan.FromHours(-3)));
        await app.Tester.TriggerScheduleAsync("report");
        Assert.Equal([Report(NewYear).Note, Report(NewYear.AddYears(1)).Note], app.Reservations);
        Assert.All(app.Calls, AssertIsOccurrence);
        Assert.Empty(app.Database.Query("SELECT name FROM outbox_purchasing.outbox_declared_schedule"));
        await Assert.ThrowsAsync<ArgumentException>(() => app.Tester.TriggerScheduleAsync("other"));
    }

    [Fact]
    public async Task In_development_a_schedule_runs_on_the_InMemory_provider()
    {
        await using App app = new(TestDatabase.Missing(Store.Sqlite))
        {
            Environment = "Development",
            Provider = options => options.UseInMemoryDatabase(nameof(ScheduleTests)),
            Purchasing = t => t.Schedule("report", EverySecond, "UTC", Report, "acme"),
        };
        await app.StartRelayAsync();
        await app.UntilAsync(() => app.Calls.Count >= 2);
        Assert.All(app.Calls, AssertIsOccurrence);
    }

    /// <summary>A process that is killed after it has read the schedule, and before it enqueues.</summary>
    internal static async Task DieAtOccurrenceAsync(TestDatabase database)
    {
        var app = await StartAsync(database, Yearly, at =>
        {
            Process.GetCurrentProcess().Kill();
            return Report(at);
        });
        await app.Host.WaitForShutdownAsync();
    }

    private static string Text(JsonElement json, string name) => json.GetProperty(name).GetString()!;

    private static Approved Report(DateTimeOffset at) => new($"{at.DateTime:s}Z");

    private static void AssertIsOccurrence(Call call) =>
        Assert.Equal(
            (call.Note, "acme", new AggregateKey("trilha.schedule", $"report/{call.Note}")),
            (Report(call.Context.OccurredAt).Note, call.Context.TenantId, call.Context.Aggregate)
        );

    private static async Task<App> StartAsync(
        TestDatabase database,
        string cron,
        Func<DateTimeOffset, Approved>? message = null
    )
    {
        App app = new(database) { Purchasing = t => t.Schedule("report", cron, "UTC", message ?? Report, "acme") };
        await app.StartRelayAsync();
        return app;
    }
}
