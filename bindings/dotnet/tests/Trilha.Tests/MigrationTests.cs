using System.Security.Cryptography;
using System.Text;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.EntityFrameworkCore.Migrations.Operations;
using Microsoft.Extensions.Hosting;

namespace Trilha.Tests;

// tests/dotnet/test_package.py has the migrations that `dotnet ef` writes.
public class MigrationTests
{
    private static readonly string Current = typeof(TrilhaException).Assembly.GetName().Version!.ToString(3);

    [Theory, Trait("Tier", "core")]
    [InlineData("Microsoft.EntityFrameworkCore.Sqlite", "0.4.0", "e20f80db9cfc6152")]
    [InlineData("Npgsql.EntityFrameworkCore.PostgreSQL", "0.4.0", "e9d3496ae002a7ad")]
    [InlineData("Microsoft.EntityFrameworkCore.Sqlite", "0.5.0", "85f3792a32d4c472")]
    [InlineData("Npgsql.EntityFrameworkCore.PostgreSQL", "0.5.0", "09076e6093d4b167")]
    [InlineData("Microsoft.EntityFrameworkCore.Sqlite", "0.6.0", "ca3b1d8fc75bb542")]
    [InlineData("Npgsql.EntityFrameworkCore.PostgreSQL", "0.6.0", "b14f2964183820f3")]
    [InlineData("Microsoft.EntityFrameworkCore.Sqlite", "0.7.0", "41b19fe6c67ce6f4")]
    [InlineData("Npgsql.EntityFrameworkCore.PostgreSQL", "0.7.0", "a485d14c3bbed684")]
    [InlineData("Microsoft.EntityFrameworkCore.Sqlite", "0.8.0", "560f5b2eed9b7ce2")]
    [InlineData("Npgsql.EntityFrameworkCore.PostgreSQL", "0.8.0", "dd43cc185764d763")]
    public void The_SQL_of_a_released_migration_never_changes(string provider, string release, string digest)
    {
        MigrationBuilder builder = new(provider);
        builder.InstallTrilha("shop", release);
        if (release != "0.4.0")
        {
            builder.InstallTrilha("shop", release, fromRelease: "0.4.0");
            builder.InstallTrilhaAudit(release);
        }
        builder.AddTrilhaRoute("shop", "a", "b");
        builder.RemoveTrilhaRoute("shop", "a", "b");
        Assert.Equal(
            digest,
            Convert.ToHexStringLower(
                SHA256.HashData(
                    Encoding.UTF8.GetBytes(
                        string.Concat(builder.Operations.Cast<SqlOperation>().Select(each => each.Sql))
                    )
                )
            )[..16]
        );
    }

