using System.Transactions;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Storage;
using Npgsql;

namespace Trilha.Tests;

public class TransactionTests
{
    public enum Statement
    {
        Query,
        Raw,
        Save,
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_commit_is_refused_until_what_was_enqueued_in_it_is_saved(Store store)
    {
        await using App app = new(store);
        var db = app.Db();
        await using var transaction = await db.Database.BeginTransactionAsync();
        db.Enqueue(new Approved("late"), new AggregateKey("order", "1"));
        Assert.Contains(
            "SaveChanges again",
            (await Assert.ThrowsAsync<InvalidOperationException>(() => transaction.CommitAsync())).Message
        );
        await db.SaveChangesAsync();
        await transaction.CommitAsync();
        Assert.Equal(["late"], app.Messages);
    }

    [Theory, EveryCase]
    public async Task A_commit_after_a_caught_error_fails(bool async, bool withEvent)
    {
        await using App app = new(Store.Postgres);
        var db = app.Db();
        using var transaction = db.Database.BeginTransaction();
        if (withEvent)
            await db.Save(Order.Approved("a"), async);
        else
            await db.EnqueueNowAsync(new Approved("a"), new AggregateKey("order", "1"));
        Assert.Throws<PostgresException>(() => db.Database.ExecuteSqlRaw("SELECT 1 / 0"));
        foreach (var name in new[] { "b", "c" })
            await db.Save(Order.Approved(name), async).FailsWith("TRANSACTION_ABORTED");
        await transaction.Commit(async).FailsWith("TRANSACTION_ABORTED");
        transaction.Rollback();
        app.AssertSaved();
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task Only_the_saves_that_survive_have_messages_and_events(Store store, bool async, bool savepoints)
    {
        await using App app = new(store);
        var (db, order) = (app.Db(), Order.Approved("1"));
        db.Database.AutoSavepointsEnabled = savepoints;
        using var transaction = db.Database.BeginTransaction();
        await db.Save(order, async);

        db.Database.ExecuteSqlRaw("UPDATE orders SET version = 5");
        order.Name = "2";
        order.Raise(new Approved("2"));
        await Assert.ThrowsAsync<DbUpdateConcurrencyException>(() => db.Save(async));
        db.Entry(order).OriginalValues.SetValues(db.Entry(order).GetDatabaseValues()!);
        await db.Save(async);

        db.Database.ExecuteSqlRaw("SAVEPOINT mine");
        await db.Save(Order.Approved("3"), async);
        db.Database.ExecuteSqlRaw("ROLLBACK TO mine");
        db.ChangeTracker.Clear();
        await db.Save(Order.Approved("4"), async);
        Assert.Empty(app.Events);
        await transaction.Commit(async);
        Assert.Equal(["2", "4"], app.Orders);
        Assert.Equal(["1", "2", "4"], app.Messages);
        Assert.Equal(["1", "2", "4"], app.Events);
    }

    [Theory, EveryCase]
    public async Task Contexts_that_share_a_transaction_share_its_commit(Store store, bool async)
    {
        await using App app = new(store);
        var (first, third) = (app.Db(), app.Db());
        // SQLite has one writer, so there the separate transaction cannot overlap.
        using var separate = third.Database.BeginTransaction();
        await third.Save(Order.Approved("separate"), async);
        if (store == Store.Sqlite)
            separate.Rollback();

        using var transaction = first.Database.BeginTransaction();
        using (var second = app.Get<BudgetDb>())
        {
            second.Database.SetDbConnection(first.Database.GetDbConnection());
            second.Database.UseTransaction(transaction.GetDbTransaction());
            second.Add(new Reservation { Note = "shared" }).Entity.Raise(new Reserved("shared"));
            await second.Save(async);
        }
        await first.ExecuteInTransactionAsync(_ => first.Save(Order.Approved("nested"), async));
        app.AssertSaved();
        await transaction.Commit(async);
        separate.Dispose();
        Assert.Equal(["shared", "nested"], app.Events);
        Assert.Equal(["nested"], app.Messages);
        Assert.Single(app.Database.Query("SELECT 1 FROM outbox_budget.outbox_message"));
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_failed_nested_call_dooms_the_transaction(Store store)
    {
        await using App app = new(store);
        var db = app.Db();
        await db.ExecuteInTransactionAsync(async token =>
            {
                await db.Save(Order.Approved("a"));
                await Assert.ThrowsAsync<TimeoutException>(() =>
                    db.ExecuteInTransactionAsync(_ => throw new TimeoutException(), token)
                );
            })
            .FailsWith("TRANSACTION_DOOMED");
        app.AssertSaved();
    }

    [Theory, EveryCase]
    public async Task A_failed_immediate_enqueue_dooms_the_transaction(Store store)
    {
        await using App app = new(store);
        var (db, order) = (app.Db(), new Order());
        using var transaction = db.Database.BeginTransaction();
        await db.Save(order);
        await db.EnqueueNowAsync(new Unrouted("a"), order).IsRefused("Message<Unrouted>");
        await transaction.CommitAsync().FailsWith("TRANSACTION_DOOMED");
        app.AssertSaved();
    }

    [Theory, EveryCase]
    public async Task A_cancelled_transaction_stores_nothing(Store store)
    {
        await using App app = new(store);
        using CancellationTokenSource source = new();
        var db = app.Db();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
            db.ExecuteInTransactionAsync(
                async _ =>
                {
                    await db.Save(Order.Approved("a"));
                    await source.CancelAsync();
                },
                source.Token
            )
        );
        app.AssertSaved();
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task In_a_TransactionScope_messages_share_the_fate_of_the_rows(bool async, bool completes)
    {
        await using App app = new(Store.Postgres) { Listens = false };
        using (TransactionScope scope = new(TransactionScopeAsyncFlowOption.Enabled))
        {
            await app.Db().Save(Order.Approved("a"), async);
            if (completes)
                scope.Complete();
        }
        app.AssertSaved(completes ? ["a"] : []);
        Assert.False(app.Logged("Warning"));
    }

    [Theory, EveryCase]
    public async Task Events_for_AfterCommit_are_refused_in_a_TransactionScope(bool async, bool changesRow)
    {
        await using App app = new(Store.Postgres);
        var (db, order) = (app.Db(), new Order { Name = "a" });
        if (changesRow)
            db.Add(order);
        else
            await db.Save(order);
        order.Raise(new Approved("a"));
        using (TransactionScope scope = new(TransactionScopeAsyncFlowOption.Enabled))
        {
            await db.Save(async).IsRefused("TransactionScope");
            await db.Save(async).IsRefused("BeginTransaction");
            scope.Complete();
        }
        Assert.Equal(changesRow ? [] : ["a"], app.Orders);
        Assert.Empty(app.Messages);
        using var transaction = db.Database.BeginTransaction();
        await db.Save(async);
        await transaction.Commit(async);
        app.AssertSaved("a");
    }

    [Theory, EveryCase]
    public async Task Events_for_AfterCommit_are_refused_in_a_transaction_that_other_code_began(
        Store store,
        bool listens
    )
    {
        await using App app = new(store) { Listens = listens };
        var db = app.Db();
        db.Database.OpenConnection();
        using var transaction = db.Database.GetDbConnection().BeginTransaction();
        db.Database.UseTransaction(transaction);
        var saving = db.Save(Order.Approved("a"));
        await (listens ? saving.IsRefused("BeginTransaction") : saving);
        transaction.Commit();
        app.AssertSaved(listens ? [] : ["a"]);
    }

    [Theory, EveryCase]
    public async Task A_TransactionScope_in_a_handler_is_refused_with_its_remedy(Store store, Statement first)
    {
        await using App app = new(store) { Register = services => services.AddTrilhaTesting() };
        app.Handle = async call =>
        {
            call.Reserve();
            using TransactionScope scope = new(TransactionScopeAsyncFlowOption.Enabled);
            // A pipeline may turn the error into a result.
            await Record.ExceptionAsync(() =>
                first switch
                {
                    Statement.Query => call.Db.Reservations.CountAsync(),
                    Statement.Raw => call.Db.Database.ExecuteSqlRawAsync("SELECT 1"),
                    _ => call.Db.SaveChangesAsync(),
                }
            );
        };
        await app.SendAsync(new Approved("a"));
        await app.Tester.DeliverAsync().IsRefused("A TransactionScope cannot join");
        Assert.Contains("BeginTransaction", Assert.Single(app.Failures).Message);
        Assert.Empty(app.Reservations);
    }

    [Theory, EveryCase(AllCombinations = true)]
    public async Task The_events_of_a_direct_commit_run_when_its_transaction_is_disposed(
        Store store,
        bool commits,
        bool disposesContext
    )
    {
        await using App app = new(store);
        var db = app.Db();
        var transaction = db.Database.BeginTransaction();
        await db.Save(Order.Approved("a"));
        transaction.CreateSavepoint("before");
        await db.Save(Order.Approved("undone"));
        transaction.RollbackToSavepoint("before");
        if (commits)
            transaction.GetDbTransaction().Commit();
        else
            transaction.GetDbTransaction().Rollback();
        if (disposesContext)
            db.Dispose();
        await transaction.DisposeAsync();
        app.AssertSaved(commits ? ["a"] : []);
        Assert.False(app.Logged("Warning") || app.Logged("Error"));
    }

    [Theory, EveryCase]
    public async Task An_event_without_a_row_follows_a_direct_commit_unless_that_was_aborted(Store store, bool fails)
    {
        await using App app = new(store);
        var (db, order) = (app.Db(), new Order());
        await db.Save(order);
        using (var transaction = db.Database.BeginTransaction())
        {
            order.Raise(new Unrouted("a"));
            await db.SaveChangesAsync();
            if (fails)
                Assert.NotNull(Record.Exception(() => db.Database.ExecuteSqlRaw("DELETE FROM missing")));
            transaction.GetDbTransaction().Commit();
        }
        Assert.Equal(fails && store == Store.Postgres ? [] : ["a"], app.Events);
    }

    [Theory, EveryCase(AllCombinations = true)]
    public async Task Events_follow_an_interceptor_that_ends_the_transaction_itself(Store store, bool commits)
    {
        await using App app = new(store) { Options = options => options.AddInterceptors(new Ends(commits)) };
        await app.Db().Save(Order.Approved("a"), async: false);
        app.AssertSaved(commits ? ["a"] : []);
    }

    [Theory, EveryCase]
    public async Task Messages_of_a_direct_rollback_do_not_follow_the_next_commit(Store store)
    {
        await using App app = new(store) { Listens = false };
        var db = app.Db();
        db.Database.OpenConnection();
        foreach (var name in new[] { "undone", "kept" })
        {
            using var transaction = db.Database.GetDbConnection().BeginTransaction();
            db.Database.UseTransaction(transaction);
            db.ChangeTracker.Clear();
            await db.Save(Order.Approved(name));
            if (name == "kept")
                db.Database.CommitTransaction();
        }
        app.AssertSaved("kept");
    }

    [Theory, EveryCase]
    public async Task A_save_that_was_not_accepted_is_repeated_with_its_messages(Store store)
    {
        await using App app = new(store);
        var db = app.Db();
        await db.Save(Order.Approved("a"));
        db.Orders.Local.Single().Raise(new Approved("b"));
        db.Add(new Order { Name = "b" });
        foreach (var commits in new[] { false, true })
        {
            using var transaction = db.Database.BeginTransaction();
            db.SaveChanges(acceptAllChangesOnSuccess: false);
            if (commits)
                transaction.Commit();
        }
        db.ChangeTracker.AcceptAllChanges();
        db.SaveChanges();
        app.AssertSaved("a", "b");
    }

    [Theory, EveryCase]
    public async Task An_immediate_enqueue_needs_a_transaction(Store store)
    {
        await using App app = new(store);
        var db = app.Db();
        await db.EnqueueNowAsync(new Approved("a"), new AggregateKey("order", "1"))
            .IsRefused("ExecuteInTransactionAsync");
        await db.ExecuteInTransactionAsync(token =>
                db.EnqueueNowAsync(new Approved("b"), db.Add(new Order()).Entity, cancellationToken: token)
            )
            .IsRefused("has no key yet");
        db.Enqueue(new Approved("first"), new AggregateKey("order", "1"));
        await db.ExecuteInTransactionAsync(_ =>
                db.EnqueueNowAsync(new Approved("second"), new AggregateKey("order", "1"))
            )
            .IsRefused("would overtake");
        app.AssertSaved();
    }

    private sealed class Ends(bool commits) : DbTransactionInterceptor
    {
        public override InterceptionResult TransactionCommitting(
            System.Data.Common.DbTransaction transaction,
            TransactionEventData eventData,
            InterceptionResult result
        )
        {
            if (commits)
                transaction.Commit();
            else
                transaction.Rollback();
            return InterceptionResult.Suppress();
        }
    }
}
