using System.ComponentModel.DataAnnotations;
using System.Data;
using System.Text.Json;
using Dapper;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.Metadata.Builders;
using Microsoft.EntityFrameworkCore.Storage.ValueConversion;

namespace Trilha.Tests;

/// <summary>A handler that holds an unrelated lock stays at READ COMMITTED, and saves columns that SQL cannot compare.</summary>
public class UnrelatedLockTests
{
    private const string LockSql = "SELECT pg_advisory_xact_lock(1)";

    private static readonly Dictionary<string, Form> Forms = new()
    {
        ["json"] = OfSheet(row => row.Json = Next(row.Json), row => int.Parse(row.Json)),
        ["encrypted"] = OfSheet(row => row.Secret = Next(row.Secret), row => int.Parse(row.Secret)),
        ["object without a comparer"] = OfSheet(
            row => row.Loose = new() { Count = row.Loose.Count + 1 },
            row => row.Loose.Count
        ),
        ["complex that was null"] = OfSheet(
            row => row.Split = new((row.Split?.Count ?? 0) + 1),
            row => row.Split?.Count ?? 0
        ),
        ["encrypted in an owned value"] = OfSheet(
            row => row.Vault.Secret = Next(row.Vault.Secret),
            row => int.Parse(row.Vault.Secret)
        ),
        ["encrypted in a replaced owned value"] = OfSheet(
            row => row.Vault = new() { Secret = Next(row.Vault.Secret) },
            row => int.Parse(row.Vault.Secret)
        ),
        ["encrypted in an owned table"] = OfSheet(
            row => row.Vaults[0].Secret = Next(row.Vaults[0].Secret),
            row => int.Parse(row.Vaults[0].Secret)
        ),
        ["owned"] = OfSheet(row => row.Owned.Count++, row => row.Owned.Count),
        ["owned, replaced"] = OfSheet(row => row.Owned = new() { Count = row.Owned.Count + 1 }, row => row.Owned.Count),
        ["owned that was null"] = OfSheet(row => (row.Optional ??= new()).Count++, row => row.Optional?.Count ?? 0),
        ["owned, nested"] = OfSheet(row => row.Owned.Inner.Count++, row => row.Owned.Inner.Count),
        ["owned, primitive collection"] = OfSheet(row => row.Owned.Tags.Add("a"), row => row.Owned.Tags.Count),
        ["owned, add"] = OfSheet(row => row.Parts.Add(new()), row => row.Parts.Count - 2),
        ["owned, remove"] = Of<Memo>((_, row) => row.Items.RemoveAt(0), (_, row) => 20 - row.Items.Count),
        ["owned, element"] = OfSheet(row => row.Parts[1].Count++, row => row.Parts[1].Count),
        ["owned, nested add"] = OfSheet(row => row.Owned.Leaves.Add(new()), row => row.Owned.Leaves.Count),
        ["owned, nested remove"] = OfSheet(
            row => row.Parts[1].Leaves.RemoveAt(0),
            row => 20 - row.Parts[1].Leaves.Count
        ),
        ["complex"] = OfSheet(row => row.Complex.Count++, row => row.Complex.Count),
        ["complex JSON that was null"] = OfSheet(
            row => row.Maybe = new((row.Maybe?.Count ?? 0) + 1),
            row => row.Maybe?.Count ?? 0
        ),
        ["complex, add"] = OfSheet(row => row.Boxes.Insert(0, new()), row => row.Boxes.Count - 2),
        ["complex, element"] = OfSheet(row => row.Boxes[1].Count++, row => row.Boxes[1].Count),
        ["complex, nested add"] = OfSheet(row => row.Complex.Leaves.Add(new()), row => row.Complex.Leaves.Count),
        ["complex, nested remove"] = OfSheet(
            row => row.Boxes[1].Leaves.RemoveAt(0),
            row => 20 - row.Boxes[1].Leaves.Count
        ),
        ["shadow property"] = Of<Sheet>(
            (db, row) => Shadow(db, row).CurrentValue = Next(Shadow(db, row).CurrentValue),
            (db, row) => int.Parse(Shadow(db, row).CurrentValue)
        ),
        ["after a save of another column"] = Of<Sheet>(
            (db, row) =>
            {
                row.Json = $"{Random.Shared.Next()}";
                db.SaveChanges();
                row.Owned.Count++;
            },
            (_, row) => row.Owned.Count
        ),
        ["composite, converted and shadow key"] = Of<Keyed>((_, row) => row.Owned.Count++, (_, row) => row.Owned.Count),
        ["base table"] = Of<Derived>((_, row) => row.Json = Next(row.Json), (_, row) => int.Parse(row.Json)),
        ["derived table"] = Of<Derived>((_, row) => row.Secret = Next(row.Secret), (_, row) => int.Parse(row.Secret)),
        ["row version"] = Of<Stamped>((_, row) => row.Owned.Count++, (_, row) => row.Owned.Count),
    };

