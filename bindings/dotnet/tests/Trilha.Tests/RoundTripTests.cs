namespace Trilha.Tests;

public class RoundTripTests
{
    [Theory]
    [InlineData(0, false, 1)]
    [InlineData(1, false, 3)]
    [InlineData(100, false, 3)]
    [InlineData(0, true, 4)]
    [InlineData(100, true, 4)]
    public async Task A_save_takes_a_fixed_number_of_round_trips(int messages, bool inTransaction, int expected)
    {
        using PostgresProxy proxy = new(TestDatabase.Server);
        await using App app = new(Store.Postgres) { Settings = proxy.Settings + ";Write Buffer Size=60000" };
        await app.SendAsync(new Approved("opens the connection"));
        var db = app.Db();
        for (var key = 0; key < messages; key++) db.Enqueue(new Approved("a"), new AggregateKey("order", $"{key}"));
        Assert.Equal(expected, await proxy.CountAsync(async () =>
        {
            using var transaction = inTransaction ? db.Database.BeginTransaction() : null;
            await db.Save(new Order());
            transaction?.Commit();
        }));
    }

    [Fact]
    public async Task A_handler_that_reads_and_updates_takes_four_round_trips()
    {
        using PostgresProxy proxy = new(TestDatabase.Server);
        await using App producer = new(Store.Postgres);
        await using App app = new(producer.Database) { Settings = proxy.Settings, Handle = async call => (await call.Db.Reservations.SingleAsync()).Note = call.Note };
        await app.StartRelayAsync(options =>
        {
            foreach (var schema in new[] { "outbox_purchasing", "outbox_budget" }) options.Sources.Add(new(schema, app.Database.ConnectionString));
        });
        await app.Get<BudgetDb>().Save(new Reservation());
        Assert.Equal(4, await proxy.CountAsync(async () =>
        {
            await producer.SendAsync(new Approved("a"));
            await app.DeliveredAsync();
        }));
        Assert.Equal(["a"], app.Reservations);
    }
}
