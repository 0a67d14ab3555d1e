using Microsoft.EntityFrameworkCore.Diagnostics;
using static Trilha.Tests.EventStateTests;

namespace Trilha.Tests;

/// <summary>Programs that go on after a failure or a reset, and would store a false message or drop a true one.</summary>
public class CarelessSaveTests
{
    public enum Channel
    {
        Event,
        Enqueue,
        KeyOfRow,
        OtherKey,
    }

    [Theory, EveryCase]
    public async Task A_failed_delete_that_is_archived_is_refused(Store store, Channel channel)
    {
        await using App app = new(store);
        var (db, order) = await StoredOrder(app);
        Send(db, db.Remove(order).Entity, channel, "deleted");
        await Conflict(app, db);
        db.Entry(order).State = EntityState.Unchanged;
        db.Entry(order).OriginalValues.SetValues(db.Entry(order).GetDatabaseValues()!);
        order.Name = "archived";
        await AssertRefused(app, db);
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_catch_block_that_stores_failed_is_refused_until_it_clears(Store store, Channel channel)
    {
        await using App app = new(store);
        var (db, order) = await StoredOrder(app);
        RejectName(app, "approved");
        Send(db, order, channel, order.Name = "approved");
        await Assert.ThrowsAsync<DbUpdateException>(() => db.SaveChangesAsync());
        order.Name = "failed";
        await AssertRefused(app, db);

        db.ChangeTracker.Clear();
        db.Orders.Single().Name = "failed";
        await db.SaveChangesAsync();
        Assert.Equal(["failed"], app.Orders);
        Assert.Empty(app.Messages);
    }

    [Theory, EveryCase]
    public async Task A_change_that_is_set_to_Unchanged_takes_its_message_along(Store store, Channel channel)
    {
        await using App app = new(store);
        var (db, order) = await StoredOrder(app);
        Send(db, order, channel, order.Name = "approved");
        db.Entry(order).State = EntityState.Unchanged;
        db.Add(new Order { Name = "other" });
        // Nothing says whether a message with another key belongs to that change.
        await SaveOrRefuse(db, isRefused: channel == Channel.OtherKey);
        Assert.DoesNotContain("approved", app.Orders);
        Assert.Empty(app.Messages);
    }

    [Theory, EveryCase]
    public async Task An_Update_that_is_taken_back_sends_nothing(Channel channel, bool detaches)
    {
        await using App app = new(Store.Sqlite);
        var (first, order) = await StoredOrder(app);
        first.Dispose();
        order.Name = "approved";
        var db = app.Db().Update(order).Context;
        Send(db, order, channel, "approved");
        db.Entry(order).State = detaches ? EntityState.Detached : EntityState.Unchanged;
        db.Add(new Order { Name = "other" });
        // The old values are unknown, so the row cannot show whether the application's own SQL has stored the change.
        await SaveOrRefuse(db, isRefused: !detaches || channel == Channel.OtherKey);
        Assert.DoesNotContain("approved", app.Orders);
        Assert.Empty(app.Messages);
    }

    [Theory, EveryCase]
    public async Task A_change_whose_values_are_put_back_before_its_reset_sends_nothing(Channel channel)
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        Send(db, order, channel, order.Name = "approved");
        var entry = db.Entry(order);
        entry.CurrentValues.SetValues(entry.OriginalValues);
        entry.State = EntityState.Unchanged;
        await SaveOrRefuse(db, isRefused: channel == Channel.OtherKey);
        Assert.Equal([""], app.Orders);
        Assert.Empty(app.Messages);
    }

    [Theory, EveryCase]
    public async Task A_change_that_Attach_has_hidden_is_not_saved_later_without_its_event(Store store)
    {
        await using App app = new(store);
        var (db, order) = await StoredOrder(app);
        Approve(order);
        db.ChangeTracker.DetectChanges();
        await db.Attach(order).Context.SaveChangesAsync();
        db.Update(order);
        await AssertRefused(app, db);
    }

    [Theory, EveryCase]
    public async Task An_event_that_an_interceptor_raises_in_each_save_is_stored_once(Store store, bool isEqual)
    {
        await using App app = new(store) { Options = options => options.AddInterceptors(new RaisesOnInsert(isEqual)) };
        RejectName(app, "taken");
        var (db, order) = (app.Db(), new Order { Name = "taken" });
        await Assert.ThrowsAsync<DbUpdateException>(() => db.Save(order));
        order.Name = "free";
        await db.SaveChangesAsync();
        Assert.Equal(["free"], app.Orders);
        Assert.Equal([isEqual ? "created" : "free"], app.Messages);
    }

