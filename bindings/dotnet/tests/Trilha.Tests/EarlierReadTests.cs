using Microsoft.EntityFrameworkCore.Infrastructure;

namespace Trilha.Tests;

/// <summary>A handler reads a value without tracking it, and writes what it has computed from that through another query.</summary>
public class EarlierReadTests
{
    private const string Rival = """
        UPDATE "Stats" SET "Count" = "Count" + 1, "Owned_Count" = "Owned_Count" + 1, "Complex_Count" = "Complex_Count" + 1, "DetailCount" = "DetailCount" + 1 WHERE "Id" = 1;
        UPDATE "Accounts" SET "Count" = "Count" + 1
        """;

    private static readonly int[] Ids = [1, 2];

    // Without a rival, only a read that cannot be compared costs a call, and only for the first message.
    private static readonly Dictionary<string, Form> Forms = new()
    {
        ["a value"] = OfCount(db => One(db).Select(each => each.Count).SingleAsync()),
        ["a value, synchronously"] = OfCount(db => One(db).Select(each => each.Count).First()),
        ["a value by its name"] = OfCount(db => One(db).Select(each => EF.Property<int>(each, "Count")).First()),
        ["a nullable value"] = OfCount(db => One(db).Select(each => (int?)each.Count).FirstOrDefault() ?? 0),
        ["a value of an unknown row"] = OfCount(db =>
            db.Stats.OrderBy(each => each.Id).Select(each => each.Count).First()
        ),
        ["an anonymous list"] = OfCount(async db =>
            (await db.Stats.Select(each => new { each.Id, each.Count }).ToListAsync())
                .Single(each => each.Id == 1)
                .Count
        ),
        ["a record"] = OfCount(db =>
            db.Stats.Select(each => new Line(each.Id, each.Count)).AsEnumerable().Single(each => each.Id == 1).Count
        ),
        ["an initializer"] = OfCount(db => One(db).Select(each => new Tally { Count = each.Count }).Single().Count),
        ["a tuple"] = OfCount(db =>
            One(db).Select(each => new ValueTuple<int, int>(each.Id, each.Count)).Single().Item2
        ),
        ["a join"] = OfCount(db =>
            (
                from stat in One(db)
                from card in db.CreditCards
                where card.Limit == 0
                select new
                {
                    stat.Id,
                    stat.Count,
                    card.Limit,
                }
            )
                .Single()
                .Count
        ),
        ["a full join"] = OfCount(db =>
            One(db)
                .FullJoin(
                    db.Accounts,
                    stat => stat.Id,
                    account => account.Id,
                    (stat, _) => new { Id = (int?)stat!.Id, Count = (int?)stat.Count }
                )
                .AsEnumerable()
                .First(each => each.Id == 1)
                .Count!.Value
        ),
        ["an untracked entity of a full join"] = OfCount(db =>
            db.Accounts.AsNoTracking()
                .FullJoin(One(db), account => account.Id, stat => stat.Id, (_, stat) => stat)
                .AsEnumerable()
                .First(each => each?.Id == 1)!
                .Count
        ),
        ["a subquery"] = OfCount(db =>
            db.Accounts.Select(_ => new
                {
                    Lines = db.Stats.OrderBy(each => each.Id).Select(each => new { each.Id, each.Count }).ToList(),
                })
                .Single()
                .Lines[0]
                .Count
        ),
        ["a compiled query"] = OfCount(db =>
            EF.CompileQuery(
                (StatsDb own, int id) => own.Stats.Where(each => each.Id == id).Select(each => each.Count).Single()
            )(db, 1)
        ),
        ["an untracked list"] = OfCount(db => db.Stats.AsNoTracking().ToList().Single(each => each.Id == 1).Count),
        ["an untracked dictionary"] = OfCount(async db =>
            (await db.Stats.AsNoTracking().ToDictionaryAsync(each => each.Id))[1].Count
        ),
        ["an untracked entity in a projection"] = OfCount(db =>
            One(db).AsNoTracking().Select(each => new { Stat = each }).Single().Stat.Count
        ),
        ["an untracked entity of SQL"] = OfCount(db =>
            db.Stats.FromSqlRaw("""SELECT * FROM "Stats" WHERE "Id" = 1""").AsNoTracking().Single().Count
        ),
        ["another context"] = OfCount(db =>
        {
            using StatsDb other = new(
                new DbContextOptions<StatsDb>(
                    db.GetService<IDbContextOptions>().Extensions.ToDictionary(each => each.GetType())
                )
            );
            return One(other).Single().Count;
        }),
        ["an owned value"] = Of(
            db => One(db).Select(each => each.Owned.Count).Single(),
            (row, count) => row.Owned.Count = count,
            "Owned_Count"
        ),
        ["an untracked list's owned value"] = Of(
            db => db.Stats.AsNoTracking().OrderBy(each => each.Id).ToList()[0].Owned.Count,
            (row, count) => row.Owned.Count = count,
            "Owned_Count"
        ),
        ["a complex value"] = Of(
            db => One(db).Select(each => each.Complex.Count).Single(),
            (row, count) => row.Complex = new(count),
            "Complex_Count"
        ),
        ["an untracked complex value"] = Of(
            db => One(db).AsNoTracking().Single().Complex.Count,
            (row, count) => row.Complex = new(count),
            "Complex_Count"
        ),
        ["an included entity"] = Of(
            db => One(db).AsNoTracking().Include(each => each.Detail).Single().Detail.Count,
            (row, count) => row.Detail.Count = count,
            "DetailCount"
        ),
        ["a navigation"] = Of(
            db => One(db).Select(each => each.Detail.Count).Single(),
            (row, count) => row.Detail.Count = count,
            "DetailCount"
        ),
        ["a derived entity"] = new(
            db => Task.FromResult(db.Accounts.AsNoTracking().ToList()[0].Count),
            (db, count) => db.Savings.Single().Count = count,
            """SELECT "Count" FROM "Accounts" """
        ),
        ["a computed value"] = OfCount(db => One(db).Select(each => each.Count * 2).Single() / 2) with
        {
            ExtraCalls = 1,
        },
        ["a value for ExecuteUpdate"] = OfBulk(db => One(db).Select(each => each.Count).Single()),
        ["an entity for ExecuteUpdate"] = OfBulk(db => One(db).Single().Count),
        ["an untracked entity for ExecuteUpdate"] = OfBulk(db => One(db).AsNoTracking().Single().Count),
    };

