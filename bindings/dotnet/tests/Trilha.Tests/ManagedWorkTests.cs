using Dapper;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Trilha.Tests;

/// <summary>What may be left over when Trilha itself saves and commits.</summary>
public class ManagedWorkTests
{
    public enum Write
    {
        Saved,
        Unsaved,
        Enqueued,
        RawSql,
    }

    [Theory, EveryCase]
    public async Task An_inner_transaction_that_only_read_may_be_disposed(Store store, bool async)
    {
        await using App app = new(store)
        {
            Level = System.Data.IsolationLevel.ReadCommitted,
            Register = services => services.AddTrilhaTesting(),
        };
        app.Handle = async call =>
        {
            await call.Db.Save(call.Reserve());
            call.Reserve();
            var inner = async ? await call.Db.Database.BeginTransactionAsync() : call.Db.Database.BeginTransaction();
            await call.Db.Reservations.ToListAsync();
            if (store == Store.Postgres)
                call.Db.Database.ExecuteSqlRaw("SELECT FROM reservations FOR UPDATE");
            if (async)
                await inner.DisposeAsync();
            else
                inner.Dispose();
        };
        await app.SendAsync(new Approved("a"));
        await app.Tester.DeliverAsync();
        Assert.Equal(["a", "a"], app.Reservations);
    }

    [Theory, EveryCase]
    public async Task An_inner_transaction_that_is_disposed_after_a_write_dooms_the_whole(Store store, Write write)
    {
        await using App app = new(store);
        var (db, order) = (app.Db(), new Order());
        await db.ExecuteInTransactionAsync(async token =>
            {
                await db.Save(order);
                using var inner = db.Database.BeginTransaction();
                if (write is Write.Saved or Write.Unsaved)
                    order.Name = "a";
                if (write == Write.Saved)
                    await db.SaveChangesAsync(token);
                if (write == Write.Enqueued)
                    db.Enqueue(new Approved("a"), order);
                if (write == Write.RawSql)
                    db.Database.GetDbConnection().Execute("UPDATE orders SET name = 'a'");
            })
            .FailsWith("TRANSACTION_DOOMED");
        app.AssertSaved();
    }

    [Fact]
    public async Task A_row_that_is_added_after_the_last_save_is_saved_too()
    {
        await using App app = new(Store.Sqlite);
        var db = app.Db();
        db.SavedChanges += (_, _) =>
        {
            if (db.Orders.Local.Count == 1)
                db.Add(new Order { Name = "b" });
        };
        await db.ExecuteInTransactionAsync(_ => Task.FromResult(db.Add(new Order { Name = "a" })));
        Assert.Equal(["a", "b"], app.Orders);
    }

    [Theory, EveryCase]
    public async Task A_change_after_the_last_save_is_saved_too(bool afterEverySave)
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = (app.Db(), new Order());
        db.SavedChanges += (_, _) => order.Name = afterEverySave ? order.Name + "b" : "b";
        await db.ExecuteInTransactionAsync(_ => Task.FromResult(db.Add(order)));
        Assert.Equal(["b"], app.Orders);
        Assert.Equal(afterEverySave, app.Logged("Warning: An entity of type Order changed again"));
    }

    [Fact]
    public async Task Nothing_commits_while_rows_remain_unsaved()
    {
        await using App app = new(Store.Sqlite) { Options = options => options.AddInterceptors(new SuppressSaves()) };
        var db = app.Db();
        await db.ExecuteInTransactionAsync(async token =>
            {
                db.Add(new Order());
                await db.EnqueueNowAsync(new Approved("a"), new AggregateKey("order", "1"), null, token);
            })
            .IsRefused("Order unsaved");
        app.AssertSaved();
    }

    [Fact]
    public async Task An_override_that_does_not_accept_its_changes_saves_once()
    {
        await using App app = new(Store.Sqlite);
        var db = app.Db();
        db.AcceptsChanges = false;
        await db.ExecuteInTransactionAsync(_ => Task.FromResult(db.Add(Order.Approved("a"))));
        app.AssertSaved("a");
    }

    private sealed class SuppressSaves : SaveChangesInterceptor
    {
        public override ValueTask<InterceptionResult<int>> SavingChangesAsync(
            DbContextEventData eventData,
            InterceptionResult<int> result,
            CancellationToken cancellationToken = default
        ) => new(InterceptionResult<int>.SuppressWithResult(0));
    }
}
