using System.Data;
using Dapper;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha.Tests;

/// <summary>Each way to read a row and write it back, without a concurrency token, alone and against a request that does the same.</summary>
public class LostUpdateTests
{
    private static readonly Dictionary<string, Form> Forms = new()
    {
        ["property"] = OfStat(row => row.Count++, row => row.Count),
        ["null"] = OfStat(row => row.Maybe = (row.Maybe ?? 0) + 1, row => row.Maybe ?? 0),
        ["rounded decimal"] = OfStat(row => row.Price += 1.001m, row => (int)row.Price),
        ["float"] = OfStat(row => row.Ratio += 1.1f, row => (int)row.Ratio),
        ["rounded timestamp"] = OfStat(row => row.At = row.At.AddSeconds(1.0001234), row => row.At.Second),
        ["converter"] = OfStat(row => row.Day++, row => (int)row.Day),
        ["bytes"] = OfStat(row => row.Bytes = [.. row.Bytes, 1], row => row.Bytes.Length),
        ["primitive collection"] = OfStat(row => row.Tags.Add("a"), row => row.Tags.Count),
        ["owned"] = OfStat(row => row.Owned.Count++, row => row.Owned.Count),
        ["replaced owned"] = OfStat(row => row.Owned = new() { Count = row.Owned.Count + 1 }, row => row.Owned.Count),
        ["optional owned"] = OfStat(row => (row.Optional ??= new()).Count++, row => row.Optional?.Count ?? 0),
        ["complex"] = OfStat(row => row.Complex = new(row.Complex.Count + 1), row => row.Complex.Count),
        ["table splitting"] = Of(db => db.Set<Detail>(), (_, row) => row.Count++, row => row.Count),
        ["base table"] = Of(db => db.Savings, (_, row) => row.Count++, row => row.Count),
        ["derived table"] = Of(db => db.Savings, (_, row) => row.Interest++, row => row.Interest),
        ["one table for a hierarchy"] = Of(db => db.CreditCards, (_, row) => row.Limit++, row => row.Limit),
        ["with a message"] = Of(
            db => db.Stats,
            (db, row) => db.Enqueue(new Exported($"{++row.Count}"), row),
            row => row.Count
        ),
        ["Update"] = Of(db => db.Savings, (db, row) => db.Update(row).Entity.Count++, row => row.Count),
        ["jsonb"] = OfDocument(row => row.Jsonb = Next(row.Jsonb), row => int.Parse(row.Jsonb), 0),
        ["row version"] = Of(
            db => db.Versioned.AsNoTracking(),
            (db, row) => db.Update(row).Entity.Count++,
            row => row.Count
        ),
        ["caught conflict"] = Of(
            db => db.Stats,
            (db, row) =>
            {
                row.Count++;
                try
                {
                    db.SaveChanges();
                }
                catch (DbUpdateException)
                {
                    db.ChangeTracker.Clear();
                }
            },
            row => row.Count
        ),
        ["conflict turned into a rejection"] = Of(
            db => db.Stats,
            (db, row) =>
            {
                row.Count++;
                if (Record.Exception(() => db.SaveChanges()) is not null)
                    throw new MessageRejectedException("cannot save");
            },
            row => row.Count
        ),
        ["several saves"] = Of(
            db => db.Stats,
            (db, row) =>
            {
                (row.Price, row.At) = (0.001m, DateTime.UnixEpoch.AddTicks(1234));
                db.SaveChanges();
                (row.Price, row.At) = (0.002m, DateTime.UnixEpoch.AddTicks(5678));
                row.Count++;
                db.SaveChanges();
            },
            row => row.Count
        ),
        ["after a failed save"] = Of(
            db => db.Savings,
            (db, row) =>
            {
                row.Count++;
                var orphan = db.Add(new Ticket { AccountId = 404 });
                Assert.ThrowsAny<DbUpdateException>(() => db.SaveChanges());
                orphan.State = EntityState.Detached;
            },
            row => row.Count
        ),
        ["beside an inserted row"] = Of(
            db => db.Stats,
            (db, row) =>
            {
                var added = db.Add(new Document()).Entity;
                db.SaveChanges();
                (added.Json, added.Owned.Count) = ("1", 1);
                db.SaveChanges();
                db.Remove(added);
                row.Count++;
            },
            row => row.Count
        ),
        ["after ExecuteUpdate of another column"] = Of(
            db => db.Stats,
            (db, row) =>
            {
                db.Stats.ExecuteUpdate(set => set.SetProperty(each => each.Other, each => each.Other + 1));
                row.Count++;
            },
            row => row.Count
        ),

        // The first write that cannot be compared costs one call, and later messages start at REPEATABLE READ.
        ["AsNoTracking"] = Of(
            db => db.Savings.AsNoTracking(),
            (db, row) => db.Update(row).Entity.Count++,
            row => row.Count,
            1
        ),
        ["AsNoTracking, caught"] = Of(
            db => db.Savings.AsNoTracking(),
            (db, row) =>
            {
                db.Update(row).Entity.Count++;
                Record.Exception(() => db.SaveChanges());
                db.ChangeTracker.Clear();
            },
            row => row.Count,
            1
        ),
        ["AsNoTracking, after a child's insert"] = Of(
            db => db.Savings.AsNoTracking(),
            (db, row) =>
            {
                db.Add(new Ticket());
                db.SaveChanges();
                db.Update(row).Entity.Count++;
            },
            row => row.Count,
            1
        ),
        ["AsNoTracking, beside SQL that takes no lock"] = Of(
            db => db.Savings.AsNoTracking(),
            (db, row) =>
            {
                db.Database.ExecuteSqlRaw("SELECT set_config('app.user', 'a', true)");
                db.Update(row).Entity.Count++;
            },
            row => row.Count,
            1
        ),
        ["complex that was null"] = Of(
            db => db.Stats,
            (_, row) => row.OptionalComplex = new((row.OptionalComplex?.Count ?? 0) + 1),
            row => row.OptionalComplex?.Count ?? 0,
            1
        ),
        ["after a rollback to a savepoint"] = Of(
            db => db.Stats,
            (db, row) =>
            {
                var (read, transaction) = (row.Count, db.Database.CurrentTransaction);
                transaction?.CreateSavepoint("trial");
                row.Count = -1;
                db.SaveChanges();
                transaction?.RollbackToSavepoint("trial");
                row.Count = read + 1;
            },
            row => row.Count,
            1
        ),
        ["after ExecuteUpdate of the same column"] = Of(
            db => db.Stats,
            (db, row) =>
            {
                db.Stats.ExecuteUpdate(set => set.SetProperty(each => each.Count, -1));
                row.Count++;
            },
            row => row.Count,
            1
        ),
        ["json"] = OfDocument(row => row.Json = Next(row.Json), row => int.Parse(row.Json), 1),
        ["encrypted"] = OfDocument(row => row.Secret = Next(row.Secret), row => int.Parse(row.Secret), 1),
        ["owned as JSON"] = OfDocument(row => row.Owned.Count++, row => row.Owned.Count, 1),
        ["complex as JSON"] = OfDocument(row => row.Complex = new(row.Complex.Count + 1), row => row.Complex.Count, 1),
        ["mutable without a comparer"] = Of(
            db => db.Documents,
            (db, row) =>
            {
                row.Mutable.Add(0);
                db.Entry(row).Property(each => each.Mutable).IsModified = true;
            },
            row => row.Mutable.Count,
            1
        ),

        // Two mismatches show that no rival is their cause, and the third call asks for REPEATABLE READ.
        ["after SQL that sets the same column"] = Of(
            db => db.Stats,
            (db, row) =>
            {
                db.Database.ExecuteSqlRaw("""UPDATE "Stats" SET "Count" = -1""");
                row.Count++;
            },
            row => row.Count,
            3
        ),
        ["after a trigger"] = Of(
            db => db.Stats,
            (db, row) =>
            {
                db.Add(new Ticket { Number = -1 });
                db.SaveChanges();
                row.Count++;
            },
            row => row.Count,
            3
        ),
    };

