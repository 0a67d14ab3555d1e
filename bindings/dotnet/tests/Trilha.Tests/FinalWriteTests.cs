using System.Data.Common;
using Dapper;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Npgsql;

namespace Trilha.Tests;

/// <summary>Saves that send their messages with COMMIT. An application's first save does not, so each test makes one before.</summary>
[Trait("Platform", "Linux")]
public sealed class FinalWriteTests : IDisposable
{
    private const string ReportRight = "EXECUTE ON PROCEDURE outbox_purchasing.outbox_report_transaction";
    private const string First = "first";
    private const string Sessions = "FROM pg_stat_activity WHERE datname = current_database()";
    private const string LockWaiters = $"SELECT pid {Sessions} AND wait_event_type = 'Lock'";
    private const string StandbyWaiters = $"SELECT pid {Sessions} AND wait_event = 'SyncRep'";

    private readonly string role = $"saver_{Guid.NewGuid():N}";
    private readonly PostgresProxy proxy = new(TestDatabase.Server);

    public void Dispose() => proxy.Dispose();

    [Theory, EveryCase]
    public async Task Generated_keys_delays_and_audit_entries_need_no_further_round_trip(bool async, bool isQuiet)
    {
        await using App app = new(Store.Postgres, audited: true)
        {
            Settings = proxy.Settings + (isQuiet ? ";Options=-c client_min_messages=error" : ""),
            Purchasing = t => t.WithAudit(),
        };
        var (db, _) = await SaveFirstAsync(app);
        var order = db.Add(Order.Approved("a")).Entity;
        db.Enqueue(new Exported("later"), order, new() { DueAt = DateTimeOffset.UtcNow.AddDays(1) });
        db.Audit(AuditEntry.Builder("Order", () => order.Id).WithAction("shop.order.approved").Build());
        Assert.Equal(2, await proxy.CountAsync(() => db.Save(async)));
        app.AssertSaved(First, "a");
        Assert.Equal(["1", "2"], app.Stored("aggregate_key"));
        Assert.Equal(["2"], app.Database.Query("SELECT aggregate_key FROM outbox_purchasing.outbox_delayed"));
        Assert.Single(app.Database.Query("SELECT 1 FROM core.audit_log WHERE action = 'shop.order.approved'"));

        Assert.Equal(2, await proxy.CountAsync(() => db.Save(Order.With(new Unrouted("only an event")), async)));
        Assert.Equal("only an event", app.Events.Last());
    }

    [Fact]
    public async Task A_commit_that_is_lost_at_another_address_adds_no_round_trip()
    {
        using PostgresProxy elsewhere = new(TestDatabase.Server);
        await using App app = new(Store.Postgres) { Settings = proxy.Settings },
            other = new(Store.Postgres) { Settings = elsewhere.Settings };
        var (db, _) = await SaveFirstAsync(app);
        var (otherDb, _) = await SaveFirstAsync(other);
        elsewhere.CutNext(Cut.BeforeCommit);
        await otherDb.Save(Order.Approved("lost")).FailsTransiently();
        Assert.Equal(2, await proxy.CountAsync(() => db.Save(Order.Approved("a"))));
    }

    [Theory]
    [InlineData(";Pooling=false")]
    [InlineData(";Max Auto Prepare=3;Auto Prepare Min Usages=1")]
    public async Task Saves_of_several_batches_work_with_other_settings_of_the_pool(string settings)
    {
        await using App app = new(Store.Postgres) { Settings = settings };
        await SaveFirstAsync(app);
        foreach (var order in new[] { Order.Approved("a"), Order.Approved("b") })
        {
            order.Lines.Add(new());
            await app.Db().Save(order);
        }
        app.AssertSaved(First, "a", "b");
    }

    [Theory, EveryCase]
    public async Task A_concurrency_conflict_stores_nothing(bool async)
    {
        await using App app = new(Store.Postgres);
        var (db, order) = await SaveFirstAsync(app);
        app.Database.Query("UPDATE orders SET version = 7");
        Change(order);
        await Assert.ThrowsAsync<DbUpdateConcurrencyException>(() => db.Save(Order.Approved("a"), async));
        app.AssertSaved(First);
    }

