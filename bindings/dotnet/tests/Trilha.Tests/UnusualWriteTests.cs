using System.ComponentModel.DataAnnotations;
using System.ComponentModel.DataAnnotations.Schema;
using System.Runtime.CompilerServices;
using System.Text.Json;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha.Tests;

/// <summary>Handlers on PostgreSQL whose values, mappings and conflict loops are unusual.</summary>
public class UnusualWriteTests
{
    private const string Rival = """UPDATE "Rows" SET "Count" = "Count" + 1""";

    private static readonly Dictionary<string, (Action<OddDb> Write, int Calls)> Writes = new()
    {
        ["rounded values"] = (db => db.Update(db.Set<Rounded>().Single()), 1),
        ["rounded values, deleted"] = (db => db.Remove(db.Set<Rounded>().Single()), 1),
        ["a time that is read as UTC"] = (db => db.Set<Converted>().Single().Plain = new(2020, 1, 1), 2),
        ["a time that is read as local"] = (db => db.Set<Converted>().Single().Zoned = DateTime.UtcNow, 2),
        ["a time that is read with an offset"] = (db => db.Set<Converted>().Single().Offset = DateTimeOffset.UtcNow, 2),
        ["a converter that refuses an old value"] = (db => db.Set<Converted>().Single().Code = "new", 2),
        ["converted values, deleted"] = (db => db.Remove(db.Set<Converted>().Single()), 2),
        ["a disposed document"] = (
            db =>
            {
                var row = db.Set<Converted>().Single();
                using var old = row.Document;
                row.Document = JsonDocument.Parse("2");
            },
            2
        ),
        ["a stored procedure"] = (db => db.Set<Called>().Single().Count++, 2),
    };

    public static TheoryData<string> Names => [.. Writes.Keys];

    [Theory, MemberData(nameof(Names))]
    public async Task A_write_that_a_request_can_make_succeeds_in_a_handler(string name)
    {
        await using var app = Create((db, _) => Writes[name].Write(db));
        await DeliverAsync(app);
        Assert.Equal(Writes[name].Calls, app.Calls.Count);
        Assert.DoesNotContain(app.Log, line => line.StartsWith("Error"));
    }

    [Theory, EveryCase]
    public async Task A_column_may_have_another_type_than_in_the_model(bool saves)
    {
        await using var app = Create(
            (db, _) =>
            {
                db.Set<Rounded>().Single().Scaled++;
                if (saves)
                    db.SaveChanges();
            }
        );
        app.Database.Query("""ALTER TABLE "Rounded" ALTER "Scaled" TYPE money""");
        await DeliverAsync(app);
        await DeliverAsync(app);
        Assert.Equal((3.1m, 4), (app.Get<OddDb>().Set<Rounded>().Single().Scaled, app.Calls.Count));
    }

    [Theory, EveryCase]
    public async Task A_loop_that_lets_the_handler_win_ends(bool refreshesOnlyToken)
    {
        App? running = null;
        await using var app = running = Create(
            (db, _) =>
            {
                var row = db.Set<Tokened>().Single();
                running!.Database.Query("""UPDATE "Tokened" SET "Count" = 1, "Token" = gen_random_uuid()""");
                (row.Count, row.Token) = (7, Guid.NewGuid());
                var entry = Assert.Throws<DbUpdateConcurrencyException>(() => db.SaveChanges()).Entries.Single();
                var stored = entry.GetDatabaseValues()!;
                if (refreshesOnlyToken)
                    entry.OriginalValues["Token"] = stored["Token"];
                else
                    entry.OriginalValues.SetValues(stored);
                Assert.Null(Record.Exception(() => db.SaveChanges()));
            }
        );
        await DeliverAsync(app);
        Assert.Equal((7, 1), (app.Get<OddDb>().Set<Tokened>().Single().Count, app.Calls.Count));
    }