    public static TheoryData<string> Names => [.. Forms.Keys];

    [Theory, MemberData(nameof(Names))]
    public async Task A_handler_loses_no_update_and_repeats_only_for_a_reason(string name)
    {
        var form = Forms[name];
        await using var app = Create();
        app.Database.Query(
            """
            CREATE FUNCTION spoil() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN UPDATE "Stats" SET "Count" = -1; RETURN NEW; END $$;
            CREATE TRIGGER spoil AFTER INSERT ON "Tickets" FOR EACH ROW WHEN (NEW."Number" = -1) EXECUTE FUNCTION spoil()
            """
        );
        var rivals = 1;
        app.Handle = call =>
            form.Increment(StatsDb.Of(call), () =>
                rivals-- > 0
                    ? AsRequestAsync(app, db => form.Increment(db, () => Task.CompletedTask))
                    : Task.CompletedTask
            );

        await DeliverAsync(app, 1);
        Assert.Equal(2, form.Count(app.Get<StatsDb>()));
        // The call that loses to the rival can be the one that finds the uncomparable write, if that write is its first.
        Assert.Equal(form.ExtraCalls == 1 && !name.Contains("savepoint") ? 2 : 2 + form.ExtraCalls, app.Calls.Count);

        rivals = 1;
        app.Calls.Clear();
        await DeliverAsync(app, 1);
        Assert.Equal((4, 2), (form.Count(app.Get<StatsDb>()), app.Calls.Count));

        rivals = 0;
        app.Calls.Clear();
        await DeliverAsync(app, 2);
        Assert.Equal((6, 2), (form.Count(app.Get<StatsDb>()), app.Calls.Count));
        Assert.Empty(app.Failures);
        Assert.DoesNotContain(app.Log, line => line.StartsWith("Warning") && line.Contains("essage"));
    }