    [Theory, EveryCase]
    public async Task A_lost_request_or_answer_gives_one_row_and_one_message(bool async, Cut cut, bool retries)
    {
        await using App app = new(Store.Postgres)
        {
            Retries = retries,
            Settings = proxy.Settings + ";Maximum Pool Size=1",
        };
        var (db, _) = await SaveFirstAsync(app);
        proxy.CutNext(cut);
        var save = db.Save(Order.Approved("a"), async);
        if (cut == Cut.BeforeCommit && !retries)
        {
            await save.FailsTransiently();
            app.AssertSaved(First);
            save = db.Save(async);
        }
        await save;
        Assert.True(proxy.HasCut);
        app.AssertSaved(First, "a");
    }

    [Theory, EveryCase]
    public async Task A_failed_enqueue_commits_no_row_and_can_be_repeated(bool async, bool retries)
    {
        await using App app = new(Store.Postgres) { Retries = retries };
        var (db, _) = await SaveFirstAsync(app);
        app.Database.FailOnce("outbox_purchasing.outbox_message");
        db.Add(Order.Approved("a"));
        if (!retries)
        {
            await db.Save(async).FailsTransiently();
            app.AssertSaved(First);
        }
        await db.Save(async);
        app.AssertSaved(First, "a");
        Assert.Equal(["1", "3"], app.Stored("aggregate_key"));
    }

    [Theory, EveryCase]
    public async Task A_deferred_constraint_fails_the_save_and_keeps_its_message(bool async)
    {
        await using App app = new(Store.Postgres) { Retries = true };
        app.Database.Query("ALTER TABLE orders ADD UNIQUE (name) DEFERRABLE INITIALLY DEFERRED");
        var (db, _) = await SaveFirstAsync(app);
        var order = Order.Approved("a");
        order.Name = First;
        Assert.Equal("23505", (await Assert.ThrowsAsync<PostgresException>(() => db.Save(order, async))).SqlState);
        app.AssertSaved(First);
        order.Name = "a";
        await db.Save(async);
        app.AssertSaved(First, "a");
    }

    [Fact]
    public async Task Rows_may_be_saved_by_a_stored_procedure()
    {
        await using App app = new(Store.Postgres)
        {
            Options = options => options.ReplaceService<IModelCustomizer, InsertsLinesByProcedure>(),
        };
        app.Database.Query(
            """
            CREATE PROCEDURE add_line(parent int, OUT "Id" int) LANGUAGE sql
            AS 'INSERT INTO "Line" ("OrderId") VALUES (parent) RETURNING "Id"'
            """
        );
        var (db, order) = await SaveFirstAsync(app);
        order.Lines.Add(new());
        order.Raise(new Approved("a"));
        await db.SaveChangesAsync();
        Assert.Equal(1, order.Lines[0].Id);
        Assert.Equal([First, "a"], app.Messages);
    }

    [Fact]
    public async Task A_missing_route_refuses_the_save_and_a_removed_one_warns()
    {
        await using App app = new(Store.Postgres)
        {
            Purchasing = t => t.Message<Announced>("order.announced", to: "erp"),
        };
        var (db, _) = await SaveFirstAsync(app);
        await db.Save(Order.With(new Announced("a"))).FailsWith("NO_ROUTE");
        app.AssertSaved(First);
        app.Database.Query("SELECT outbox_purchasing.outbox_route_add('order.announced', 'erp')::text");
        app.Database.Query("SELECT outbox_purchasing.outbox_route_remove('order.announced', 'erp')::text");
        await db.SaveChangesAsync();
        app.AssertSaved(First, "a");
        Assert.True(app.Logged("Warning: Module purchasing sends order.announced to erp"));
    }