    [Theory]
    [InlineData(Store.Sqlite, Channel.Enqueue, false)]
    [InlineData(Store.Sqlite, Channel.OtherKey, true)]
    [InlineData(Store.Postgres, Channel.Enqueue, true)]
    [InlineData(Store.Postgres, Channel.KeyOfRow, false)]
    [InlineData(Store.Postgres, Channel.OtherKey, false)]
    public async Task An_Enqueue_before_a_retry_loop_that_clears_is_refused(
        Store store,
        Channel channel,
        bool sameObject
    )
    {
        await using App app = new(store);
        var (db, order) = await StoredOrder(app);
        Send(db, order, channel, "approved");
        order.Name = "approved";
        await Conflict(app, db);
        for (var attempt = 0; attempt < 2; attempt++)
        {
            db.ChangeTracker.Clear();
            order.Version = 5;
            (sameObject ? db.Update(order).Entity : db.Orders.Single()).Name = "approved";
            var error = await Assert.ThrowsAsync<TrilhaException>(() => db.SaveChangesAsync());
            Assert.Contains("Call Enqueue inside the retry loop", error.Message);
        }
        Assert.Equal([""], app.Orders);
    }

    [Theory, EveryCase]
    public async Task Update_after_a_rollback_to_a_savepoint_is_refused(Store store, Channel channel)
    {
        await using App app = new(store);
        var (db, order) = await StoredOrder(app);
        await using var transaction = await db.Database.BeginTransactionAsync();
        await transaction.CreateSavepointAsync("a");
        Send(db, order, channel, order.Name = "approved");
        await db.SaveChangesAsync();
        await transaction.RollbackToSavepointAsync("a");
        await db.Update(order).Context.SaveChangesAsync().FailsWith(NotRepeatable);
        await transaction.RollbackAsync();
    }

    [Theory, EveryCase]
    public async Task A_property_that_is_marked_again_after_a_rollback_needs_its_message(Store store, Channel channel)
    {
        await using App app = new(store);
        var (db, order) = await StoredOrder(app);
        await using (await db.Database.BeginTransactionAsync())
        {
            Send(db, order, channel, order.Name = "approved");
            await db.SaveChangesAsync();
        }
        db.Entry(order).Reload();
        await using (await db.Database.BeginTransactionAsync())
        {
            Send(db, order, channel, order.Name = "approved");
            await db.SaveChangesAsync();
        }
        db.Entry(order).Property(each => each.Name).IsModified = true;
        await AssertRefused(app, db);
    }

    [Theory, EveryCase]
    public async Task A_retry_that_finds_nothing_to_write_after_a_rollback_is_refused(Store store, Channel channel)
    {
        await using App app = new(store);
        var (db, order) = await StoredOrder(app);
        await using (await db.Database.BeginTransactionAsync())
        {
            Send(db, order, channel, order.Name = "approved");
            await db.SaveChangesAsync();
        }
        Send(db, order, channel, order.Name = "approved");
        await AssertRefused(app, db);
    }

    [Theory, EveryCase]
    public async Task An_override_that_clears_the_events_of_its_entries_is_refused(Store store, bool byState)
    {
        await using App app = new(store);
        var (db, order) = await StoredOrder(app);
        db.BeforeSave = self =>
            (
                byState
                    ? self.ChangeTracker.GetEntriesForState<Order>(modified: true, unchanged: true)
                    : self.ChangeTracker.Entries<Order>()
            )
                .ToList()
                .ForEach(each => each.Entity.Events!.Clear());
        Approve(order);
        await db.SaveChangesAsync().IsRefused("Replace that dispatcher with AfterCommit");
        Assert.Equal([""], app.Orders);
    }