    public static TheoryData<string> Names => [.. Forms.Keys];

    [Theory, MemberData(nameof(Names))]
    public async Task A_handler_loses_no_update_and_repeats_only_for_a_rival(string name)
    {
        var form = Forms[name];
        await using var app = Create();
        var expected = 0;
        foreach (var way in Enumerable.Range(0, 8))
        {
            var (rivals, locksFirst, usesDapper) = (way % 2, (way & 2) == 0, way >= 4);
            var calls = 1 + rivals;
            expected += calls;
            app.Handle = async call =>
            {
                var db = Db(call);
                if (locksFirst)
                    Lock(db, usesDapper);
                var change = form.Read(db);
                if (rivals-- > 0)
                    await AsRequestAsync(app, rival => form.Read(rival)());
                if (!locksFirst)
                    Lock(db, usesDapper);
                change();
                if (usesDapper == locksFirst)
                    db.SaveChanges();
            };
            Assert.Equal((way, calls, expected), (way, await DeliverAsync(app), form.Count(app.Get<SheetsDb>())));
        }
        Assert.DoesNotContain(app.Log, line => line.StartsWith("Error"));
    }

    [Fact]
    public async Task A_first_call_that_locks_through_Dapper_loses_no_update_to_several_rivals()
    {
        foreach (var form in new[] { Forms["encrypted"], Forms["object without a comparer"], Forms["owned, add"] })
        {
            await using var app = Create();
            app.Handle = async call =>
            {
                Lock(Db(call), usesDapper: true);
                form.Read(Db(call))();
                if (app.Calls.Count <= 5)
                    await AsRequestAsync(app, rival => form.Read(rival)());
            };
            Assert.Equal((6, 6), (await DeliverAsync(app), form.Count(app.Get<SheetsDb>())));
        }
    }

    [Theory]
    [InlineData("json")]
    [InlineData("owned, nested remove")]
    [InlineData("complex, add")]
    [InlineData("base table")]
    [InlineData("derived table")]
    public async Task A_delete_loses_no_update(string name)
    {
        var form = Forms[name];
        await using var app = Create(batchSize: 1);
        var seen = 0;
        app.Handle = async call =>
        {
            var db = Locked(call);
            seen = form.Count(db);
            if (app.Calls.Count == 1)
                await AsRequestAsync(app, rival => form.Read(rival)());
            db.Remove(db.ChangeTracker.Entries().Single(each => !each.Metadata.IsOwned()).Entity);
        };
        Assert.Equal((2, 1), (await DeliverAsync(app), seen));
    }

