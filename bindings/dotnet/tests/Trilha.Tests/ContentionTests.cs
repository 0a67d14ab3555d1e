using System.Data;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha.Tests;

public class ContentionTests(Xunit.Abstractions.ITestOutputHelper output)
{
    private const int Messages = 200;

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task The_handler_of_the_guide_loses_no_update(int replicas)
    {
        using var database = TestDatabase.Installed(Store.Postgres);
        await using App first = Replica(),
            second = Replica(),
            third = Replica();
        App[] apps = [first, second, third];
        foreach (var app in apps[..replicas])
            await app.StartRelayAsync(options =>
                (options.MaxAttempts, options.MaxLanes, options.MaxLanesPerTenant) = (1, 32, 96)
            );
        var db = first.Get<Guide.BudgetDb>();
        db.GetService<IRelationalDatabaseCreator>().CreateTables();
        for (var order = 0; order < Messages; order++)
            db.Enqueue(new Guide.OrderApproved(order, 1), new AggregateKey("order", $"{order}"));
        await db.Save(new Guide.Budget());

        await first.UntilAsync(() =>
            database.Query(
                "SELECT 1 FROM outbox_guide.producer_outbox WHERE status NOT IN ('Dispatched', 'DeadLettered')"
            )
                is []
        );
        var failure = apps.SelectMany(app => app.Log).FirstOrDefault(line => line.Contains("failed to handle"));
        Assert.True(failure is null, failure);
        Assert.Equal(Messages, db.Budgets.AsNoTracking().Single().Reserved);
        output.WriteLine(
            $"repeats: {string.Join(", ", apps.Select(app => app.Log.Count(line => line.Contains("lost a race"))))}"
        );

        App Replica() =>
            new(database)
            {
                Register = services =>
                    services
                        .AddDbContext<Guide.BudgetDb>(options => options.UseNpgsql(database.ConnectionString))
                        .AddTrilha<Guide.BudgetDb>("guide", t =>
                            t.Message<Guide.OrderApproved>("approved").Handle<Guide.OrderApproved, Guide.ReserveFunds>()
                        ),
            };
    }

    [Theory]
    [InlineData(IsolationLevel.Unspecified)]
    [InlineData(IsolationLevel.Serializable)]
    public async Task A_level_with_a_snapshot_loses_no_update_and_uses_no_attempt(IsolationLevel level)
    {
        await using App app = new(Store.Postgres) { Budget = t => t.UseIsolationLevel(level) };
        await using App replica = new(app.Database) { Budget = app.Budget, Retries = true };
        app.Handle = replica.Handle = async call =>
        {
            var shared = await call.Db.Reservations.SingleAsync();
            // With work between the read and the write, the handler that starts first always wins.
            await Task.Delay(10);
            shared.Note += "x";
        };
        foreach (var each in new[] { app, replica })
            await each.StartRelayAsync(options => (options.MaxLanes, options.MaxLanesPerTenant) = (32, 64));
        await app.Get<BudgetDb>().Save(new Reservation());
        var db = app.Db();
        db.AddRange(Enumerable.Range(0, Messages).Select(_ => Order.Approved("a")));
        await db.SaveChangesAsync();
        await app.DeliveredAsync();

        Assert.Equal(Messages, app.Reservations.Single().Length);
        Assert.Empty(app.Failures.Concat(replica.Failures));
        var calls = app.Calls.Concat(replica.Calls).ToList();
        Assert.All(calls, call => Assert.Equal(1, call.Context.Attempt));
        output.WriteLine(
            $"calls: {calls.Count}, at most {calls.CountBy(call => call.Context.MessageId).Max(each => each.Value)} for one message"
        );
    }

    [Fact]
    public async Task The_loser_of_a_deadlock_is_repeated_and_its_first_try_leaves_nothing()
    {
        await using App app = new(Store.Postgres) { Level = IsolationLevel.ReadCommitted };
        var holders = 0;
        app.Handle = async call =>
        {
            var own = int.Parse(call.Note);
            call.Reserve();
            await call.Db.SaveChangesAsync();
            await call.Db.Database.ExecuteSqlAsync($"SELECT pg_advisory_xact_lock({own})");
            Interlocked.Increment(ref holders);
            await app.UntilAsync(() => holders >= 2);
            await call.Db.Database.ExecuteSqlAsync($"SELECT pg_advisory_xact_lock({3 - own})");
        };
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("1"), "1");
        await app.SendAsync(new Approved("2"), "2");
        await app.DeliveredAsync();
        Assert.Equal(["1", "2"], app.Reservations.Order());
        Assert.True(app.Logged("lost a race"));
        Assert.Empty(app.Failures);
    }

    [Theory]
    [InlineData("handler", 3)]
    [InlineData("rejection", 1)]
    [InlineData("transport", 1)]
    public async Task A_conflict_that_stays_is_one_failure(string source, int calls)
    {
        await using App app = new(Store.Sqlite) { Register = services => services.AddTrilhaTesting() };
        Exception conflict = new DbUpdateConcurrencyException();
        app.Handle = _ => throw (source == "rejection" ? new MessageRejectedException("no", conflict) : conflict);
        await app.SendAsync(source == "transport" ? new Exported("a") : new Approved("a"));
        Assert.Same(await Record.ExceptionAsync(() => app.Tester.DeliverAsync()), Assert.Single(app.Failures));
        Assert.Equal(calls, app.Calls.Count);
    }
}