    [Theory, Trait("Tier", "core")]
    [InlineData("property")]
    [InlineData("jsonb")]
    [InlineData("row version")]
    public Task A_handler_loses_no_update_in_the_usual_forms(string name) =>
        A_handler_loses_no_update_and_repeats_only_for_a_reason(name);

    [Theory, MemberData(nameof(Names))]
    public async Task Without_a_rival_only_the_first_uncomparable_write_costs_calls(string name)
    {
        var form = Forms[name];
        await using var app = Create();
        app.Handle = call => form.Increment(StatsDb.Of(call), () => Task.CompletedTask);
        await DeliverAsync(app, 3);
        // This database has no trigger.
        Assert.Equal(
            (3, 3 + (name == "after a trigger" ? 0 : form.ExtraCalls)),
            (form.Count(app.Get<StatsDb>()), app.Calls.Count)
        );
    }

    [Theory, Trait("Tier", "core")]
    [InlineData("plain", false, 1)]
    [InlineData("plain", true, 2)]
    [InlineData("json", false, 2)]
    [InlineData("json", true, 2)]
    [InlineData("tables", false, 1)]
    [InlineData("tables", true, 2)]
    public async Task A_delete_loses_no_update_of_its_row(string kind, bool hasRival, int calls)
    {
        await using var app = Create();
        app.Database.Query("""UPDATE "Stats" SET "OptionalComplex_Count" = 1""");
        app.Handle = async call =>
        {
            var db = StatsDb.Of(call);
            var (row, count) = Read(db);
            if (hasRival && app.Calls.Count == 1)
                await AsRequestAsync(app, rival => Forms[
                        kind switch
                        {
                            "plain" => "owned",
                            "json" => "owned as JSON",
                            _ => "derived table",
                        }
                    ]
                        .Increment(rival, () => Task.CompletedTask));
            db.Remove(row);
            db.Add(new Revised { Count = count + 100 });
        };
        await DeliverAsync(app, 1);
        Assert.Equal(
            (hasRival ? 101 : 100, calls),
            (app.Get<StatsDb>().Revised.Max(each => each.Count), app.Calls.Count)
        );

        (object Row, int Count) Read(StatsDb db) =>
            kind switch
            {
                "plain" when db.Stats.Include(each => each.Detail).Single() is var stat => (stat, stat.Owned.Count),
                "json" when db.Documents.Single() is var document => (document, document.Owned.Count),
                _ => (db.Savings.Single(), db.Savings.Single().Interest),
            };
    }