    [Theory, EveryCase]
    public async Task A_wait_for_the_aggregate_can_be_cancelled(bool breaksConnection)
    {
        await using App app = new(Store.Postgres)
        {
            Retries = true,
            Settings = breaksConnection ? ";Cancellation Timeout=-1" : "",
        };
        var (db, order) = await SaveFirstAsync(app);
        Change(order);
        await CancelLockWaitAsync(app, db);
        app.AssertSaved(First);
        await db.SaveChangesAsync();
        AssertChangedOnce(app);
    }

    [Theory, EveryCase]
    public async Task A_wait_for_the_aggregate_ends_with_the_command_timeout(bool async)
    {
        await using App app = new(Store.Postgres);
        var (db, order) = await SaveFirstAsync(app);
        Change(order);
        db.Database.SetCommandTimeout(1);
        using (LockAggregates(app))
        {
            await db.Save(async).FailsTransiently();
            Assert.Empty(app.Database.Query(LockWaiters));
        }
        app.AssertSaved(First);
    }

    [Theory, EveryCase]
    public async Task A_save_that_loses_its_connection_during_that_wait_does_not_commit_later(bool async)
    {
        await using App app = new(Store.Postgres) { Settings = proxy.Settings };
        var (db, order) = await SaveFirstAsync(app);
        Change(order);
        await CutLockWaitAsync(app, proxy, () => db.Save(async));
        app.AssertSaved(First);
        await db.Save(async);
        AssertChangedOnce(app);
    }

    [Theory, EveryCase]
    public async Task A_shutdown_during_that_wait_is_safe_to_retry_without_asking_the_server(bool async)
    {
        await using App app = new(Store.Postgres);
        var (db, order) = await SaveFirstAsync(app);
        Change(order);
        app.Database.Query("ALTER FUNCTION pg_xact_status RENAME TO hidden");
        using (LockAggregates(app))
        {
            var saving = Task.Run(() => db.Save(async));
            await app.UntilAsync(() => app.Database.Query(LockWaiters) is [_]);
            // A fast shutdown sends each backend the same signal.
            app.Database.Query($"SELECT pg_terminate_backend(({LockWaiters}))");
            await saving.FailsTransiently();
        }
        app.AssertSaved(First);
        await db.Save(async);
        AssertChangedOnce(app);
    }

    [Fact]
    public async Task The_same_holds_behind_PgBouncer()
    {
        using OwnServer server = new("--pgbouncer");
        using PostgresProxy toPooler = new(TestDatabase.FromUrl(File.ReadAllText($"{server.Folder}/pooler-url")));
        await using App app = new(server.Database) { Settings = toPooler.Settings + ";No Reset On Close=true" };
        TestDatabase.Create(app.Host.Services);
        var (db, order) = await SaveFirstAsync(app);
        Change(order);
        await CancelLockWaitAsync(app, db);
        await CutLockWaitAsync(app, toPooler, () => db.SaveChangesAsync());
        toPooler.CutNext(Cut.BeforeCommit);
        await db.SaveChangesAsync().FailsTransiently();
        app.AssertSaved(First);

        toPooler.CutNext(Cut.AfterCommit);
        await db.SaveChangesAsync();
        AssertChangedOnce(app);
        Assert.Equal(2, await toPooler.CountAsync(() => db.Save(Order.Approved("a"))));
    }

    [Theory, EveryCase]
    public async Task Neither_a_token_nor_a_lost_connection_ends_the_wait_for_the_standby(bool losesConnection)
    {
        using OwnServer server = new();
        using PostgresProxy toServer = new(server.Database.ConnectionString);
        await using App app = new(server.Database) { Settings = toServer.Settings };
        TestDatabase.Create(app.Host.Services);
        var (db, order) = await SaveFirstAsync(app);
        server.Set(("synchronous_commit", "local"), ("synchronous_standby_names", "absent"));
        server.Database.ClearPool(toServer.Settings);
        Change(order);
        await CancelLockWaitAsync(app, db);

        using CancellationTokenSource request = new();
        var save = db.SaveChangesAsync(request.Token);
        await app.UntilAsync(() => app.Database.Query(StandbyWaiters) is [_]);
        var waiter = app.Database.Query(StandbyWaiters);
        if (losesConnection)
            toServer.CutAll();
        else
            await request.CancelAsync();
        // No state shows that nothing was sent, so this outlasts the grace period.
        await Assert.ThrowsAsync<TimeoutException>(() => save.WaitAsync(TimeSpan.FromSeconds(1)));
        Assert.Equal(waiter, app.Database.Query(StandbyWaiters));

        app.Database.Query("ALTER SYSTEM RESET synchronous_standby_names");
        app.Database.Query("SELECT pg_reload_conf()");
        await save;
        AssertChangedOnce(app);
    }

