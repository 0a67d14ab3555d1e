using System.Transactions;

namespace Trilha.Tests;

public class UndoneWorkTests
{
    [Theory, Trait("Tier", "core")]
    [InlineData(Store.Sqlite, false, false)]
    [InlineData(Store.Sqlite, true, false)]
    [InlineData(Store.Postgres, false, false)]
    [InlineData(Store.Postgres, true, true)]
    public async Task An_entity_is_not_saved_again_without_the_message_that_rolled_back(
        Store store,
        bool updated,
        bool inScope
    )
    {
        await using App app = new(store) { Listens = !inScope };
        var (db, order) = (app.Db(), new Order { Name = "a" });
        if (updated)
            await db.Save(order);
        else
            db.Add(order);
        order.Raise(new Approved("a"));
        using (
            inScope
                ? new TransactionScope(TransactionScopeAsyncFlowOption.Enabled)
                : (IDisposable)db.Database.BeginTransaction()
        )
            await db.SaveChangesAsync();

        var retry = app.Db();
        _ = updated ? retry.Update(order) : retry.Add(order);
        await retry.SaveChangesAsync().FailsWith("TRANSACTION_NOT_REPEATABLE");
        order.Raise(new Approved("a"));
        await retry.SaveChangesAsync();
        retry.Update(order);
        await retry.SaveChangesAsync();
        app.AssertSaved("a");
    }

    [Theory, EveryCase]
    public async Task An_enqueue_does_not_outlive_its_transaction(Store store)
    {
        await using App app = new(store);
        var db = app.Db();
        using (db.Database.BeginTransaction())
            db.Enqueue(new Approved("undone"), new AggregateKey("order", "1"));
        await db.Save(new Order()).FailsWith("TRANSACTION_NOT_REPEATABLE");
        db.Enqueue(new Approved("again"), new AggregateKey("order", "1"));
        await db.SaveChangesAsync();
        Assert.Equal(["again"], app.Messages);
    }

    [Theory, EveryCase]
    public async Task The_message_of_a_row_that_was_given_up_is_dropped(Store store)
    {
        await using App app = new(store);
        app.Database.Query("CREATE UNIQUE INDEX names ON orders (name)");
        var db = app.Db();
        foreach (var name in new[] { "a", "a", "b" })
        {
            var entry = db.Add(new Order { Name = name });
            db.Enqueue(new Approved(name), entry.Entity);
            if (await Record.ExceptionAsync(() => db.SaveChangesAsync()) is DbUpdateException)
                entry.State = EntityState.Detached;
        }
        Assert.Equal(["a", "b"], app.Messages);
    }

    [Theory, EveryCase]
    public async Task A_change_that_is_reloaded_after_a_conflict_loses_its_event(Store store, bool redone)
    {
        await using App app = new(store);
        var (db, order) = (app.Db(), new Order());
        await db.Save(order);
        app.Database.Query("UPDATE orders SET version = 5");
        order.Raise(new Approved($"{++order.Version}"));
        await Assert.ThrowsAsync<DbUpdateConcurrencyException>(() => db.SaveChangesAsync());
        db.Entry(order).Reload();
        if (redone)
            order.Raise(new Approved($"{++order.Version}"));
        await db.SaveChangesAsync();
        Assert.Equal(redone ? ["6"] : [], app.Messages);
        Assert.Equal(app.Messages, app.Events);
    }

    [Fact]
    public async Task A_reload_that_leaves_a_child_to_be_saved_is_refused()
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = (app.Db(), new Order());
        await db.Save(order);
        app.Database.Query("UPDATE orders SET version = 5");
        order.Lines.Add(new());
        order.Raise(new Approved($"{++order.Version}"));
        await Assert.ThrowsAsync<DbUpdateConcurrencyException>(() => db.SaveChangesAsync());
        db.Entry(order).Reload();
        await db.SaveChangesAsync().FailsWith("TRANSACTION_NOT_REPEATABLE");
    }
}
