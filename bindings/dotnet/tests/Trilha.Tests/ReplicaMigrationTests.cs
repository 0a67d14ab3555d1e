using System.Data.Common;
using System.Text.RegularExpressions;
using Dapper;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Migrations;

namespace Trilha.Tests;

/// <summary>Migrations that hold both an upgrade of Trilha's and a change of the application's data.</summary>
[Trait("Platform", "Linux")]
public class ReplicaMigrationTests
{
    private const string Schema = "outbox_shop";
    private static readonly string Current = typeof(TrilhaException).Assembly.GetName().Version!.ToString(3);

    // The operations of the migration Upgrade. The tests of one class run one at a time.
    private static string steps = "";
    private static bool awaitsReplicas;

    [Theory]
    [InlineData(Store.Postgres, "outbox prices", false)]
    [InlineData(Store.Postgres, "outbox audit route prices", true)]
    [InlineData(Store.Postgres, "prices outbox route audit", false)]
    [InlineData(Store.Postgres, "outbox prices audit", true)]
    [InlineData(Store.Postgres, "outbox vacuum prices", true)]
    [InlineData(Store.Sqlite, "outbox audit route prices", false)]
    [InlineData(Store.Sqlite, "prices outbox route audit", true)]
    public async Task Replicas_apply_and_revert_the_operations_once(Store store, string operations, bool async)
    {
        using var database = Prepare(TestDatabase.Empty(store), operations);
        await ApplyAndRevertAsync(database, database, async);
    }

    [Fact]
    public async Task The_same_holds_behind_PgBouncer()
    {
        using OwnServer server = new("--pgbouncer");
        var pooler = TestDatabase.FromUrl(File.ReadAllText($"{server.Folder}/pooler-url"));
        await ApplyAndRevertAsync(
            Prepare(server.Database, "route outbox prices audit"),
            new(Store.Postgres, pooler + ";No Reset On Close=true;Maximum Pool Size=3"),
            async: true
        );
    }

    [Fact]
    public async Task Replicas_that_start_on_an_empty_database_apply_every_migration_once()
    {
        using var database = TestDatabase.Empty(Store.Postgres);
        steps = "outbox audit route prices";
        await MigrateThreeAsync(database, null, async: true);
        AssertApplied(database);
    }

    [Theory]
    [InlineData("outbox audit route prices", false)]
    [InlineData("prices outbox route audit", false)]
    [InlineData("prices outbox route audit", true)]
    public void A_connection_that_ends_at_any_step_repeats_nothing(string operations, bool retries)
    {
        using var database = Prepare(TestDatabase.Empty(Store.Postgres), operations);
        var unpooled = database with { ConnectionString = database.ConnectionString + ";Pooling=false" };
        for (var step = 1; ; step++)
        {
            Killer killer = new(database, step);
            using (var db = Open(unpooled, killer, retries))
            {
                var error = Record.Exception(() => db.Database.Migrate());
                if (!killer.HasKilled)
                {
                    Assert.Null(error);
                    Assert.InRange(step, 10, 60);
                    return;
                }
            }
            using var next = Open(unpooled);
            next.Database.Migrate();
            AssertApplied(database);
            next.Database.Migrate("Old");
        }
    }

    [Fact]
    public async Task An_upgrade_that_waits_holds_no_lock_of_the_operations_before_it()
    {
        using var database = Prepare(TestDatabase.Empty(Store.Postgres), "prices outbox");
        await using App clock = new(database);
        using var request = database.Connect();
        request.Open();
        request.Execute($"BEGIN; LOCK TABLE {Schema}.outbox_worker IN ROW EXCLUSIVE MODE");
        using var db = Open(database);
        var migration = Task.Run(() => db.Database.MigrateAsync());
        await clock.UntilAsync(() =>
            database.Query(
                "SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'PgSleep' AND query LIKE '%trilha_install%'"
            )
                is [_]
        );
        database.Query(
            $"BEGIN; LOCK TABLE prices NOWAIT; LOCK TABLE {Schema}.outbox_worker IN ROW EXCLUSIVE MODE NOWAIT; COMMIT"
        );
        Assert.False(migration.IsCompleted);
        request.Execute("COMMIT");
        await migration;
        AssertApplied(database);
    }