    [Fact]
    public async Task Deleting_a_derived_row_and_its_links_takes_one_call()
    {
        await using var app = Create();
        app.Handle = async call =>
            StatsDb.Of(call).Remove(await StatsDb.Of(call).CreditCards.Include(each => each.Labels).SingleAsync());
        await DeliverAsync(app, 1);
        Assert.Equal((0, 1), (app.Get<StatsDb>().CreditCards.Count(), app.Calls.Count));
    }

    [Fact]
    public async Task A_handler_with_a_token_resolves_its_own_conflict()
    {
        await using var app = Create();
        app.Handle = async call =>
        {
            var db = StatsDb.Of(call);
            var row = await db.Revised.SingleAsync();
            app.Database.Query("""UPDATE "Revised" SET "Count" = 1, "Revision" = 1""");
            (row.Count, row.Revision) = (row.Count + 1, row.Revision + 1);
            await Assert.ThrowsAsync<DbUpdateConcurrencyException>(() => db.SaveChangesAsync());
            await db.Entry(row).ReloadAsync();
            (row.Count, row.Revision) = (row.Count + 1, row.Revision + 1);
        };
        await DeliverAsync(app, 1);
        Assert.Equal((2, 1), (app.Get<StatsDb>().Revised.Single().Count, app.Calls.Count));
    }

    [Fact, Trait("Tier", "core")]
    public async Task Writes_to_other_columns_and_Trilha_s_own_repeat_no_handler()
    {
        await using var app = Create();
        app.Handle = async call =>
        {
            var db = StatsDb.Of(call);
            var row = await db.Stats.SingleAsync();
            if (app.Calls.Count == 1)
            {
                await AsRequestAsync(app, rival =>
                {
                    rival.Stats.Single().Other++;
                    return rival.SendAsync(1);
                });
                db.Enqueue(new Approved("next"), new AggregateKey("stat", "0"));
            }
            row.Count++;
        };
        await DeliverAsync(app, 1);
        Assert.Equal((3, 3), (app.Get<StatsDb>().Stats.Single().Count, app.Calls.Count));
    }

    [Theory]
    [InlineData("always", 1)]
    [InlineData("always, through the connection", 1)]
    [InlineData("later", 2)]
    [InlineData("later, through the transaction", 2)]
    [InlineData("later, through the connection", 2)]
    public async Task A_handler_that_takes_a_lock_reads_what_was_committed_before_it(string locks, int calls)
    {
        await using var app = Create();
        app.Handle = async call =>
        {
            var db = StatsDb.Of(call);
            if (call.Note == "locks")
            {
                if (app.Calls.Count == 1)
                    await AsRequestAsync(app, rival => Task.FromResult(rival.Add(new Ticket { Number = 1 })));
                const string Lock = """SELECT FROM "Accounts" FOR UPDATE""";
                if (locks.EndsWith("connection"))
                    db.Database.GetDbConnection().Execute(Lock);
                else if (locks.EndsWith("transaction"))
                    call.Context.Transaction.Connection!.Execute(Lock);
                else
                    db.Database.ExecuteSqlRaw(Lock);
                db.Add(new Ticket { Number = (db.Tickets.Max(each => (int?)each.Number) ?? 0) + 1 });
            }
            db.Documents.Single().Owned.Count++;
        };
        if (locks.StartsWith("later"))
            await DeliverAsync(app, 1);
        app.Calls.Clear();
        var sender = app.Get<StatsDb>();
        sender.Enqueue(new Approved("locks"), new AggregateKey("stat", "0"));
        await DeliverAsync(app, 0, sender);
        Assert.Equal([1, 2], sender.Tickets.Select(each => each.Number).OrderBy(each => each).ToList());
        Assert.Equal(calls, app.Calls.Count);
    }

    [Fact]
    public async Task A_lock_after_an_uncomparable_write_costs_calls_only_once()
    {
        await using var app = Create();
        app.Handle = async call =>
        {
            var db = StatsDb.Of(call);
            db.Documents.Single().Owned.Count++;
            await db.SaveChangesAsync();
            await db.Database.ExecuteSqlRawAsync("SELECT pg_advisory_xact_lock(1)");
        };
        await DeliverAsync(app, 3);
        Assert.Equal((3, 5), (app.Get<StatsDb>().Documents.Single().Owned.Count, app.Calls.Count));
    }

