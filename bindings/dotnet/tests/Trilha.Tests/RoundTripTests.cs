namespace Trilha.Tests;

public class RoundTripTests
{
    [Theory, Trait("Tier", "core")]
    [InlineData(0, false, 1)]
    [InlineData(1, false, 2)]
    [InlineData(100, false, 2)]
    [InlineData(0, true, 4)]
    [InlineData(100, true, 4)]
    public async Task A_save_takes_a_fixed_number_of_round_trips(int messages, bool inTransaction, int expected)
    {
        using PostgresProxy proxy = new(TestDatabase.Server);
        await using App app = new(Store.Postgres) { Settings = proxy.Settings + ";Write Buffer Size=60000" };
        await app.SendAsync(new Approved("opens the connection"));
        var db = app.Db();
        for (var key = 0; key < messages; key++)
            db.Enqueue(new Approved("a"), new AggregateKey("order", $"{key}"));
        Assert.Equal(
            expected,
            await proxy.CountAsync(async () =>
            {
                using var transaction = inTransaction ? db.Database.BeginTransaction() : null;
                await db.Save(new Order());
                transaction?.Commit();
            })
        );
    }

    [Fact]
    public async Task A_pooled_session_keeps_its_plans_but_not_its_settings_and_may_be_discarded()
    {
        await using App app = new(Store.Postgres) { Settings = ";Maximum Pool Size=1" };
        var database = app.Db().Database;
        await app.SendAsync(new Approved("a"));
        database.ExecuteSqlRaw("SET app.tenant = 'acme'");
        Assert.Equal([""], database.SqlQueryRaw<string>("SELECT current_setting('app.tenant')").ToList());
        // DISCARD ALL would have dropped the statement together with the plans.
        Assert.Single(database.SqlQueryRaw<string>("SELECT name FROM pg_prepared_statements").ToList());
        database.ExecuteSqlRaw("DISCARD ALL");
        await app.SendAsync(new Approved("b"));
        Assert.Equal(["a", "b"], app.Messages);
    }

    [Theory]
    [InlineData(";Pooling=false")]
    [InlineData(";Max Auto Prepare=2;Auto Prepare Min Usages=1")]
    public async Task Saves_work_with_other_settings_of_the_pool(string settings)
    {
        await using App app = new(Store.Postgres) { Settings = settings };
        await app.SendAsync(new Approved("a"));
        await app.SendAsync(new Approved("b"));
        Assert.Equal(["a", "b"], app.Messages);
    }

    [Fact, Trait("Tier", "core")]
    public async Task A_handler_that_reads_and_updates_takes_four_round_trips()
    {
        using PostgresProxy proxy = new(TestDatabase.Server);
        await using App producer = new(Store.Postgres);
        await using App app = new(producer.Database)
        {
            Settings = proxy.Settings,
            Register = services => services.AddSingleton<TimeProvider>(new StillClock()),
            Handle = async call => (await call.Db.Reservations.SingleAsync()).Note = call.Note,
        };
        await app.StartRelayAsync(options =>
        {
            foreach (var schema in new[] { "outbox_purchasing", "outbox_budget" })
                options.Sources.Add(new(schema, app.Database.ConnectionString));
        });
        await app.Get<BudgetDb>().Save(new Reservation());
        await producer.SendAsync(new Approved("prepares the connection"));
        await app.DeliveredAsync();
        Assert.Equal(
            4,
            await proxy.CountAsync(async () =>
            {
                await producer.SendAsync(new Approved("a"));
                await app.DeliveredAsync();
            })
        );
        Assert.Equal(["a"], app.Reservations);
    }
}