    [Fact, Trait("Tier", "core")]
    public void Every_release_since_the_first_embedded_one_has_its_SQL_frozen()
    {
        var releases = Directory
            .GetDirectories(TestDatabase.Folder("Root") + "tests/release")
            .Select(Path.GetFileName)
            .Where(name => Version.TryParse(name, out var version) && version >= new Version(0, 4))
            .ToList();
        Assert.NotEmpty(releases);
        Assert.All(releases, release =>
            Assert.Equal(
                release == "0.4.0" ? 2 : 2 * MigrationsOf(release!).DistinctBy(path => path.Split('/')[2]).Count(),
                Directory
                    .GetFiles(
                        TestDatabase.Folder("Root") + "bindings/dotnet/src/Trilha/Sql/Releases",
                        $"{release}-*.gz"
                    )
                    .Length
            )
        );
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task An_outbox_is_upgraded_and_a_revert_keeps_its_messages(Store store, bool byScript)
    {
        using var database = TestDatabase.Empty(store);
        using var host = Build(database);
        var db = host.Services.GetRequiredService<ShopDb>();
        db.Enqueue(new Approved("a"), new AggregateKey("order", "1"));
        await db.SaveChangesAsync().FailsWith("OUTBOX_NOT_INSTALLED");
        await db.Database.MigrateAsync("Old");
        await db.SaveChangesAsync().FailsWith("OUTBOX_NOT_INSTALLED"); // a save needs the schema of the previous release

        var migrator = db.GetService<IMigrator>();
        if (!byScript)
            db.Database.Migrate();
        else if (store == Store.Sqlite)
            database.Query(migrator.GenerateScript(fromMigration: "Old"));
        else
            for (var run = 0; run < 2; run++)
                database.Query(migrator.GenerateScript(options: MigrationsSqlGenerationOptions.Idempotent));
        await db.SaveChangesAsync();
        Assert.Empty(
            TestDatabase.Run(
                $"{TestDatabase.Folder("Build")}/trilha",
                "outbox",
                "install",
                "--store",
                database.ConnectionString,
                "--schema",
                "outbox_shop",
                "--print-sql",
                "--pending"
            )
        );

        db.Database.Migrate("0");
        Assert.Empty(database.Query("SELECT 1 FROM outbox_shop.outbox_route"));
        db.Database.Migrate();
        Assert.Equal(["Pending"], database.Query("SELECT status FROM outbox_shop.producer_outbox"));
    }

    [Fact]
    public async Task An_outdated_snapshot_stops_the_start_and_gives_an_upgrade()
    {
        using var database = TestDatabase.Missing(Store.Postgres);
        using var host = Build(database);
        await host.StartAsync()
            .IsRefused($"from 0.4.0 to {LastChange("outbox")}. Run `dotnet ef migrations add NAME --context ShopDb`");
        var db = host.Services.GetRequiredService<ShopDb>();
        var before = db.GetService<IModelRuntimeInitializer>().Initialize(new Snapshot().Model).GetRelationalModel();
        var operations = db.GetService<IMigrationsModelDiffer>()
            .GetDifferences(before, db.GetService<IDesignTimeModel>().Model.GetRelationalModel());
        Assert.Equal(
            [
                $"InstallTrilha(schema: \"outbox_shop\", release: \"{LastChange("outbox")}\", fromRelease: \"0.4.0\")",
                "AddTrilhaRoute(schema: \"outbox_shop\", message: \"order.approved\", destination: \"shop\")",
                "RemoveTrilhaRoute(schema: \"outbox_shop\", message: \"order.approved\", destination: \"gone\")",
            ],
            operations.Select(operation => (string)operation["Trilha:Call"]!)
        );
    }

    [Theory, EveryCase]
    public async Task Naming_conventions_and_a_search_path_do_not_affect_the_outbox(Store store)
    {
        using var database = TestDatabase.Empty(store);
        if (store == Store.Postgres)
            database.Query("CREATE SCHEMA own");
        await using App app = new(database)
        {
            Options = options => options.UseSnakeCaseNamingConvention(),
            Settings = store == Store.Postgres ? ";Search Path=own" : "",
        };
        await app.StartRelayAsync();
        TestDatabase.Create(app.Host.Services);
        await app.Db().Save(Order.Approved("a"));
        await app.DeliveredAsync();
        Assert.Single(app.Calls);
        Assert.True(app.Log.Sum(line => line.Length) < 100_000, "The installation's SQL is in the log.");
    }

    [Theory, EveryCase]
    public async Task Replicas_that_all_apply_an_upgrade_all_start(Store store, bool async)
    {
        using var database = TestDatabase.Empty(store);
        var limited =
            store == Store.Sqlite
                ? database
                : database with
                {
                    ConnectionString = database.ConnectionString + ";Maximum Pool Size=3",
                };
        using IHost first = Build(limited),
            second = Build(limited),
            third = Build(limited);
        var replicas = new[] { first, second, third }
            .Select(host => host.Services.GetRequiredService<ShopDb>().Database)
            .ToList();
        await replicas[0].MigrateAsync("Old");
        await Task.WhenAll(
            replicas.Select(replica =>
                async ? Task.Run(() => replica.MigrateAsync()) : Task.Run(() => replica.Migrate())
            )
        );
        Assert.Empty(replicas[0].GetPendingMigrations());
        Assert.Equal(["1"], database.Query("SELECT * FROM applied_once"));
    }

    [Fact]
    public void A_snapshot_of_0_5_0_needs_an_upgrade_only_of_the_schemas_that_have_changed()
    {
        using ShopDb db = new(
            new DbContextOptionsBuilder<ShopDb>().UseSqlite().UseTrilha("shop", t => t.WithAudit()).Options
        );
        var snapshot = new ModelBuilder()
            .HasAnnotation("Trilha:Schema", "outbox_shop")
            .HasAnnotation("Trilha:Release", "0.5.0")
            .HasAnnotation("Trilha:Audit", "core");
        var before = db.GetService<IModelRuntimeInitializer>().Initialize((IModel)snapshot.Model).GetRelationalModel();
        var operations = db.GetService<IMigrationsModelDiffer>()
            .GetDifferences(before, db.GetService<IDesignTimeModel>().Model.GetRelationalModel());
        string[] upgrades =
        [
            $"InstallTrilha(schema: \"outbox_shop\", release: \"{LastChange("outbox")}\", fromRelease: \"0.5.0\")",
            $"InstallTrilhaAudit(release: \"{LastChange("migrations")}\", fromRelease: \"0.5.0\")",
        ];
        Assert.Equal(
            upgrades.Where(call => !call.Contains("release: \"0.5.0\"")),
            operations.Select(operation => (string)operation["Trilha:Call"]!)
        );
    }

    /// <summary>The paths of the migrations that a release added.</summary>
    private static IEnumerable<string> MigrationsOf(string release) =>
        File.ReadLines($"{TestDatabase.Folder("Root")}tests/release/{release}/migrations.sha256")
            .Select(line => line.Split(' ')[^1]);

    /// <summary>The release that added the last migration of a folder in sql/postgres.</summary>
    private static string LastChange(string folder)
    {
        var root = TestDatabase.Folder("Root");
        var last = Path.GetFileName(Directory.GetFiles($"{root}sql/postgres/{folder}", "2*.sql").Max());
        return Directory
            .GetDirectories($"{root}tests/release", "0.*")
            .Select(path => Path.GetFileName(path))
            .FirstOrDefault(release => MigrationsOf(release).Contains($"sql/postgres/{folder}/{last}"), Current);
    }

    private static IHost Build(TestDatabase database) =>
        new HostBuilder()
            .ConfigureServices(services =>
                services
                    .AddDbContext<ShopDb>(options =>
                        (
                            database.Store == Store.Sqlite
                                ? options.UseSqlite(database.ConnectionString)
                                : options.UseNpgsql(database.ConnectionString)
                        ).ConfigureWarnings(warnings => warnings.Ignore(RelationalEventId.PendingModelChangesWarning))
                    )
                    .AddTrilha<ShopDb>("shop", t => t.Message<Approved>("order.approved"))
            )
            .Build();

    public class ShopDb(DbContextOptions<ShopDb> options) : DbContext(options);

    [DbContext(typeof(ShopDb))]
    public class Snapshot : ModelSnapshot
    {
        protected override void BuildModel(ModelBuilder modelBuilder) =>
            modelBuilder
                .HasAnnotation("Trilha:Schema", "outbox_shop")
                .HasAnnotation("Trilha:Release", "0.4.0")
                .HasAnnotation("Trilha:Route:order.approved", "gone");
    }

    [DbContext(typeof(ShopDb)), Migration("20000101000000_Old")]
    public class Old : Migration
    {
        protected override void Up(MigrationBuilder migrationBuilder) =>
            migrationBuilder.InstallTrilha("outbox_shop", "0.4.0");

        protected override void Down(MigrationBuilder migrationBuilder) { }
    }

    [DbContext(typeof(ShopDb)), Migration("20000102000000_Upgrade")]
    public class Upgrade : Migration
    {
        protected override void Up(MigrationBuilder migrationBuilder)
        {
            migrationBuilder.InstallTrilha("outbox_shop", Current, fromRelease: "0.4.0");
            migrationBuilder.AddTrilhaRoute("outbox_shop", "order.approved", "shop");
        }

        protected override void Down(MigrationBuilder migrationBuilder) =>
            migrationBuilder.RemoveTrilhaRoute("outbox_shop", "order.approved", "shop");
    }

    [DbContext(typeof(ShopDb)), Migration("20000103000000_Later")]
    public class Later : Migration
    {
        protected override void Up(MigrationBuilder migrationBuilder) =>
            migrationBuilder.Sql("CREATE TABLE applied_once AS SELECT 1 AS one;");

        protected override void Down(MigrationBuilder migrationBuilder) => migrationBuilder.DropTable("applied_once");
    }
}