    [Theory]
    [InlineData("with a message")]
    [InlineData("after a saved message")]
    [InlineData("after a saved message and SQL")]
    [InlineData("after a saved audit entry")]
    [InlineData("after a comment that names a lock")]
    [InlineData("copied to a tracked entity")]
    [InlineData("in an execution strategy")]
    [InlineData("after another message's late lock")]
    [InlineData("saved after another message's late lock")]
    public async Task An_untracked_read_loses_no_update(string how)
    {
        App? running = null;
        var rivals = 1;
        await using var app = running = Create(
            (db, note) =>
            {
                if (note == "locks")
                {
                    db.Update(db.Rows.AsNoTracking().Single());
                    db.SaveChanges();
                    db.Database.ExecuteSqlRaw("SELECT pg_advisory_xact_lock(1)");
                    return;
                }
                if (how.Contains("a message") || how.Contains("saved message"))
                    db.Enqueue(new Exported("a"), new AggregateKey("row", "2"));
                if (how.Contains("audit"))
                    db.Audit(
                        AuditEntry
                            .Builder("Row", 1)
                            .WithAction("nexio.approval.granted")
                            .WithTenant("a")
                            .WithUser("u")
                            .Build()
                    );
                if (how.Contains("a saved"))
                    db.SaveChanges();
                if (how.EndsWith("SQL"))
                    db.Database.ExecuteSqlRaw("SELECT 1");
                var row = db.Rows.TagWith(how.Contains("comment") ? "Load for update" : "Load").AsNoTracking().Single();
                if (rivals-- > 0)
                    running!.Database.Query(Rival);
                row.Count++;
                if (how.StartsWith("copied"))
                    db.Entry(db.Rows.Find(row.Id)!).CurrentValues.SetValues(new { Count = row.Count + 10 });
                else
                    db.Update(row);
                if (how.StartsWith("saved") || how.EndsWith("strategy"))
                    db.Database.CreateExecutionStrategy().Execute(() => db.SaveChanges());
            },
            isAudited: how.Contains("audit")
        );
        if (how.EndsWith("late lock"))
            await DeliverAsync(app, "locks");
        await DeliverAsync(app);
        Assert.Equal(how.StartsWith("copied") ? 12 : 2, app.Get<OddDb>().Rows.Single().Count);
    }

    [Theory, EveryCase]
    public async Task A_row_that_is_read_twice_repeats_its_handler_only_if_it_changes(bool hasRival, bool locks)
    {
        await using var app = Create((_, _) => { });
        app.Handle = async call =>
        {
            var db = call.Context.Services.GetRequiredService<OddDb>();
            db.ChangeTracker.QueryTrackingBehavior = QueryTrackingBehavior.NoTracking;
            var first = await db.Rows.SingleAsync();
            if (hasRival && app.Calls.Count == 1)
                app.Database.Query(Rival);
            if (locks)
                db.Database.ExecuteSqlRaw("""SELECT FROM "Rows" FOR UPDATE""");
            var second = await db.Rows.AsTracking().SingleAsync();
            second.Count = ++(locks ? second : first).Count;
        };
        await DeliverAsync(app);
        Assert.Equal(
            (hasRival ? 2 : 1, hasRival && !locks ? 2 : 1),
            (app.Get<OddDb>().Rows.Single().Count, app.Calls.Count)
        );
    }

    [Fact]
    public async Task A_cleared_context_frees_its_entities()
    {
        await using var app = Create(
            (db, _) =>
            {
                var row = Read(db);
                db.ChangeTracker.Clear();
                GC.Collect();
                Assert.False(row.IsAlive);
            }
        );
        await DeliverAsync(app);

        [MethodImpl(MethodImplOptions.NoInlining)]
        static WeakReference Read(OddDb db) => new(db.Rows.Single());
    }

    [Theory, EveryCase]
    public async Task A_caught_deadlock_repeats_the_handler(bool isSave)
    {
        App? running = null;
        Task? rival = null;
        await using var app = running = Create(
            (db, _) =>
            {
                db.Database.ExecuteSqlRaw("SET LOCAL deadlock_timeout = '10ms'; SELECT pg_advisory_xact_lock(1)");
                var row = db.Rows.Single();
                if (rival is null)
                {
                    rival = Task.Run(() =>
                        running!.Database.Query(
                            $"SET deadlock_timeout = '1h'; {Rival}; SELECT pg_advisory_xact_lock(1)"
                        )
                    );
                    running!
                        .UntilAsync(() =>
                            running.Database.Query(
                                "SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory'"
                            )
                                is [_]
                        )
                        .Wait();
                }
                row.Count += isSave ? 1 : 0;
                Record.Exception(() => isSave ? db.SaveChanges() : db.Database.ExecuteSqlRaw(Rival));
                db.ChangeTracker.Clear();
            }
        );
        await DeliverAsync(app);
        await rival!;
        Assert.Equal((2, 2), (app.Get<OddDb>().Rows.Single().Count, app.Calls.Count));
    }

    [Fact]
    public async Task A_replaced_batch_factory_stops_the_start()
    {
        await using App app = new(Store.Postgres)
        {
            Options = options => options.ReplaceService<IModificationCommandBatchFactory, OwnBatches>(),
        };
        await app.StartRelayAsync().IsRefused("IModificationCommandBatchFactory");
    }

