using System.Data;

namespace Trilha.Tests;

/// <summary>Many handlers at once under the relay.</summary>
public class SharedRowTests(Xunit.Abstractions.ITestOutputHelper output)
{
    [Theory, EveryCase]
    public async Task Two_hundred_increments_give_two_hundred(bool isTracked)
    {
        await using var app = App.Uninstalled(Store.Postgres);
        await RunAsync(app, 200, async (db, _) =>
        {
            var row = await (isTracked ? db.Stats : db.Stats.AsNoTracking()).SingleAsync();
            (isTracked ? row : db.Update(row).Entity).Count++;
        });
        Assert.Equal(200, app.Get<StatsDb>().Stats.Single().Count);
        output.WriteLine($"calls: {app.Calls.Count}");
    }

    [Theory, EveryCase]
    public async Task Handlers_that_lock_first_give_distinct_numbers_in_one_call_each(bool isAdvisory)
    {
        await using var app = App.Uninstalled(Store.Postgres);
        app.Level = IsolationLevel.ReadCommitted;
        await RunAsync(app, 60, (db, _) => NumberAsync(db), isAdvisory ? RequestsAsync : null);
        var expected = isAdvisory ? 120 : 60;
        Assert.Equal(expected, app.Get<StatsDb>().Tickets.Select(each => each.Number).Distinct().Count());
        Assert.Equal(60, app.Calls.Count);

        async Task NumberAsync(StatsDb db)
        {
            await db.Database.ExecuteSqlRawAsync(
                isAdvisory ? "SELECT pg_advisory_xact_lock(1)" : """SELECT FROM "Stats" FOR UPDATE"""
            );
            db.Add(new Ticket { Number = (await db.Tickets.MaxAsync(each => (int?)each.Number) ?? 0) + 1 });
            db.Stats.Single().Json.Count++;
        }

        async Task RequestsAsync()
        {
            for (var request = 0; request < 60; request++)
            {
                var db = app.Get<StatsDb>();
                await db.ExecuteInTransactionAsync(_ => NumberAsync(db));
            }
        }
    }

    [Fact]
    public async Task Separate_rows_take_one_call_each_while_another_destination_settles()
    {
        await using var app = App.Uninstalled(Store.Postgres);
        app.Register = services =>
            services.AddTrilha<StatsDb>("stats", t =>
                t.Message<Approved>("counted", to: "idle").Transport<Idle>("idle")
            );
        await RunAsync(app, 200, async (db, key) =>
            (await db.Tickets.SingleAsync(each => each.Id == key + 1)).Number++
        );
        Assert.Equal((200, 200), (app.Get<StatsDb>().Tickets.Count(each => each.Number == 1), app.Calls.Count));
    }

    private static async Task RunAsync(
        App app,
        int messages,
        Func<StatsDb, int, Task> handle,
        Func<Task>? meanwhile = null
    )
    {
        StatsDb.AddTo(app);
        app.Handle = call => handle(StatsDb.Of(call), int.Parse(call.Note));
        app.AddRelay(options => options.MaxAttempts = 1);
        var db = app.Install<StatsDb>();
        db.Seed();
        await app.Host.StartAsync();
        if (messages == 200)
            db.AddRange(Enumerable.Range(0, messages).Select(_ => new Ticket()));
        await db.SendAsync(messages);
        await (meanwhile?.Invoke() ?? Task.CompletedTask);
        await app.UntilAsync(() =>
            app.Database.Query(
                "SELECT 1 FROM outbox_stats.producer_outbox WHERE status NOT IN ('Dispatched', 'DeadLettered')"
            )
                is []
        );
        Assert.Empty(app.Failures);
    }

    private sealed class Idle : IOutboxTransport
    {
        public Task SendAsync(MessageContext context, CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