    private static readonly Dictionary<string, Action<StatsDb>> Harmless = new()
    {
        ["another row's value"] = db =>
            _ = db.Stats.Where(each => each.Id == Ids[1]).Select(each => each.Count).Single(),
        ["another row's computed value"] = db =>
            _ = db.Stats.Where(each => each.Id == 2).Select(each => each.Count + 1).Single(),
        ["another row's entity"] = db => _ = db.Stats.AsNoTracking().Where(each => each.Id == 2).ToList(),
        ["another column"] = db =>
            _ = db
                .Stats.Where(each => each.Count < 100)
                .OrderBy(each => each.Count)
                .Select(each => new
                {
                    each.Id,
                    each.Other,
                    each.Tags,
                    each.Bytes,
                    each.Day,
                })
                .ToList(),
        ["keys"] = db => _ = db.Stats.Where(each => each.Id == 2).Select(each => each.Id).ToList(),
        ["keys of a range"] = db => _ = db.Stats.Where(each => each.Id > 1).Select(each => each.Id).ToList(),
        ["totals"] = db =>
            _ = (
                db.Stats.Sum(each => each.Count),
                db.Stats.Select(each => each.Count).Max(),
                db.Stats.Any(each => each.Count > 0)
            ),
        ["groups"] = db =>
            _ = db
                .Stats.GroupBy(each => each.Day)
                .Select(each => new { each.Key, Sum = each.Sum(stat => stat.Count) })
                .ToList(),
        ["other tables"] = db =>
            _ = (
                db.Documents.AsNoTracking().ToList(),
                db.CreditCards.AsNoTracking().Include(each => each.Labels).ToList()
            ),
        ["SQL"] = db => _ = db.Database.SqlQueryRaw<int>("""SELECT 1 AS "Value" """).ToList(),
        ["a query's text"] = db => Assert.StartsWith("SELECT", db.Stats.Select(each => each.Count).ToQueryString()),
        ["a relative ExecuteUpdate"] = db =>
        {
            _ = db.Accounts.Select(each => each.Count).Single();
            db.Accounts.ExecuteUpdate(set => set.SetProperty(each => each.Count, each => each.Count + 1));
        },
        ["an ExecuteUpdate that compares"] = db =>
        {
            var read = db.Revised.Single();
            db.Revised.Where(each => each.Revision == read.Revision)
                .ExecuteUpdate(set =>
                    set.SetProperty(each => each.Count, read.Count + 1)
                        .SetProperty(each => each.Revision, read.Revision + 1)
                );
        },
        ["an ExecuteUpdate of a status"] = db =>
        {
            _ = db.Stats.Find(2);
            db.Stats.Where(each => each.Id == 2)
                .ExecuteUpdate(set => set.SetProperty(each => each.Day, DayOfWeek.Friday));
        },
        ["an ExecuteUpdate of an unread number"] = db =>
            db.Revised.ExecuteUpdate(set => set.SetProperty(each => each.Count, 7)),
    };

