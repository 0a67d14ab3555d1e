using System.Data;
using Microsoft.Data.Sqlite;

namespace Trilha.Tests;

public class LockTests
{
    private const string Waiting =
        "SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'";

    [Theory, EveryCase]
    public async Task A_transaction_that_updates_the_root_after_its_message_does_not_deadlock(bool atOnce)
    {
        await using App app = new(Store.Postgres);
        var (first, second, order) = (app.Db(), app.Db(), new Order());
        await first.Save(order);
        using var transaction = first.Database.BeginTransaction();
        order.Lines.Add(new());
        if (atOnce)
            await first.EnqueueNowAsync(new Approved("first"), order);
        else
            order.Raise(new Approved("first"));
        await first.SaveChangesAsync();

        var rival = second.ExecuteInTransactionAsync(async token =>
        {
            await second.Orders.ExecuteUpdateAsync(set => set.SetProperty(each => each.Name, "second"), token);
            second.Orders.Single().Raise(new Approved("second"));
        });
        await app.UntilAsync(() => app.Database.Query(Waiting).Count > 0);
        order.Name = "first";
        await first.SaveChangesAsync();
        transaction.Commit();
        await rival;
        Assert.Equal(["first", "second"], app.Messages);
    }

    [Theory, EveryCase]
    public async Task A_handler_locks_the_root_and_is_repeated_only_if_that_has_changed(bool hasChanged)
    {
        await using App app = new(Store.Postgres) { Register = services => services.AddTrilhaTesting() };
        await app.Db().Save(new Order { Name = "" });
        app.Handle = async call =>
        {
            if (call.Context.Destination != "purchasing")
                return;
            var db = call.Context.Services.GetRequiredService<PurchasingDb>();
            var order = await db.Orders.SingleAsync();
            if (hasChanged && app.Calls.Count == 1)
                app.Database.Query("UPDATE orders SET name = 'request, '");
            db.Enqueue(new Exported("a"), order);
            await db.SaveChangesAsync();
            // A request would now wait for the row, before it could take the aggregate's lock.
            Assert.Empty(app.Database.Query("SELECT 1 FROM orders FOR NO KEY UPDATE SKIP LOCKED"));
            order.Name += "handler";
        };
        var sender = app.Get<BudgetDb>();
        sender.Enqueue(new Reserved("a"), new AggregateKey("reservation", "1"));
        await sender.SaveChangesAsync();
        await app.Tester.DeliverAsync();
        Assert.Equal([hasChanged ? "request, handler" : "handler"], app.Orders);
        Assert.Equal(hasChanged ? 2 : 1, app.Calls.Count(call => call.Context.Destination == "purchasing"));
    }

    [Fact]
    public async Task A_transaction_that_holds_a_child_does_not_deadlock_on_the_root()
    {
        // A loaded machine may take longer than the default to reach the save.
        await using App app = new(Store.Postgres) { Settings = ";Options=-c deadlock_timeout=4s" };
        var (first, second, order) = (app.Db(), app.Db(), new Order { Lines = { new() } });
        await first.Save(order);
        using var transaction = first.Database.BeginTransaction();
        await first.Set<Line>().ExecuteDeleteAsync();
        var rival = second.ExecuteInTransactionAsync(async token =>
        {
            await second.Orders.ExecuteUpdateAsync(set => set.SetProperty(each => each.Name, "second"), token);
            await second.Set<Line>().ExecuteDeleteAsync(token);
            second.Orders.Single().Raise(new Approved("second"));
        });
        await app.UntilAsync(() => app.Database.Query(Waiting).Count > 0);
        order.Raise(new Approved("first"));
        await first.SaveChangesAsync();
        transaction.Commit();
        await rival;
        Assert.Equal(["first", "second"], app.Messages);
    }

