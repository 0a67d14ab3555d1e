namespace Trilha.Tests;

/// <summary>A physical connection prepares a statement of Trilha's at its sixth use.</summary>
public sealed class PreparedStatementTests : IDisposable
{
    private const int Warmups = 8;

    private readonly PostgresProxy proxy = new(TestDatabase.Server);

    public void Dispose() => proxy.Dispose();

    [Theory, EveryCase]
    public async Task A_prepared_save_takes_two_round_trips_and_resolves_a_lost_answer(bool async)
    {
        await using var app = NewApp();
        await SaveManyAsync(app, async);
        Assert.Contains(Prepared(app.Db()), statement => statement.Contains("outbox_save"));
        Assert.Equal(2, await proxy.CountAsync(() => app.Db().Save(Order.Approved("a"), async)));
        proxy.CutNext(Cut.AfterCommit);
        await app.Db().Save(Order.Approved("b"), async);
        Assert.True(proxy.HasCut);
        app.AssertSaved([.. Enumerable.Repeat("warm", Warmups), "a", "b"]);
    }

    [Theory]
    [InlineData("DISCARD ALL", true)]
    [InlineData("DEALLOCATE ALL", false)]
    public async Task A_save_whose_statement_was_lost_is_repeated_once(string sql, bool async)
    {
        await using var app = NewApp();
        app.Database.Query("ALTER TABLE orders ALTER \"Id\" SET GENERATED ALWAYS");
        await SaveManyAsync(app, async);
        app.Db().Database.ExecuteSqlRaw(sql);
        var order = Order.Approved("a");
        order.Lines.Add(new());
        await app.Db().Save(order, async);
        Assert.Equal(order.Id, app.Db().Set<Line>().Single().OrderId);
        Assert.Equal($"{order.Id}", app.Stored("aggregate_key")[^1]);
        await SaveManyAsync(app, async);
        app.AssertSaved([.. Enumerable.Repeat("warm", Warmups), "a", .. Enumerable.Repeat("warm", Warmups)]);
        Assert.Single(app.Log, line => line.Contains("the save is repeated"));
    }

    [Theory]
    [InlineData(";No Reset On Close=true")]
    [InlineData(";Max Auto Prepare=2;Auto Prepare Min Usages=1")]
    public async Task Frequent_saves_work_with_other_settings_of_the_pool(string settings)
    {
        await using var app = NewApp();
        app.Settings += settings;
        await SaveManyAsync(app, async: true);
        Assert.Equal(Warmups, app.Messages.Count);
    }

    [Fact, Trait("Platform", "Linux")]
    public async Task Nothing_is_prepared_behind_PgBouncer()
    {
        using OwnServer server = new("--pgbouncer");
        using PostgresProxy toPooler = new(TestDatabase.FromUrl(File.ReadAllText($"{server.Folder}/pooler-url")));
        await using App app = new(server.Database) { Settings = toPooler.Settings + ";No Reset On Close=true" };
        TestDatabase.Create(app.Host.Services);
        await app.Db().Save(Order.Approved("first"));
        Assert.Equal(2 * Warmups, await toPooler.CountAsync(() => SaveManyAsync(app, async: true)));
    }

    [Theory]
    [InlineData("inbox_accept", "DEALLOCATE ALL")]
    [InlineData("inbox_take", "DEALLOCATE ALL")]
    [InlineData(
        "inbox_take",
        """
            ALTER FUNCTION outbox_budget.inbox_take RENAME TO former;
            CREATE FUNCTION outbox_budget.inbox_take(text, text, uuid, text) RETURNS text
                LANGUAGE sql AS 'SELECT outbox_budget.former($1, $2, $3, $4)::text'
            """
    )]
    public async Task A_handlers_lost_statement_costs_no_attempt(string routine, string sql)
    {
        const int Messages = 30;
        await using var app = NewApp();
        await using App producer = new(app.Database);
        var db = producer.Db();
        for (var key = 0; key < Messages; key++)
            db.Enqueue(new Approved("a"), new AggregateKey("order", $"{key}"));
        await db.SaveChangesAsync();
        if (routine == "inbox_accept")
            app.Budget = t => t.UseOrderedInbox();
        var isLost = false;
        app.Handle = call =>
        {
            if (!isLost && Prepared(call.Db).Exists(statement => statement.Contains(routine)))
            {
                isLost = true;
                if (sql.StartsWith("ALTER"))
                    app.Database.Query(sql);
                else
                    call.Db.Database.ExecuteSqlRaw(sql);
            }
            return Task.FromResult(call.Reserve());
        };
        await app.StartRelayAsync(options =>
        {
            options.MaxConcurrency = 1;
            foreach (var schema in new[] { "outbox_purchasing", "outbox_budget" })
                options.Sources.Add(new(schema, app.Database.ConnectionString));
        });
        await app.DeliveredAsync();
        Assert.True(isLost);
        Assert.Equal(Messages, app.Reservations.Count);
        Assert.Equal(routine == "inbox_take" ? Messages + 1 : Messages, app.Calls.Count);
        Assert.All(app.Calls, call => Assert.Equal(1, call.Context.Attempt));
        Assert.Empty(app.Failures);
    }

    private static List<string> Prepared(DbContext db) =>
        [.. db.Database.SqlQueryRaw<string>("SELECT statement FROM pg_prepared_statements")];

    private static async Task SaveManyAsync(App app, bool async)
    {
        for (var save = 0; save < Warmups; save++)
            await app.Db().Save(Order.Approved("warm"), async);
    }

    private App NewApp() => new(Store.Postgres) { Settings = proxy.Settings + ";Maximum Pool Size=1" };
}