    [Theory]
    [InlineData("""{"Count": 0, "Tags": [], "Leaves": []}""")]
    [InlineData("""{"Count": 0, "Inner": null, "Leaves": [], "Tags": []}""")]
    [InlineData("""{"Count": 0, "Inner": {}, "Tags": [], "Leaves": [{}, {"Count": 1}], "Unmapped": 1}""")]
    public async Task Members_that_a_stored_document_lacks_cost_no_call_and_hide_no_rival(string stored)
    {
        await using var app = Create();
        foreach (var rivals in new[] { 0, 1 })
        {
            app.Database.Query($"""UPDATE "Sheet" SET "Owned" = '{stored}', "Complex" = '{stored}'""");
            app.Handle = async call =>
            {
                Change(Locked(call));
                if (app.Calls.Count <= rivals)
                    await AsRequestAsync(app, Change);
            };
            Assert.Equal((1 + rivals, 1 + rivals), (await DeliverAsync(app), Row(app.Get<SheetsDb>()).Owned.Count));
        }

        static void Change(SheetsDb db)
        {
            var row = Row(db);
            row.Owned.Count++;
            row.Complex.Count++;
        }
    }

    [Theory, EveryCase]
    public async Task An_original_that_was_changed_in_place_costs_no_call(bool isCloned)
    {
        await using var app = Create();
        app.Handle = call =>
        {
            var db = Locked(call);
            var row = Row(db);
            row.Loose.Count++;
            if (isCloned)
                row.Loose = new() { Count = row.Loose.Count };
            else
                db.Entry(row).Property(each => each.Loose).IsModified = true;
            return Task.CompletedTask;
        };
        Assert.Equal((1, 1), (await DeliverAsync(app), Row(app.Get<SheetsDb>()).Loose.Count));
    }

    [Theory]
    [InlineData("Reload", false, 1)]
    [InlineData("Reload", true, 2)] // EF Core does not reload owned entities
    [InlineData("Clear", true, 1)]
    [InlineData("Detach", true, 1)]
    public async Task A_row_that_is_read_again_after_its_lock_is_compared_with_that_read(
        string how,
        bool changesOwned,
        int calls
    )
    {
        await using var app = Create();
        app.Handle = async call =>
        {
            var db = Db(call);
            var row = db.Set<Memo>().Single();
            if (app.Calls.Count == 1)
                await AsRequestAsync(app, rival => Change(rival.Set<Memo>().Single()));
            db.Database.ExecuteSqlRaw("""SELECT FROM "Memo" FOR UPDATE""");
            if (how == "Reload")
                db.Entry(row).Reload();
            else if (how == "Clear")
                db.ChangeTracker.Clear();
            else
                db.Entry(row).State = EntityState.Detached;
            Change(how == "Reload" ? row : db.Set<Memo>().Single());
        };
        Assert.Equal(calls, await DeliverAsync(app));
        var stored = app.Get<SheetsDb>().Set<Memo>().Single();
        Assert.Equal(("2", 2, changesOwned ? 18 : 20), (stored.Json, stored.Complex.Count, stored.Items.Count));

        void Change(Memo row)
        {
            row.Json = Next(row.Json);
            row.Complex.Count++;
            if (changesOwned)
                row.Items.RemoveAt(0);
        }
    }

    [Fact]
    public async Task A_change_by_the_handler_s_own_SQL_ends_after_two_repeats()
    {
        await using var app = Create();
        app.Database.Query("""UPDATE "Sheet" SET "Owned" = '{"Count": 0, "Tags": []}'""");
        app.Handle = call =>
        {
            var db = Locked(call);
            Row(db).Owned.Count++;
            return db.Database.ExecuteSqlRawAsync(
                """UPDATE "Sheet" SET "Owned" = jsonb_set("Owned", ARRAY['Count'], '7')"""
            );
        };
        Assert.Equal((3, 1), (await DeliverAsync(app), Row(app.Get<SheetsDb>()).Owned.Count));
    }

    [Theory, EveryCase]
    public async Task An_original_that_differs_in_each_call_ends_after_two_repeats(bool hasSaved)
    {
        await using var app = Create();
        app.Handle = call =>
        {
            var row = Locked(call).Set<Basket>().Single();
            if (hasSaved)
            {
                row.Plain++;
                Db(call).SaveChanges();
            }
            row.Items[0].Count = app.Calls.Count;
            row.Items.Add(new());
            return Task.CompletedTask;
        };
        Assert.Equal((3, 2), (await DeliverAsync(app), app.Get<SheetsDb>().Set<Basket>().Single().Items.Count));
    }

