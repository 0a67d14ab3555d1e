namespace Trilha.Tests;

/// <summary>Handlers that read a row through EF Core and write it back, alone and against a request.</summary>
public class LostUpdateTests
{
    private const string Rival =
        """UPDATE "Stats" SET "Count" = "Count" + 1, "Json" = jsonb_build_object('Count', 1), "Revision" = 1""";

    public enum Form
    {
        Tracked,
        Untracked,
        Json,
        FromSum,
        Bulk,
        CatchesConflict,
        RejectsOnConflict,
        ReloadsInLoop,
    }

    [Theory, EveryCase]
    public async Task A_handler_loses_no_update_and_repeats_only_for_a_reason(Form form)
    {
        await using var app = Create();
        app.Handle = call =>
            IncrementAsync(StatsDb.Of(call), form, () => _ = app.Calls.Count == 1 ? app.Database.Query(Rival) : null);
        await DeliverAsync(app);
        Assert.Equal((2, 2), (Count(), app.Calls.Count));
        await DeliverAsync(app);
        Assert.Equal((3, 3), (Count(), app.Calls.Count));
        Assert.Empty(app.Failures);

        int Count() => app.Get<StatsDb>().Stats.Single() is var row && form == Form.Json ? row.Json.Count : row.Count;
    }

    [Fact, Trait("Tier", "core")]
    public Task A_handler_loses_no_update_of_a_tracked_row() =>
        A_handler_loses_no_update_and_repeats_only_for_a_reason(Form.Tracked);

    [Theory, EveryCase(AllCombinations = true)]
    public async Task A_duplicate_key_of_a_save_counts_once_as_a_lost_race(bool isOld, bool isCaught, bool showsValues)
    {
        const string Insert = """INSERT INTO "Tickets" VALUES (7, 1)""";
        await using var app = Create(showsValues);
        if (isOld)
            app.Database.Query(Insert);
        app.Handle = async call =>
        {
            var db = StatsDb.Of(call);
            var found = await db.Tickets.SingleOrDefaultAsync();
            if (!isOld && app.Calls.Count == 1)
                app.Database.Query(Insert);
            if (found is not null && !isOld)
            {
                found.Number++;
                return;
            }
            db.ChangeTracker.Clear();
            db.Add(new Ticket { Id = 7, Number = 1 });
            if (isCaught && await Record.ExceptionAsync(() => db.SaveChangesAsync()) is DbUpdateException)
            {
                db.ChangeTracker.Clear();
                await db.Tickets.ExecuteUpdateAsync(set =>
                    set.SetProperty(each => each.Number, each => each.Number + 1)
                );
            }
        };
        var failure = await Record.ExceptionAsync(() => DeliverAsync(app));
        var isRefused = isOld && isCaught && !showsValues;
        if (isRefused)
            Assert.Contains("ON CONFLICT DO NOTHING", failure?.Message);
        else
            Assert.Equal(isOld && !isCaught ? typeof(DbUpdateException) : null, failure?.GetType());
        Assert.Equal(
            (failure is null ? 2 : 1, isRefused ? 3 : 2),
            (app.Get<StatsDb>().Tickets.Single().Number, app.Calls.Count)
        );
    }

    [Fact]
    public async Task A_second_raced_key_with_hidden_values_loses_no_update()
    {
        await using var app = Create();
        app.Handle = async call =>
        {
            var db = StatsDb.Of(call);
            foreach (var id in new[] { 1, 2 })
            {
                var ticket = db.Tickets.Where(each => each.Id == id);
                if (!await ticket.AnyAsync())
                {
                    if (id == app.Calls.Count)
                        app.Database.Query($"""INSERT INTO "Tickets" VALUES ({id}, 1)""");
                    db.Add(new Ticket { Id = id });
                    await Record.ExceptionAsync(() => db.SaveChangesAsync());
                    db.ChangeTracker.Clear();
                }
                await ticket.ExecuteUpdateAsync(set => set.SetProperty(each => each.Number, each => each.Number + 1));
            }
        };
        await DeliverAsync(app);
        Assert.Equal((4, 3), (app.Get<StatsDb>().Tickets.Sum(each => each.Number), app.Calls.Count));
    }

    private static async Task IncrementAsync(StatsDb db, Form form, Action meanwhile)
    {
        var sum = await db.Stats.SumAsync(each => each.Count);
        var row = await (form is Form.Untracked or Form.FromSum ? db.Stats.AsNoTracking() : db.Stats).SingleAsync();
        meanwhile();
        if (form == Form.Untracked)
            db.Update(row).Entity.Count++;
        else if (form == Form.Json)
            row.Json.Count++;
        else if (form == Form.FromSum)
            (await db.Stats.SingleAsync()).Count = sum + 1;
        else if (form == Form.Bulk)
            await db.Stats.ExecuteUpdateAsync(set => set.SetProperty(each => each.Count, sum + 1));
        else
            row.Count++;
        while (form >= Form.CatchesConflict && await Record.ExceptionAsync(() => db.SaveChangesAsync()) is not null)
        {
            if (form == Form.RejectsOnConflict)
                throw new MessageRejectedException("It has changed.");
            if (form == Form.CatchesConflict)
            {
                db.ChangeTracker.Clear();
                return;
            }
            await db.Entry(row).ReloadAsync();
            row.Count++;
        }
    }

    private static App Create(bool showsValues = false)
    {
        var app = App.Uninstalled(Store.Postgres);
        if (showsValues)
            app.Settings = ";Include Error Detail=true";
        app.Register = services => services.AddTrilhaTesting();
        StatsDb.AddTo(app);
        app.Install<StatsDb>().Seed();
        return app;
    }

    private static async Task DeliverAsync(App app)
    {
        await app.Get<StatsDb>().SendAsync(1);
        await app.Tester.DeliverAsync();
    }
}