    [Fact]
    public async Task An_explicit_isolation_level_is_left_alone()
    {
        await using var app = Create(t => t.UseIsolationLevel(IsolationLevel.ReadCommitted));
        app.Handle = async call =>
        {
            var db = StatsDb.Of(call);
            (await db.Stats.SingleAsync()).Count = 7;
            db.Documents.Single().Json = "1";
            app.Database.Query("""UPDATE "Stats" SET "Count" = 1""");
            Assert.Equal(
                IsolationLevel.ReadCommitted,
                db.Database.CurrentTransaction!.GetDbTransaction().IsolationLevel
            );
        };
        await DeliverAsync(app, 1);
        Assert.Equal((7, 1), (app.Get<StatsDb>().Stats.Single().Count, app.Calls.Count));
    }

    [Fact]
    public async Task The_model_gets_no_token_and_a_request_saves_as_without_Trilha()
    {
        await using var app = Create();
        app.Handle = call => Forms["property"].Increment(StatsDb.Of(call), () => Task.CompletedTask);
        await DeliverAsync(app, 1);
        var db = app.Get<StatsDb>();
        Assert.DoesNotContain(db.Model.FindEntityType(typeof(Stat))!.GetFlattenedProperties(), property =>
            property.IsConcurrencyToken
        );
        db.Stats.Single().Count = 7;
        app.Database.Query("""UPDATE "Stats" SET "Count" = 3""");
        await db.SaveChangesAsync();
        Assert.Equal(7, app.Get<StatsDb>().Stats.Single().Count);
    }

    [Theory]
    [InlineData("property")]
    [InlineData("primitive collection")]
    [InlineData("AsNoTracking")]
    [InlineData("owned as JSON")]
    public async Task A_guarded_handler_takes_the_round_trips_of_an_unguarded_one(string name)
    {
        Assert.Equal(await CountAsync(t => t.UseIsolationLevel(IsolationLevel.ReadCommitted)), await CountAsync(null));

        async Task<int> CountAsync(Action<TrilhaBuilder<StatsDb>>? configure)
        {
            using PostgresProxy proxy = new(TestDatabase.Server);
            await using var app = Create(configure, proxy.Settings + ";Maximum Pool Size=1");
            app.Handle = call => Forms[name].Increment(StatsDb.Of(call), () => Task.CompletedTask);
            await DeliverAsync(app, 1);
            return await proxy.CountAsync(() => DeliverAsync(app, 2));
        }
    }

    private static App Create(Action<TrilhaBuilder<StatsDb>>? configure = null, string settings = "")
    {
        var app = App.Uninstalled(Store.Postgres);
        app.Settings = settings;
        app.Register = services => services.AddTrilhaTesting();
        StatsDb.AddTo(app, configure);
        app.Install<StatsDb>().Seed();
        return app;
    }

    private static async Task DeliverAsync(App app, int messages, StatsDb? sender = null)
    {
        await (sender ?? app.Get<StatsDb>()).SendAsync(messages);
        await app.Tester.DeliverAsync();
    }

    private static Task AsRequestAsync(App app, Func<StatsDb, Task> request)
    {
        using (ExecutionContext.SuppressFlow())
            return Task.Run(async () =>
            {
                var db = app.Get<StatsDb>();
                await request(db);
                await db.SaveChangesAsync();
            });
    }

    private static string Next(string number) => $"{int.Parse(number) + 1}";

    private static Form OfStat(Action<Stat> change, Func<Stat, int> count) =>
        Of(db => db.Stats, (_, row) => change(row), count);

    private static Form OfDocument(Action<Document> change, Func<Document, int> count, int extraCalls) =>
        Of(db => db.Documents, (_, row) => change(row), count, extraCalls);

    private static Form Of<T>(
        Func<StatsDb, IQueryable<T>> rows,
        Action<StatsDb, T> change,
        Func<T, int> count,
        int extraCalls = 0
    ) =>
        new(
            async (db, meanwhile) =>
            {
                var row = await rows(db).SingleAsync();
                await meanwhile();
                change(db, row);
            },
            db => count(rows(db).Single()),
            extraCalls
        );

    private sealed record Form(Func<StatsDb, Func<Task>, Task> Increment, Func<StatsDb, int> Count, int ExtraCalls);
}