    private static App Create(Action<OddDb, string> handle, bool isAudited = false)
    {
        var app = App.Uninstalled(Store.Postgres);
        app.Handle = call =>
        {
            handle(call.Context.Services.GetRequiredService<OddDb>(), call.Note);
            return Task.CompletedTask;
        };
        app.Register = services =>
            services
                .AddTrilhaTesting()
                .AddDbContext<OddDb>(options =>
                    options.UseNpgsql(app.Database.ConnectionString, npgsql => npgsql.EnableRetryOnFailure())
                )
                .AddTrilha<OddDb>("odd", t =>
                    (isAudited ? t.WithAudit() : t)
                        .Message<Exported>("reported", to: "elsewhere")
                        .Message<Approved>("counted")
                        .Handle<Approved, Scripted>()
                );
        app.Install<OddDb>();
        app.Database.Query(
            """
            INSERT INTO "Rows" VALUES (1, 0);
            INSERT INTO "Called" VALUES (1, 0);
            INSERT INTO "Tokened" VALUES (1, 0, gen_random_uuid());
            INSERT INTO "Converted" ("Id", "Plain", "Zoned", "Offset", "Code", "Document") VALUES (1, now(), now(), now(), 'old', '1');
            INSERT INTO "Rounded" ("Id", "Single", "Double", "Scaled", "Money", "Padded", "Names", "Numbers", "Days", "At", "Never", "Span")
                VALUES (1, 0.1, 'NaN', 1.10, 1.23, 'a', '{a,NULL}', '{0.1}', '{1}', clock_timestamp(), 'infinity', '25 hours');
            CREATE PROCEDURE set_count(id int, count int) LANGUAGE sql AS 'UPDATE "Called" SET "Count" = count WHERE "Id" = id'
            """
        );
        return app;
    }

    private static async Task DeliverAsync(App app, string note = "a")
    {
        var db = app.Get<OddDb>();
        db.Enqueue(new Approved(note), new AggregateKey("row", "1"));
        await db.SaveChangesAsync();
        await app.Tester.DeliverAsync();
    }

    private sealed class OwnBatches : IModificationCommandBatchFactory
    {
        public ModificationCommandBatch Create() => throw new NotSupportedException();
    }

    private sealed class Row
    {
        public int Id { get; set; }
        public int Count { get; set; }
    }

    private sealed class Called
    {
        public int Id { get; set; }
        public int Count { get; set; }
    }

    private sealed class Tokened
    {
        public int Id { get; set; }
        public int Count { get; set; }

        [ConcurrencyCheck]
        public Guid Token { get; set; }
    }

    private sealed class Rounded
    {
        public int Id { get; set; }
        public float Single { get; set; }
        public double Double { get; set; }
        public decimal Scaled { get; set; }

        [Column(TypeName = "money")]
        public decimal Money { get; set; }

        [Column(TypeName = "char(5)")]
        public string Padded { get; set; } = "";

        [Column(TypeName = "varchar(5)[]")]
        public string?[] Names { get; set; } = [];
        public float[] Numbers { get; set; } = [];
        public List<DayOfWeek> Days { get; set; } = [];
        public DateTime At { get; set; }
        public DateTime Never { get; set; }
        public TimeSpan Span { get; set; }
        public DateTime Defaulted { get; set; }
    }

    private sealed class Converted
    {
        public int Id { get; set; }

        [Column(TypeName = "timestamp")]
        public DateTime Plain { get; set; }
        public DateTime Zoned { get; set; }
        public DateTimeOffset Offset { get; set; }
        public string Code { get; set; } = "";
        public JsonDocument? Document { get; set; }
    }

    private sealed class OddDb(DbContextOptions<OddDb> options) : DbContext(options)
    {
        public DbSet<Row> Rows => Set<Row>();

        protected override void OnModelCreating(ModelBuilder modelBuilder)
        {
            modelBuilder.Entity<Tokened>();
            modelBuilder.Entity<Rounded>().Property(each => each.Defaulted).HasDefaultValueSql("now()");
            modelBuilder
                .Entity<Called>()
                .ToTable("Called")
                .UpdateUsingStoredProcedure("set_count", call =>
                    call.HasOriginalValueParameter(each => each.Id).HasParameter(each => each.Count)
                );
            var converted = modelBuilder.Entity<Converted>();
            converted
                .Property(each => each.Plain)
                .HasConversion(time => time, time => DateTime.SpecifyKind(time, DateTimeKind.Utc));
            converted.Property(each => each.Zoned).HasConversion(time => time, time => time.ToLocalTime());
            converted
                .Property(each => each.Offset)
                .HasConversion(time => time, time => time.ToOffset(TimeSpan.FromHours(-3)));
            converted.Property(each => each.Code).HasConversion(code => Validated(code), code => code);
        }

        private static string Validated(string code) =>
            code == "old" ? throw new ArgumentException("This code is retired.") : code;
    }
}