    [Fact]
    public async Task An_outcome_that_cannot_be_learned_is_not_retried()
    {
        await using App app = new(Store.Postgres) { Retries = true, Settings = proxy.Settings };
        var (db, _) = await SaveFirstAsync(app);
        proxy.CutNext(Cut.AfterCommit, () => app.Database.Query("ALTER FUNCTION pg_xact_status RENAME TO hidden"));
        await db.Save(Order.Approved("a")).FailsWith("COMMIT_UNKNOWN");
        Assert.Equal([First, "a"], app.Orders);
        Assert.Equal([First, "a"], app.Messages);
        Assert.Equal([First], app.Events);
    }

    [Fact]
    public async Task A_transaction_interceptor_that_commits_by_itself_commits_the_messages_too()
    {
        await using App app = new(Store.Postgres) { Options = options => options.AddInterceptors(new Commits()) };
        await app.Db().Save(Order.Approved("a"), async: false);
        await app.Db().Save(Order.Approved("b"), async: false);
        Assert.Equal(["a", "b"], app.Messages);
    }

    [Theory]
    [InlineData("^", "/* a tag */ ")]
    [InlineData(@"\z", "SET LOCAL app.tenant = 'acme' -- a tag")]
    [InlineData(@";\s*\z", ", name;")]
    [InlineData(";", ", name;")]
    public async Task A_command_interceptor_may_rewrite_the_batch(string pattern, string replacement)
    {
        await using App app = new(Store.Postgres)
        {
            Settings = proxy.Settings,
            Options = options => options.AddInterceptors(new Rewrites(pattern, replacement)),
        };
        var (db, _) = await SaveFirstAsync(app);
        Assert.Equal(3, await proxy.CountAsync(() => db.Save(Order.Approved("a"), async: false)));
        app.AssertSaved(First, "a");
    }

    [Fact]
    public async Task A_login_that_may_not_ask_for_a_report_takes_three_round_trips_until_it_may()
    {
        await using App app = new(Store.Postgres) { Settings = proxy.Settings + Login };
        CreateLogin(app);
        app.Database.Query($"REVOKE {ReportRight} FROM {role}");
        var (db, _) = await SaveFirstAsync(app);
        Assert.Equal(3, await proxy.CountAsync(() => db.Save(Order.Approved("a"))));
        Assert.False(app.Logged("outbox_report_transaction"));
        app.Database.Query($"GRANT {ReportRight} TO {role}");
        await db.Save(Order.Approved("b"));
        Assert.Equal(2, await proxy.CountAsync(() => db.Save(Order.Approved("c"))));
        app.AssertSaved(First, "a", "b", "c");
    }

    [Theory, EveryCase]
    public async Task A_login_that_loses_the_right_to_a_report_fails_no_save(bool async)
    {
        await using App app = new(Store.Postgres) { Settings = Login };
        CreateLogin(app);
        app.Database.Query("ALTER TABLE orders ALTER \"Id\" SET GENERATED ALWAYS");
        var (db, first) = await SaveFirstAsync(app);
        app.Database.Query($"REVOKE {ReportRight} FROM {role}");
        first.Version++;
        var order = Order.Approved("a");
        order.Lines.Add(new());
        await db.Save(order, async);
        await db.Save(Order.Approved("b"), async);
        Assert.Equal([First, "a", "b"], app.Orders);
        Assert.Equal([First, "a", "b"], app.Events);
        Assert.Equal(["1", "3", "4"], app.Stored("aggregate_key"));
        Assert.Equal(3, app.Db().Set<Line>().Single().OrderId);
        Assert.Single(app.Log, line => line.Contains("the save is repeated"));
    }

