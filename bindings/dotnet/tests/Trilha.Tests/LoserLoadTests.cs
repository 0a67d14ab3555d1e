using System.Data;
using System.Diagnostics;
using Dapper;

namespace Trilha.Tests;

[Trait("Platform", "Linux")]
public class LoserLoadTests(Xunit.Abstractions.ITestOutputHelper output)
{
    [Fact]
    public async Task Twenty_updates_of_a_deleted_row_delay_no_good_message()
    {
        await using App app = new(Store.Postgres) { Register = services => services.AddTrilhaRelay() };
        app.Handle = async call =>
        {
            if (call.Note.StartsWith("good"))
                return;
            await Task.Delay(100);
            var entry = call.Db.Entry(new Reservation());
            entry.Property(each => each.Id).CurrentValue = 999_999;
            entry.State = EntityState.Unchanged;
            entry.Entity.Note = "changed";
        };
        await app.Host.StartAsync();
        await SendGoodAsync("good");
        for (var bad = 0; bad < 20; bad++)
            await app.SendAsync(new Approved("bad"), $"{bad}");
        List<TimeSpan> waits = [];
        for (var good = 0; good < 5; good++)
        {
            var calls = app.Calls.Count;
            waits.Add(await SendGoodAsync($"good {good}"));
            await app.UntilAsync(() => app.Calls.Count > calls + 10);
        }
        output.WriteLine($"waits in ms: {string.Join(", ", waits.Select(wait => (int)wait.TotalMilliseconds))}");
        Assert.InRange(waits.Order().ElementAt(2).TotalSeconds, 0, 3);
        Assert.All(app.Calls.CountBy(call => (call.Context.MessageId, call.Context.Attempt)), each =>
            Assert.InRange(each.Value, 1, 9)
        );

        async Task<TimeSpan> SendGoodAsync(string note)
        {
            await app.SendAsync(new Approved(note), note);
            var clock = Stopwatch.StartNew();
            await app.UntilAsync(() => app.Calls.Any(call => call.Note == note));
            return clock.Elapsed;
        }
    }

    [Fact]
    public async Task Replicas_whose_handler_checks_the_version_by_itself_lose_no_update()
    {
        await using App first = new(Store.Postgres),
            second = new(first.Database),
            third = new(first.Database);
        App[] apps = [first, second, third];
        first.Database.Query("CREATE TABLE counter AS SELECT 0 AS total");
        foreach (var app in apps)
        {
            app.Level = IsolationLevel.ReadCommitted;
            app.Handle = async call =>
            {
                var (transaction, connection) = (call.Context.Transaction, call.Context.Transaction.Connection!);
                var total = await connection.ExecuteScalarAsync<int>("SELECT total FROM counter", null, transaction);
                await Task.Delay(5);
                var sql = $"UPDATE counter SET total = {total + 1} WHERE total = {total}";
                if (await connection.ExecuteAsync(sql, null, transaction) == 0)
                    throw new DBConcurrencyException();
            };
            await app.StartRelayAsync(options => (options.MaxLanes, options.MaxLanesPerTenant) = (32, 96));
        }
        var db = first.Db();
        db.AddRange(Enumerable.Range(0, 200).Select(_ => Order.Approved("a")));
        await db.SaveChangesAsync();
        await first.DeliveredAsync();
        Assert.Equal(["200"], first.Database.Query("SELECT total FROM counter"));
        Assert.Empty(apps.SelectMany(app => app.Failures));
        output.WriteLine($"calls: {apps.Sum(app => app.Calls.Count)}");
    }

    [Fact]
    public async Task The_wait_for_a_repeat_does_not_count_against_the_time_limit()
    {
        await using App app = new(Store.Postgres) { Budget = t => t.UseIsolationLevel(IsolationLevel.RepeatableRead) };
        app.Handle = async call =>
        {
            var shared = await call.Db.Reservations.SingleAsync();
            await Task.Delay(200);
            shared.Note += "x";
        };
        await app.StartRelayAsync(options => options.HandlerTimeout = TimeSpan.FromSeconds(6));
        await app.Get<BudgetDb>().Save(new Reservation());
        var db = app.Db();
        db.AddRange(Enumerable.Range(0, 45).Select(_ => Order.Approved("a")));
        await db.SaveChangesAsync();
        await app.DeliveredAsync();
        Assert.Equal(45, app.Reservations.Single().Length);
        Assert.Empty(app.Failures);
    }
}
