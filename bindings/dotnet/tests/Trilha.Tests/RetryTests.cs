using Npgsql;

namespace Trilha.Tests;

public class RetryTests
{
    private int tries;

    [Theory, EveryCase]
    public async Task A_save_is_retried_after_a_serialization_failure(bool async, bool inEnqueue)
    {
        await using App app = new(Store.Postgres) { Retries = true };
        app.Database.FailOnce(inEnqueue ? "outbox_purchasing.outbox_message" : "orders");
        var order = Order.Approved("a");
        await app.Db().Save(order, async);
        app.AssertSaved("a");
        Assert.Equal(2, order.Id);
        Assert.Equal(["2"], app.Stored("aggregate_key"));
    }

    [Theory, EveryCase]
    public async Task A_retried_transaction_does_not_take_its_first_save_for_stored(bool async, bool loadedBefore)
    {
        await using App app = new(Store.Postgres) { Retries = true };
        await app.Db().Save(new Order());
        var db = app.Db();
        var earlier = loadedBefore ? db.Orders.Single() : null;
        await db.ExecuteInTransactionAsync(async _ =>
        {
            var order = earlier ?? db.Orders.Single();
            order.Name += "a";
            order.Raise(new Approved("a"));
            await db.Save(async);
            db.Add(Order.Approved("b")).Entity.Lines.Add(new());
            FailFirstTry(db);
        });
        Assert.Equal(2, tries);
        app.AssertSaved("a", "b");
    }

    [Theory]
    [InlineData("added before")]
    [InlineData("created before")]
    [InlineData("related to an earlier entity")]
    public async Task A_retry_that_would_lose_work_is_refused(string how)
    {
        await using App app = new(Store.Postgres) { Retries = true };
        var (db, order, earlier) = (app.Db(), Order.Approved("a"), new Order());
        await db.Save(earlier);
        if (how == "added before")
            db.Add(order);
        await db.ExecuteInTransactionAsync(async token =>
            {
                if (how == "created before")
                    db.Add(order);
                if (how == "related to an earlier entity")
                    earlier.Lines.Add(new());
                await db.SaveChangesAsync(token);
                FailFirstTry(db);
            })
            .FailsWith("TRANSACTION_NOT_REPEATABLE");
        Assert.Single(app.Orders);
        Assert.Empty(app.Messages);
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_connection_that_breaks_at_the_commit_gives_one_row_and_one_message(
        bool async,
        Cut cut,
        bool inTransaction
    )
    {
        using PostgresProxy proxy = new(TestDatabase.Server);
        await using App app = new(Store.Postgres)
        {
            Retries = true,
            Settings = proxy.Settings + ";Maximum Pool Size=1",
        };
        var db = app.Db();
        proxy.CutNext(cut);
        await (
            inTransaction
                ? db.ExecuteInTransactionAsync(_ => db.Save(Order.Approved("a"), async))
                : db.Save(Order.Approved("a"), async)
        );
        Assert.True(proxy.HasCut);
        Assert.Equal(cut == Cut.BeforeCommit ? 2 : 1, db.Orders.Local.Single().Id);
        await db.Save(Order.Approved("b"), async);
        app.AssertSaved("a", "b");
    }

    [Theory, EveryCase]
    public async Task An_outcome_that_cannot_be_learned_is_not_retried(bool async)
    {
        using PostgresProxy proxy = new(TestDatabase.Server);
        await using App app = new(Store.Postgres) { Retries = true, Settings = proxy.Settings };
        proxy.CutNext(Cut.AfterCommit, () => app.Database.Query("ALTER FUNCTION pg_xact_status RENAME TO hidden"));
        await app.Db().Save(Order.Approved("a"), async).FailsWith("COMMIT_UNKNOWN");
        Assert.Equal(["a"], app.Orders);
        Assert.Equal(["a"], app.Messages);
        Assert.Empty(app.Events);
    }

    [Theory, EveryCase]
    public async Task A_deferred_constraint_fails_the_save(bool async)
    {
        await using App app = new(Store.Postgres);
        app.Database.Query("ALTER TABLE orders ADD UNIQUE (name) DEFERRABLE INITIALLY DEFERRED");
        await app.Db().Save(Order.Approved("a"), async);
        Assert.Equal(
            "23505",
            (await Assert.ThrowsAsync<PostgresException>(() => app.Db().Save(Order.Approved("a"), async))).SqlState
        );
        app.AssertSaved("a");
    }

    private void FailFirstTry(DbContext db)
    {
        if (++tries == 1)
            db.Database.ExecuteSqlRaw("DO $$ BEGIN RAISE serialization_failure; END $$");
    }
}