    [Fact]
    public async Task An_upgrade_that_needs_the_operations_before_it_runs_after_them()
    {
        using var database = Prepare(TestDatabase.Empty(Store.Postgres), "prices outbox");
        database.Query($"CREATE VIEW {Schema}.outbox_route_history AS SELECT 1 AS one");
        using (var db = Open(database))
            Assert.Contains("outbox_route_history", Assert.ThrowsAny<Exception>(() => db.Database.Migrate()).Message);
        Assert.Equal(["1"], database.Query("SELECT cents FROM prices"));

        steps = "drop-view prices outbox";
        await MigrateThreeAsync(database, null, async: false);
        AssertApplied(database);
    }

    [Theory]
    [InlineData(MigrationsSqlGenerationOptions.Default)]
    [InlineData(MigrationsSqlGenerationOptions.Idempotent)]
    public void A_script_commits_the_history_row_with_the_operations(MigrationsSqlGenerationOptions options)
    {
        using var database = Prepare(TestDatabase.Empty(Store.Postgres), "outbox audit route prices");
        using var db = Open(database);
        // Each part ends with a commit, after which the tool that runs the script may be killed.
        var parts = Regex.Split(db.GetService<IMigrator>().GenerateScript("Old", null, options), @"(?<=\nCOMMIT;)");
        Assert.Equal(3, parts.Length);
        database.Query(parts[0]);
        Assert.Equal(["100"], database.Query("SELECT cents FROM prices"));
        Assert.Equal(["20000103000000_Later"], db.Database.GetPendingMigrations());
        database.Query(options == MigrationsSqlGenerationOptions.Idempotent ? string.Concat(parts) : parts[1]);
        AssertApplied(database);
    }

    private static async Task ApplyAndRevertAsync(TestDatabase database, TestDatabase address, bool async)
    {
        await MigrateThreeAsync(address, null, async);
        AssertApplied(database);
        await MigrateThreeAsync(address, "Old", async);
        Assert.Equal(["1"], database.Query("SELECT cents FROM prices"));
    }

    private static async Task MigrateThreeAsync(TestDatabase database, string? target, bool async)
    {
        List<PricesDb> replicas = [Open(database), Open(database), Open(database)];
        awaitsReplicas = true;
        try
        {
            await Task.WhenAll(
                replicas.Select(replica =>
                    async
                        ? Task.Run(() => replica.Database.MigrateAsync(target))
                        : Task.Run(() => replica.Database.Migrate(target))
                )
            );
        }
        finally
        {
            awaitsReplicas = false;
        }
        replicas.ForEach(replica => replica.Dispose());
    }

    private static void AssertApplied(TestDatabase database)
    {
        Assert.Equal(["100"], database.Query("SELECT cents FROM prices"));
        Assert.Equal(["3"], database.Query("SELECT count(*) FROM \"__EFMigrationsHistory\""));
        database.Query($"SELECT count(*) FROM {Schema}.outbox_route_history"); // the upgrade adds it
    }

    private static TestDatabase Prepare(TestDatabase database, string operations)
    {
        steps = operations;
        using var db = Open(database);
        db.Database.Migrate("Old");
        return database;
    }

    private static PricesDb Open(TestDatabase database, Killer? killer = null, bool retries = false)
    {
        DbContextOptionsBuilder<PricesDb> options = new();
        if (database.Store == Store.Sqlite)
            options.UseSqlite(database.ConnectionString);
        else
            options.UseNpgsql(database.ConnectionString, npgsql =>
                _ = retries ? npgsql.EnableRetryOnFailure(3, TimeSpan.FromMilliseconds(10), null) : npgsql
            );
        if (killer is not null)
            options.AddInterceptors(killer);
        return new(options.UseTrilha("shop", t => t.Message<Approved>("order.approved")).Options);
    }