    [Theory, InlineData(1), InlineData(1000)]
    public async Task A_row_with_an_abstract_base_is_deleted_in_one_call(int batchSize)
    {
        await using var app = Create(batchSize: batchSize);
        app.Handle = call => Task.FromResult(Locked(call).Remove(Db(call).Set<Circle>().Single()));
        Assert.Equal((1, 0), (await DeliverAsync(app), app.Get<SheetsDb>().Set<Shape>().Count()));
    }

    [Fact]
    public async Task Several_saves_of_a_document_and_a_rolled_back_one_cost_no_call()
    {
        await using var app = Create();
        app.Handle = call =>
        {
            var db = Locked(call);
            var (row, added) = (Row(db), db.Add(new Sheet()).Entity);
            db.Database.CurrentTransaction!.CreateSavepoint("trial");
            for (var save = 0; save < 3; save++)
            {
                foreach (var each in new[] { row, added })
                {
                    each.Parts.Add(new());
                    each.Secret = Next(each.Secret);
                }
                db.SaveChanges();
            }
            db.Database.CurrentTransaction.RollbackToSavepoint("trial");
            row.Parts.Add(new());
            row.Secret = "9";
            return Task.CompletedTask;
        };
        Assert.Equal((1, "9"), (await DeliverAsync(app), Row(app.Get<SheetsDb>()).Secret));
    }

    [Fact]
    public async Task A_rival_s_change_of_another_column_costs_no_call()
    {
        await using var app = Create();
        app.Handle = call =>
        {
            Row(Locked(call)).Owned.Count++;
            return AsRequestAsync(app, rival => Row(rival).Json = "1");
        };
        Assert.Equal(1, await DeliverAsync(app));
    }

    [Fact]
    public async Task The_check_waits_for_a_rival_that_has_not_committed()
    {
        await using var app = Create();
        var rival = app.Get<SheetsDb>();
        await using var open = await rival.Database.BeginTransactionAsync();
        Row(rival).Owned.Count++;
        await rival.SaveChangesAsync();
        app.Handle = call => Task.FromResult(Row(Locked(call)).Owned.Count++);
        var delivering = DeliverAsync(app);
        await app.UntilAsync(() =>
            app.Database.Query(
                "SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'transactionid'"
            ).Count > 0
        );
        await open.CommitAsync();
        Assert.Equal((2, 2), (await delivering, Row(app.Get<SheetsDb>()).Owned.Count));
    }

    [Fact]
    public async Task Trilha_s_row_lock_does_not_pass_for_the_handler_s()
    {
        await using var app = Create();
        var locks = true;
        app.Handle = async call =>
        {
            var db = Db(call);
            var copy = db.Set<Derived>().AsNoTracking().Single();
            if (!locks && app.Calls.Count == 1)
                await AsRequestAsync(app, rival => rival.Set<Derived>().Single().Json = "5");
            Row(db).Owned.Count++;
            await db.SaveChangesAsync();
            db.Update(copy).Entity.Json = Next(copy.Json);
            await db.SaveChangesAsync();
            if (locks)
                Lock(db, usesDapper: false);
        };
        await DeliverAsync(app);
        locks = false;
        Assert.Equal((2, "6"), (await DeliverAsync(app), app.Get<SheetsDb>().Set<Derived>().Single().Json));
    }

    [Fact]
    public async Task The_check_tracks_nothing()
    {
        await using var app = Create();
        app.Handle = call =>
        {
            var db = Locked(call);
            Row(db).Owned.Count++;
            var tracked = db.ChangeTracker.Entries().Count();
            db.SaveChanges();
            Assert.Equal(tracked, db.ChangeTracker.Entries().Count());
            return Task.CompletedTask;
        };
        Assert.Equal(1, await DeliverAsync(app));
    }