    [Fact]
    public async Task A_dropped_outbox_is_reported_as_not_installed()
    {
        await using App app = new(Store.Postgres);
        var (db, _) = await SaveFirstAsync(app);
        app.Database.Query("DROP SCHEMA outbox_purchasing CASCADE");
        await db.Save(Order.Approved("a")).FailsWith("OUTBOX_NOT_INSTALLED");
        Assert.Equal([First], app.Orders);
    }

    private static async Task<(PurchasingDb Db, Order Order)> SaveFirstAsync(App app)
    {
        var (db, order) = (app.Db(), Order.Approved(First));
        await db.Save(order);
        return (db, order);
    }

    private static void Change(Order order)
    {
        order.Name = "changed";
        order.Raise(new Approved("changed"));
    }

    private static void AssertChangedOnce(App app)
    {
        Assert.Equal(["changed"], app.Orders);
        Assert.Equal([First, "changed"], app.Messages);
        Assert.Equal([First, "changed"], app.Events);
    }

    private static NpgsqlConnection LockAggregates(App app)
    {
        NpgsqlConnection holder = new(app.Database.ConnectionString + ";Pooling=false");
        holder.Open();
        holder.Execute("BEGIN; SELECT FROM outbox_purchasing.outbox_aggregate FOR UPDATE");
        return holder;
    }

    private static async Task CancelLockWaitAsync(App app, DbContext db)
    {
        using var holder = LockAggregates(app);
        using CancellationTokenSource request = new();
        var save = db.SaveChangesAsync(request.Token);
        await app.UntilAsync(() => app.Database.Query(LockWaiters) is [_]);
        await request.CancelAsync();
        Assert.Equal(
            request.Token,
            (await Assert.ThrowsAnyAsync<OperationCanceledException>(() => save)).CancellationToken
        );
        Assert.Empty(app.Database.Query(LockWaiters));
    }

    private static async Task CutLockWaitAsync(App app, PostgresProxy network, Func<Task> save)
    {
        using var holder = LockAggregates(app);
        var saving = Task.Run(save);
        await app.UntilAsync(() => app.Database.Query(LockWaiters) is [_]);
        network.CutAll();
        await saving.FailsTransiently();
        Assert.Empty(app.Database.Query(LockWaiters));
    }

    private string Login => $";Username={role};Password=app";

    private void CreateLogin(App app) =>
        app.Database.Query(
            $"""
            CREATE ROLE {role} LOGIN PASSWORD 'app';
            GRANT ALL ON ALL TABLES IN SCHEMA public TO {role};
            SELECT outbox_purchasing.outbox_grant('{role}', 'producer')::text
            """
        );

    private sealed class InsertsLinesByProcedure(ModelCustomizerDependencies dependencies)
        : RelationalModelCustomizer(dependencies)
    {
        public override void Customize(ModelBuilder modelBuilder, DbContext context)
        {
            base.Customize(modelBuilder, context);
            modelBuilder
                .Entity<Line>()
                .ToTable("Line")
                .InsertUsingStoredProcedure("add_line", procedure =>
                    procedure.HasParameter(line => line.OrderId).HasParameter(line => line.Id, id => id.IsOutput())
                );
        }
    }

    private sealed class Commits : DbTransactionInterceptor
    {
        public override InterceptionResult TransactionCommitting(
            DbTransaction transaction,
            TransactionEventData eventData,
            InterceptionResult result
        )
        {
            transaction.Commit();
            return InterceptionResult.Suppress();
        }
    }

    private sealed class Rewrites(string pattern, string replacement) : DbCommandInterceptor
    {
        public override InterceptionResult<DbDataReader> ReaderExecuting(
            DbCommand command,
            CommandEventData eventData,
            InterceptionResult<DbDataReader> result
        )
        {
            command.CommandText = System.Text.RegularExpressions.Regex.Replace(
                command.CommandText,
                pattern,
                replacement
            );
            return result;
        }
    }
}