    private static void ChangePrices(MigrationBuilder builder, string expression)
    {
        builder.Sql($"UPDATE prices SET cents = {expression};");
        // It lasts until the other two wait for EF Core's lock.
        if (awaitsReplicas && builder.IsNpgsql())
            builder.Sql(
                """
                DO $$ BEGIN
                    WHILE clock_timestamp() < statement_timestamp() + interval '15s'
                        AND (SELECT count(*) FROM pg_locks WHERE relation = '"__EFMigrationsHistory"'::regclass AND NOT granted) < 2
                    LOOP PERFORM pg_sleep(0.05); END LOOP;
                END $$;
                """
            );
    }

    /// <summary>Ends the server's session before the given command or commit, as a kill of the process would.</summary>
    private sealed class Killer(TestDatabase database, int step) : IDbCommandInterceptor, IDbTransactionInterceptor
    {
        public bool HasKilled => step <= 0;

        public InterceptionResult<int> NonQueryExecuting(
            DbCommand command,
            CommandEventData eventData,
            InterceptionResult<int> result
        ) => Count(command.Connection!, result);

        public DbDataReader ReaderExecuted(
            DbCommand command,
            CommandExecutedEventData eventData,
            DbDataReader result
        ) => Count(command.Connection!, result);

        public InterceptionResult TransactionCommitting(
            DbTransaction transaction,
            TransactionEventData eventData,
            InterceptionResult result
        ) => Count(transaction.Connection!, result);

        private T Count<T>(DbConnection connection, T result)
        {
            if (--step == 0)
                database.Query(
                    $"SELECT pg_terminate_backend({((Npgsql.NpgsqlConnection)connection).ProcessID}, 30000)"
                );
            return result;
        }
    }

    public class PricesDb(DbContextOptions<PricesDb> options) : DbContext(options);

    [DbContext(typeof(PricesDb)), Migration("20000101000000_Old")]
    public class Old : Migration
    {
        protected override void Up(MigrationBuilder migrationBuilder)
        {
            migrationBuilder.InstallTrilha(Schema, "0.5.0");
            if (steps.Contains("audit"))
                migrationBuilder.InstallTrilhaAudit("0.5.0");
            migrationBuilder.Sql("CREATE TABLE prices AS SELECT 1 AS cents;");
        }
    }

    [DbContext(typeof(PricesDb)), Migration("20000102000000_Upgrade")]
    public class Upgrade : Migration
    {
        protected override void Up(MigrationBuilder migrationBuilder)
        {
            foreach (var step in steps.Split(' '))
            {
                if (step == "outbox")
                    migrationBuilder.InstallTrilha(Schema, Current, fromRelease: "0.5.0");
                else if (step == "audit")
                    migrationBuilder.InstallTrilhaAudit(Current, fromRelease: "0.5.0");
                else if (step == "route")
                    migrationBuilder.AddTrilhaRoute(Schema, "order.approved", "shop");
                else if (step == "drop-view")
                    migrationBuilder.Sql($"DROP VIEW {Schema}.outbox_route_history;");
                else if (step == "vacuum")
                    migrationBuilder.Sql("VACUUM prices;", suppressTransaction: true);
                else
                    ChangePrices(migrationBuilder, "cents * 100");
            }
        }

        protected override void Down(MigrationBuilder migrationBuilder)
        {
            if (steps.Contains("route"))
                migrationBuilder.RemoveTrilhaRoute(Schema, "order.approved", "shop");
            ChangePrices(migrationBuilder, "cents / 100");
        }
    }

    [DbContext(typeof(PricesDb)), Migration("20000103000000_Later")]
    public class Later : Migration
    {
        protected override void Up(MigrationBuilder migrationBuilder) =>
            migrationBuilder.Sql("CREATE TABLE applied_once AS SELECT 1 AS one;");

        protected override void Down(MigrationBuilder migrationBuilder) => migrationBuilder.DropTable("applied_once");
    }
}