    [Fact]
    public async Task A_login_that_may_not_lock_a_row_still_deletes_it()
    {
        await using var app = Create();
        var role = $"deleter_{Guid.NewGuid():N}";
        var (enter, leave) = (
            $"""CREATE ROLE {role}; GRANT SELECT, DELETE ON "Keyed" TO {role}; SET LOCAL ROLE {role}""",
            $"RESET ROLE; DROP OWNED BY {role}; DROP ROLE {role}"
        );
        app.Handle = call =>
        {
            var db = Locked(call);
            db.Database.ExecuteSqlRaw(enter);
            db.Remove(db.Set<Keyed>().Single());
            db.SaveChanges();
            return db.Database.ExecuteSqlRawAsync(leave);
        };
        Assert.Equal((2, 0), (await DeliverAsync(app), app.Get<SheetsDb>().Set<Keyed>().Count()));
    }

    [Theory]
    [InlineData("document", 2)]
    [InlineData("document, twice", 2)]
    [InlineData("comparable column", 0)]
    [InlineData("row version", 0)]
    public async Task Two_hundred_rows_cost_a_lock_and_a_query(string written, int roundTrips)
    {
        Assert.Equal(
            await CountAsync(t => t.UseIsolationLevel(IsolationLevel.ReadCommitted)) + roundTrips,
            await CountAsync(null)
        );

        async Task<int> CountAsync(Action<TrilhaBuilder<SheetsDb>>? configure)
        {
            using PostgresProxy proxy = new(TestDatabase.Server);
            await using var app = Create(configure, proxy.Settings + ";Maximum Pool Size=1");
            // EF Core writes an empty owned collection with every update of its row.
            await AsRequestAsync(app, db =>
                db.AddRange(Enumerable.Range(1, 199).Select(_ => new Sheet { Parts = [new()] }))
            );
            app.Handle = call =>
            {
                var db = Locked(call);
                var rows = db.Set<Sheet>().IgnoreQueryFilters().ToList();
                if (written == "row version")
                    db.Set<Stamped>().Single().Owned.Count++;
                else
                    rows.ForEach(row => _ = written.StartsWith("document") ? row.Owned.Count++ : row.Plain++);
                db.SaveChanges();
                if (written.EndsWith("twice"))
                    rows.ForEach(row => row.Owned.Count++);
                return Task.CompletedTask;
            };
            await DeliverAsync(app);
            return await proxy.CountAsync(() => DeliverAsync(app));
        }
    }

    private static App Create(
        Action<TrilhaBuilder<SheetsDb>>? configure = null,
        string settings = "",
        int batchSize = 1000
    )
    {
        var app = App.Uninstalled(Store.Postgres);
        app.Settings = settings;
        app.Register = services =>
            services
                .AddTrilhaTesting()
                .AddDbContext<SheetsDb>(options =>
                    options.UseNpgsql(app.Database.ConnectionString + settings, npgsql =>
                        npgsql.MaxBatchSize(batchSize)
                    )
                )
                .AddTrilha<SheetsDb>("stats", t =>
                {
                    t.Message<Approved>("counted")
                        .Handle<Approved, Scripted>()
                        .OnFailure((_, error) => app.Failures.Enqueue(error));
                    configure?.Invoke(t);
                });
        var db = app.Install<SheetsDb>();
        db.AddRange(
            new Sheet
            {
                Vaults = [new()],
                Parts = [new() { Count = 7 }, new() { Leaves = Leaves() }],
                Boxes = [new() { Count = 7 }, new() { Leaves = Leaves() }],
            },
            new Memo { Items = Leaves() },
            new Derived(),
            new Circle(),
            new Basket(),
            new Stamped()
        );
        var keyed = db.Entry(new Keyed { Code = new("a") });
        keyed.Property("Region").CurrentValue = Guid.NewGuid();
        db.Add(keyed.Entity);
        db.SaveChanges();
        return app;

        static List<Tally> Leaves() => [.. Enumerable.Range(0, 20).Select(each => new Tally { Count = each })];
    }