    [Theory, EveryCase]
    public async Task Locking_the_root_keeps_the_lock_timeout_and_survives_row_security(bool policyFails)
    {
        await using App app = new(Store.Postgres);
        var (db, order, role) = (app.Db(), new Order(), $"editor_{Guid.NewGuid():N}");
        await db.Save(order);
        using var transaction = db.Database.BeginTransaction();
        var becomeEditor = $"""
            CREATE ROLE {role} IN ROLE pg_read_all_data, pg_write_all_data;
            GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA outbox_purchasing TO {role};
            ALTER TABLE orders ENABLE ROW LEVEL SECURITY;
            CREATE POLICY reads ON orders FOR SELECT USING (true);
            CREATE POLICY edits ON orders FOR UPDATE USING (current_setting('app.editor', {!policyFails}) = name);
            SET LOCAL lock_timeout = '7s';
            SET LOCAL ROLE {role}
            """;
        db.Database.ExecuteSqlRaw(becomeEditor);
        order.Raise(new Approved("a"));
        await db.SaveChangesAsync();
        Assert.Single(db.Database.SqlQueryRaw<int>("SELECT 1 FROM outbox_purchasing.outbox_message").ToList());
        Assert.Equal(["7s"], db.Database.SqlQueryRaw<string>("SHOW lock_timeout").ToList());
    }

    [Fact]
    public async Task Locking_the_root_takes_no_round_trip()
    {
        using PostgresProxy proxy = new(TestDatabase.Server);
        await using App app = new(Store.Postgres) { Settings = proxy.Settings };
        var (db, order) = (app.Db(), Order.Approved("a"));
        await db.Save(order);
        using var transaction = db.Database.BeginTransaction();
        order.Raise(new Approved("b"));
        // The savepoint, and the enqueue.
        Assert.Equal(2, await proxy.CountAsync(() => db.SaveChangesAsync()));
    }

    [Fact]
    public async Task A_root_that_changed_since_the_snapshot_fails_no_save()
    {
        await using App app = new(Store.Postgres);
        var db = app.Db();
        await db.Save(new Order());
        using var transaction = db.Database.BeginTransaction(IsolationLevel.RepeatableRead);
        db.Orders.Single().Raise(new Approved("a"));
        app.Database.Query("UPDATE orders SET name = 'a'");
        await db.SaveChangesAsync();
        transaction.Commit();
        app.AssertSaved("a");
    }

    [Fact]
    public async Task A_login_that_may_not_update_the_root_still_enqueues()
    {
        await using App app = new(Store.Postgres);
        var (db, order, role) = (app.Db(), new Order(), $"reader_{Guid.NewGuid():N}");
        await db.Save(order);
        // The rollback removes the role.
        using var transaction = db.Database.BeginTransaction();
        var becomeReader = $"""
            CREATE ROLE {role} IN ROLE pg_read_all_data;
            GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA outbox_purchasing TO {role};
            SET LOCAL ROLE {role}
            """;
        db.Database.ExecuteSqlRaw(becomeReader);
        order.Raise(new Approved("a"));
        await db.SaveChangesAsync();
        Assert.Single(db.Database.SqlQueryRaw<int>("SELECT 1 FROM outbox_purchasing.outbox_message").ToList());
    }

    [Theory, EveryCase]
    public async Task A_save_inside_a_query_that_SQLite_refuses_advises_ToList(bool withEvent)
    {
        await using App app = new(Store.Sqlite) { Settings = ";Default Timeout=1" };
        var db = app.Db();
        await db.Save(new Order());
        using var orders = db.Orders.AsEnumerable().GetEnumerator();
        orders.MoveNext();
        await app.SendAsync(new Approved("from another connection"));
        orders.Current.Name = "a";
        if (withEvent)
            orders.Current.Raise(new Approved("a"));
        var error = Assert.ThrowsAny<Exception>(() => db.SaveChanges());
        Assert.Contains("ToList()", error.Message);
        Assert.Equal(5, Assert.IsType<SqliteException>(error.GetBaseException()).SqliteErrorCode);
    }
}