    [Fact]
    public async Task A_second_event_that_differs_is_neither_stored_twice_nor_lost()
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        RejectName(app, "approved");
        Approve(order);
        await Assert.ThrowsAsync<DbUpdateException>(() => db.SaveChangesAsync());
        order.Raise(new Approved("again"));
        await AssertRefused(app, db);
    }

    [Theory, EveryCase]
    public async Task A_save_that_an_interceptor_rejects_has_failed_too(Channel channel, bool async, bool overwrites)
    {
        RejectsOnce validation = new();
        await using App app = new(Store.Sqlite) { Options = options => options.AddInterceptors(validation) };
        var (db, order) = await StoredOrder(app);
        Send(db, order, channel, "approved");
        order.Name = "approved";
        validation.IsArmed = true;
        await Assert.ThrowsAsync<FormatException>(() => db.Save(async));
        if (overwrites)
            order.Name = "failed";
        await SaveOrRefuse(db, isRefused: overwrites);
        Assert.Equal(overwrites ? [] : ["approved"], app.Messages);
    }

    [Theory, EveryCase]
    public async Task A_save_that_is_cancelled_at_its_start_has_failed_too(bool retries, Channel channel)
    {
        await using App app = new(Store.Postgres) { Retries = retries };
        var (db, order) = await StoredOrder(app);
        Send(db, order, channel, order.Name = "approved");
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => db.SaveChangesAsync(new CancellationToken(true)));
        order.Name = "failed";
        await AssertRefused(app, db);
    }

    [Theory, EveryCase]
    public async Task A_commit_is_refused_until_the_message_after_its_last_save_is_saved(Store store, Channel channel)
    {
        await using App app = new(store);
        var (db, order) = await StoredOrder(app);
        await using var transaction = await db.Database.BeginTransactionAsync();
        order.Name = "approved";
        await db.SaveChangesAsync();
        Send(db, order, channel, "approved");
        await transaction.CommitAsync().IsRefused("Call SaveChanges again before Commit");
        await db.SaveChangesAsync();
        await transaction.CommitAsync();
        Assert.Equal(["approved"], app.Messages);
    }

    internal static void Send(DbContext db, Order order, Channel channel, string note)
    {
        if (channel == Channel.Event)
            order.Raise(new Approved(note));
        else if (channel == Channel.Enqueue)
            db.Enqueue(new Approved(note), order);
        else
            db.Enqueue(new Approved(note), new AggregateKey(channel == Channel.KeyOfRow ? "orders" : "case", "1"));
    }

    internal static Task Conflict(App app, DbContext db, string change = "version = 5")
    {
        app.Database.Query($"UPDATE orders SET {change}");
        return Assert.ThrowsAsync<DbUpdateConcurrencyException>(() => db.SaveChangesAsync());
    }

    private static void RejectName(App app, string name) =>
        app.Database.Query(
            app.Database.Store == Store.Postgres
                ? $"ALTER TABLE orders ADD CHECK (name <> '{name}')"
                : $"ALTER TABLE orders ADD COLUMN guard CHECK (name <> '{name}')"
        );

    // Twice, because an application may catch the refusal too.
    private static async Task AssertRefused(App app, DbContext db)
    {
        for (var save = 0; save < 2; save++)
        {
            var error = await Assert.ThrowsAsync<TrilhaException>(() => db.SaveChangesAsync());
            Assert.Equal(NotRepeatable, error.Code);
            Assert.Contains("ChangeTracker.Clear()", error.Message);
        }
        Assert.Equal([""], app.Orders);
        Assert.Empty(app.Messages);
    }

    private sealed class RejectsOnce : SaveChangesInterceptor
    {
        public bool IsArmed { get; set; }

        public override InterceptionResult<int> SavingChanges(
            DbContextEventData eventData,
            InterceptionResult<int> result
        )
        {
            if (!IsArmed)
                return result;
            IsArmed = false;
            throw new FormatException();
        }

        public override ValueTask<InterceptionResult<int>> SavingChangesAsync(
            DbContextEventData eventData,
            InterceptionResult<int> result,
            CancellationToken cancellationToken = default
        ) => new(SavingChanges(eventData, result));
    }

    private sealed class RaisesOnInsert(bool isEqual) : SaveChangesInterceptor
    {
        public override ValueTask<InterceptionResult<int>> SavingChangesAsync(
            DbContextEventData eventData,
            InterceptionResult<int> result,
            CancellationToken cancellationToken = default
        )
        {
            foreach (
                var entry in eventData
                    .Context!.ChangeTracker.Entries<Order>()
                    .Where(each => each.State == EntityState.Added)
            )
                entry.Entity.Raise(new Approved(isEqual ? "created" : entry.Entity.Name));
            return new(result);
        }
    }
}