    /// <summary>Returns the number of calls that one message took.</summary>
    private static async Task<int> DeliverAsync(App app)
    {
        app.Calls.Clear();
        var db = app.Get<SheetsDb>();
        db.Enqueue(new Approved("a"), new AggregateKey("sheet", "1"));
        await db.SaveChangesAsync();
        await app.Tester.DeliverAsync();
        Assert.Empty(app.Failures);
        return app.Calls.Count;
    }

    private static Task AsRequestAsync(App app, Action<SheetsDb> request)
    {
        using (ExecutionContext.SuppressFlow())
            return Task.Run(() =>
            {
                var db = app.Get<SheetsDb>();
                request(db);
                db.SaveChanges();
            });
    }

    private static SheetsDb Db(Call call) => call.Context.Services.GetRequiredService<SheetsDb>();

    private static SheetsDb Locked(Call call)
    {
        Lock(Db(call), usesDapper: false);
        return Db(call);
    }

    private static void Lock(SheetsDb db, bool usesDapper) =>
        _ = usesDapper ? db.Database.GetDbConnection().Execute(LockSql) : db.Database.ExecuteSqlRaw(LockSql);

    private static Sheet Row(SheetsDb db) => db.Set<Sheet>().IgnoreQueryFilters().Single();

    private static PropertyEntry<Sheet, string> Shadow(SheetsDb db, Sheet row) =>
        db.Entry(row).Property<string>("Shadow");

    private static string Next(string number) => $"{int.Parse(number) + 1}";

    private static Form OfSheet(Action<Sheet> change, Func<Sheet, int> count) =>
        Of<Sheet>((_, row) => change(row), (_, row) => count(row));

    private static Form Of<T>(Action<SheetsDb, T> change, Func<SheetsDb, T, int> count)
        where T : class
    {
        return new(
            db =>
            {
                var row = Load(db);
                return () => change(db, row);
            },
            db => count(db, Load(db))
        );

        static T Load(SheetsDb db) => db.Set<T>().Local.SingleOrDefault() ?? db.Set<T>().IgnoreQueryFilters().Single();
    }

    /// <summary>Read loads the row unless it is tracked, and returns the action that increments it.</summary>
    private sealed record Form(Func<SheetsDb, Action> Read, Func<SheetsDb, int> Count);

    public sealed record Code(string Text);

    public class Sheet
    {
        public int Id { get; set; }
        public int Plain { get; set; }
        public bool IsHidden { get; set; } = true;
        public string Json { get; set; } = "0";
        public string Secret { get; set; } = "0";
        public Tally Loose { get; set; } = new();
        public Amount? Split { get; set; }
        public Vault Vault { get; set; } = new();
        public List<Vault> Vaults { get; set; } = [];
        public Part Owned { get; set; } = new();
        public Tally? Optional { get; set; }
        public List<Part> Parts { get; set; } = [];
        public Box Complex { get; set; } = new();
        public Amount? Maybe { get; set; }
        public List<Box> Boxes { get; set; } = [];
    }

    public class Vault
    {
        public string Secret { get; set; } = "0";
    }

    public class Part
    {
        public int Count { get; set; }
        public Guid Token { get; set; } = Guid.NewGuid();
        public List<string> Tags { get; set; } = [];
        public Tally Inner { get; set; } = new();
        public List<Tally> Leaves { get; set; } = [];
    }

    public class Box
    {
        public int Count { get; set; }
        public Guid Token { get; set; } = Guid.NewGuid();
        public List<Tally> Leaves { get; set; } = [];
    }

    // EF Core's Reload() fails on the complex collections of a Sheet.
    public class Memo
    {
        public int Id { get; set; }
        public string Json { get; set; } = "0";
        public Tally Complex { get; set; } = new();
        public List<Tally> Items { get; set; } = [];
    }

    public class Keyed
    {
        public required Code Code { get; set; }
        public Tally Owned { get; set; } = new();
    }

    public class Basic
    {
        public int Id { get; set; }
        public string Json { get; set; } = "0";
    }