    public static TheoryData<string> Names => [.. Forms.Keys];
    public static TheoryData<string> HarmlessNames => [.. Harmless.Keys];

    [Theory, MemberData(nameof(Names))]
    public async Task A_handler_loses_no_update_between_its_two_queries(string name)
    {
        var form = Forms[name];
        await using var app = Create();
        app.Handle = async call =>
        {
            var count = await form.Read(StatsDb.Of(call));
            if (app.Calls.Count == 1)
                app.Database.Query(Rival);
            form.Write(StatsDb.Of(call), count + 1);
        };
        await DeliverAsync(app, 1);
        Assert.Equal(("2", 2), (app.Database.Query(form.Sql).Single(), app.Calls.Count));
    }

    [Theory, MemberData(nameof(Names))]
    public async Task Without_a_rival_a_read_that_can_be_compared_costs_no_call(string name)
    {
        var form = Forms[name];
        await using var app = Create();
        app.Handle = async call => form.Write(StatsDb.Of(call), await form.Read(StatsDb.Of(call)) + 1);
        await DeliverAsync(app, 3);
        Assert.Equal(("3", 3 + form.ExtraCalls), (app.Database.Query(form.Sql).Single(), app.Calls.Count));
    }

    [Theory, MemberData(nameof(HarmlessNames))]
    public async Task A_change_that_no_read_has_missed_repeats_no_handler(string name)
    {
        await using var app = Create();
        app.Handle = call =>
        {
            Harmless[name](StatsDb.Of(call));
            app.Database.Query("""UPDATE "Stats" SET "Count" = "Count" + 1 WHERE "Id" = 1""");
            return Task.FromResult(One(StatsDb.Of(call)).Single().Count++);
        };
        await DeliverAsync(app, 1);
        Assert.Equal((2, 1), (One(app.Get<StatsDb>()).Single().Count, app.Calls.Count));
    }

    [Fact]
    public async Task A_row_beyond_the_remembered_ones_loses_no_update()
    {
        await using var app = Create();
        app.Database.Query("""INSERT INTO "Tickets" SELECT id, 1, 0 FROM generate_series(1, 10001) id""");
        app.Handle = async call =>
        {
            var db = StatsDb.Of(call);
            var last = (await db.Tickets.AsNoTracking().OrderBy(each => each.Id).ToListAsync())[^1];
            if (app.Calls.Count == 1)
                app.Database.Query("""UPDATE "Tickets" SET "Number" = 1 WHERE "Id" = 10001""");
            db.Tickets.Find(last.Id)!.Number = last.Number + 1;
        };
        await DeliverAsync(app, 1);
        Assert.Equal(2, app.Get<StatsDb>().Tickets.Max(each => each.Number));
    }

    private static App Create()
    {
        var app = App.Uninstalled(Store.Postgres);
        app.Register = services => services.AddTrilhaTesting();
        StatsDb.AddTo(app);
        var db = app.Install<StatsDb>();
        db.Seed();
        db.Add(new Stat { Count = 50 });
        db.SaveChanges();
        return app;
    }

    private static async Task DeliverAsync(App app, int messages)
    {
        await app.Get<StatsDb>().SendAsync(messages);
        await app.Tester.DeliverAsync();
    }

    private static IQueryable<Stat> One(StatsDb db) => db.Stats.Where(each => each.Id == Ids[0]);

    private static string SqlOf(string column) => $"""SELECT "{column}" FROM "Stats" WHERE "Id" = 1""";

    private static Form OfCount(Func<StatsDb, int> read) => OfCount(db => Task.FromResult(read(db)));

    private static Form OfCount(Func<StatsDb, Task<int>> read) =>
        new(read, (db, count) => One(db).Single().Count = count, SqlOf("Count"));

    private static Form OfBulk(Func<StatsDb, int> read) =>
        OfCount(read) with
        {
            Write = (db, count) => One(db).ExecuteUpdate(set => set.SetProperty(each => each.Count, count)),
            ExtraCalls = 1,
        };

    private static Form Of(Func<StatsDb, int> read, Action<Stat, int> write, string column) =>
        new(
            db => Task.FromResult(read(db)),
            (db, count) => write(One(db).Include(each => each.Detail).Single(), count),
            SqlOf(column)
        );

    private sealed record Line(int Id, int Count);

    private sealed record Form(
        Func<StatsDb, Task<int>> Read,
        Action<StatsDb, int> Write,
        string Sql,
        int ExtraCalls = 0
    );
}