    public class Derived : Basic
    {
        public string Secret { get; set; } = "0";
    }

    public abstract class Shape
    {
        public int Id { get; set; }
        public string Json { get; set; } = "0";
    }

    public class Circle : Shape;

    public class Basket
    {
        public int Id { get; set; }
        public int Plain { get; set; }
        public List<Tally> Items { get; set; } = [new()];
    }

    public class Stamped
    {
        public int Id { get; set; }
        public Tally Owned { get; set; } = new();

        [Timestamp]
        public uint Version { get; set; }
    }

    public class SheetsDb(DbContextOptions<SheetsDb> options) : DbContext(options)
    {
        protected override void OnModelCreating(ModelBuilder modelBuilder)
        {
            ValueConverter<string, string> encrypts = new(
                plain => Guid.NewGuid() + plain,
                stored => stored.Substring(36)
            );
            var sheet = modelBuilder.Entity<Sheet>().HasQueryFilter(each => !each.IsHidden);
            sheet.Property(each => each.Json).HasColumnType("json");
            sheet.Property<string>("Shadow").HasColumnType("json").HasDefaultValue("0");
            sheet.Property(each => each.Secret).HasConversion(encrypts);
            sheet
                .Property(each => each.Loose)
                .HasColumnType("json")
                .HasConversion(tally => $"{tally.Count}", text => new() { Count = int.Parse(text) });
            sheet.ComplexProperty(each => each.Split);
            sheet.OwnsOne(each => each.Vault).Property(each => each.Secret).HasConversion(encrypts);
            sheet.OwnsMany(each => each.Vaults).Property(each => each.Secret).HasConversion(encrypts);
            sheet.OwnsOne(each => each.Owned, Nest);
            sheet.OwnsMany(each => each.Parts, Nest);
            sheet.OwnsOne(each => each.Optional).ToJson();
            sheet.ComplexProperty(each => each.Complex).ToJson().ComplexCollection(each => each.Leaves);
            sheet.ComplexProperty(each => each.Maybe).ToJson();
            sheet.ComplexCollection(each => each.Boxes).ToJson().ComplexCollection(each => each.Leaves);

            var memo = modelBuilder.Entity<Memo>();
            memo.Property(each => each.Json).HasColumnType("json");
            memo.ComplexProperty(each => each.Complex).ToJson();
            memo.OwnsMany(each => each.Items).ToJson();

            var keyed = modelBuilder.Entity<Keyed>();
            keyed.Property<Guid>("Region");
            keyed.Property(each => each.Code).HasConversion(code => code.Text, text => new(text));
            keyed.HasKey("Region", "Code");
            keyed.OwnsOne(each => each.Owned).ToJson();

            modelBuilder.Entity<Basic>().UseTptMappingStrategy().Property(each => each.Json).HasColumnType("json");
            modelBuilder.Entity<Derived>().Property(each => each.Secret).HasConversion(encrypts);
            modelBuilder.Entity<Shape>().UseTptMappingStrategy().Property(each => each.Json).HasColumnType("json");
            modelBuilder.Entity<Circle>();
            // Its comparer copies the list, and not the items.
            modelBuilder
                .Entity<Basket>()
                .Property(each => each.Items)
                .HasColumnType("json")
                .HasConversion(
                    items => JsonSerializer.Serialize(items, JsonSerializerOptions.Default),
                    text => JsonSerializer.Deserialize<List<Tally>>(text, JsonSerializerOptions.Default)!,
                    new ValueComparer<List<Tally>>(
                        (one, other) => one!.SequenceEqual(other!),
                        items => items.Count,
                        items => items.ToList()
                    )
                );
            modelBuilder.Entity<Stamped>().OwnsOne(each => each.Owned).ToJson();
        }

        private static void Nest(OwnedNavigationBuilder<Sheet, Part> part)
        {
            part.ToJson();
            part.OwnsOne(each => each.Inner);
            part.OwnsMany(each => each.Leaves);
        }
    }
}
