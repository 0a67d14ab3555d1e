namespace Trilha.Tests;

/// <summary>How an event ends when the application undoes, repeats or forgets its work.</summary>
public class EventStateTests
{
    internal const string Dropped = "Warning: Messages of type Approved are dropped";
    internal const string NotRepeatable = "TRANSACTION_NOT_REPEATABLE";
    private const string NotSaved = "Warning: Events of type Approved were raised but not saved";

    public enum Detour
    {
        FreshCopy,
        BulkUpdate,
        OtherRow,
    }

    public enum Unsaved
    {
        Property,
        NewChild,
        RemovedChild,
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_catch_block_does_not_send_the_event_of_the_failed_work(Store store, bool changesRow)
    {
        await using App app = new(store);
        var (db, order) = await StoredOrder(app);
        await Assert.ThrowsAsync<FormatException>(() =>
            db.ExecuteInTransactionAsync(_ =>
            {
                order.Raise(new Approved(changesRow ? order.Name = "approved" : ""));
                throw new FormatException();
            })
        );
        order.Name = "failed";
        await db.SaveChangesAsync();
        Assert.Equal(["failed"], app.Orders);
        Assert.Empty(app.Messages);
        Assert.Empty(app.Events);
        Assert.False(app.Logged("Warning"));
    }

    [Fact]
    public async Task A_failed_save_can_be_repeated_in_a_new_transaction()
    {
        await using App app = new(Store.Postgres);
        app.Database.FailOnce("orders");
        var db = app.Db();
        using (db.Database.BeginTransaction())
            await Assert.ThrowsAnyAsync<Exception>(() => db.Save(Order.Approved("a")));
        await db.ExecuteInTransactionAsync(_ => Task.CompletedTask);
        app.AssertSaved("a");
        Assert.False(app.Logged("Warning: Messages"));
    }

    [Theory, EveryCase]
    public async Task A_reload_drops_the_event_unless_the_change_is_stored(Store store, bool stored)
    {
        await using App app = new(store);
        var (db, order) = await StoredOrder(app);
        Approve(order);
        if (stored)
            db.Database.ExecuteSqlRaw("UPDATE orders SET name = 'approved'");
        db.Entry(order).Reload();
        await db.SaveChangesAsync();
        Assert.Equal(stored ? ["approved"] : [], app.Messages);
        Assert.False(app.Logged("Warning"));
    }

    [Theory, EveryCase]
    public async Task A_reload_keeps_the_message_of_a_bulk_update(Store store, bool byKey)
    {
        await using App app = new(store);
        var (db, order) = await StoredOrder(app);
        await db.Orders.ExecuteUpdateAsync(set => set.SetProperty(each => each.Name, "a"));
        db.Enqueue(new Approved("a"), byKey ? new AggregateKey("orders", "1") : order);
        await db.Entry(order).ReloadAsync();
        await db.SaveChangesAsync();
        Assert.Equal(["a"], app.Messages);
        Assert.False(app.Logged("Warning: Messages"));
    }

    [Theory, EveryCase]
    public async Task A_conflict_loop_that_enqueues_by_key_stores_one_message(bool namesRow)
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        AggregateKey key = new(namesRow ? "orders" : "case", "1");
        db.Enqueue(new Approved(order.Name = "a"), key);
        await LoseConflict(app, db, order);
        db.Enqueue(new Approved(order.Name = "b"), key);
        await db.SaveChangesAsync();
        Assert.Equal(["b"], app.Messages);
    }

    [Theory, EveryCase]
    public async Task A_soft_delete_after_a_failed_save_keeps_its_event_unless_its_removal_failed(bool removedBefore)
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        Order other = new();
        await db.Save(other);
        Approve(order);
        if (removedBefore)
            db.Remove(other).Entity.Raise(new Approved("removed"));
        await LoseConflict(app, db, order);
        if (!removedBefore)
            db.Remove(other).Entity.Raise(new Approved("removed"));
        db.Entry(other).State = EntityState.Unchanged;
        other.Name = "removed";
        // A removal that was part of the failed save may also have been given up.
        await SaveOrRefuse(db, isRefused: removedBefore);
        Assert.Equal(removedBefore ? [] : ["removed"], app.Messages);
    }

    [Theory, EveryCase]
    public async Task A_failed_removal_that_becomes_an_update_is_refused(bool byUpdate, bool ofChild)
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = (app.Db(), new Order { Lines = { new() } });
        await db.Save(order);
        app.Database.Query("CREATE TRIGGER kept BEFORE DELETE ON Line BEGIN SELECT RAISE(ABORT, 'in use'); END");
        order.Raise(new Approved("removed"));
        db.Remove(ofChild ? order.Lines[0] : (object)order);
        await Assert.ThrowsAsync<DbUpdateException>(() => db.SaveChangesAsync());
        foreach (var entry in db.ChangeTracker.Entries().Where(entry => entry.State == EntityState.Deleted).ToList())
            entry.State = byUpdate ? EntityState.Modified : EntityState.Unchanged;
        order.Name = "archived";
        // Nothing is left of a child's removal once that child is unchanged.
        var isDropped = ofChild && !byUpdate;
        await SaveOrRefuse(db, isRefused: !isDropped);
        Assert.Equal([isDropped ? "archived" : ""], app.Orders);
        Assert.Empty(app.Messages);
    }

    [Theory, EveryCase]
    public async Task A_conflict_that_is_resolved_with_SetValues_stores_the_event_only_with_its_own_change(
        bool isSame,
        bool storeWins
    )
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        Approve(order);
        app.Database.Query($"UPDATE orders SET version = 5, name = '{(isSame ? "approved" : "other")}'");
        await Assert.ThrowsAsync<DbUpdateConcurrencyException>(() => db.SaveChangesAsync());
        var stored = db.Entry(order).GetDatabaseValues()!;
        db.Entry(order).OriginalValues.SetValues(stored);
        if (storeWins)
            db.Entry(order).CurrentValues.SetValues(stored);
        await db.SaveChangesAsync();
        Assert.Equal(isSame || storeWins ? [] : ["approved"], app.Messages);
        Assert.False(app.Logged("Warning"));
    }

    [Theory, EveryCase(AllCombinations = true)]
    public async Task Requests_that_end_with_unsaved_rows_share_one_warning(Unsaved unsaved, bool enqueues, bool clears)
    {
        await using App app = new(Store.Sqlite);
        for (var request = 0; request < 3; request++)
        {
            using var db = app.Db();
            Order order = new() { Lines = { new() } };
            await db.Save(order);
            if (enqueues)
                db.Enqueue(new Approved("a"), new AggregateKey("order", "1"));
            else
                order.Raise(new Approved("a"));
            if (unsaved == Unsaved.Property)
                order.Name = "changed";
            else if (unsaved == Unsaved.NewChild)
                order.Lines.Add(new());
            else
                order.Lines.Clear();
            if (clears)
                db.ChangeTracker.Clear();
        }
        var isDiscarded = clears && !enqueues && unsaved == Unsaved.Property;
        Assert.Equal(isDiscarded ? 0 : 1, app.Log.Count(line => line.StartsWith("Warning")));
    }

    [Theory, EveryCase]
    public async Task Attach_and_Update_after_a_reload_are_not_refused(bool redone)
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        Approve(order);
        await LoseConflict(app, db, order);
        if (redone)
            Approve(order);
        db.ChangeTracker.DetectChanges();
        db.Attach(order).Entity.Version++;
        db.Update(order);
        await db.SaveChangesAsync();
        Assert.Equal(redone ? ["approved"] : [], app.Messages);
        Assert.False(app.Logged("Warning: Messages"));
    }

    [Theory, EveryCase]
    public async Task A_removal_that_is_taken_back_loses_its_event(bool byReload)
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        db.Remove(order).Entity.Raise(new Approved("removed"));
        if (byReload)
            db.Entry(order).Reload();
        else
            db.Entry(order).State = EntityState.Unchanged;
        await db.SaveChangesAsync();
        Assert.Empty(app.Messages);
        Assert.False(app.Logged("Warning"));
    }

    [Fact]
    public async Task An_undone_event_does_not_follow_its_entity_into_another_context()
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        Approve(order);
        db.Entry(order).Reload();
        db.Dispose();
        await app.Db().Update(order).Context.SaveChangesAsync();
        Assert.Empty(app.Messages);
    }

    [Theory, EveryCase]
    public async Task A_removal_precedes_the_row_that_takes_its_key(Store store)
    {
        await using App app = new(store);
        var (db, old) = await StoredOrder(app);
        old.Raise(new Approved("closed"));
        db.Remove(old).Entity.Raise(new Approved("removed"));
        var successor = db.Entry(Order.Approved("added"));
        successor.Property(order => order.Id).CurrentValue = old.Id;
        successor.State = EntityState.Added;
        await db.SaveChangesAsync();
        Assert.Equal(["closed", "removed", "added"], app.Messages);
        Assert.Equal(app.Messages, app.Events);
    }

    [Theory, EveryCase]
    public async Task An_event_after_the_last_save_is_reported(bool pooled, bool saves)
    {
        await using App app = new(Store.Sqlite) { Pooled = pooled };
        await StoredOrder(app);
        for (var lease = 0; lease < 2; lease++)
        {
            using var scope = app.Host.Services.CreateScope();
            var db = scope.ServiceProvider.GetRequiredService<PurchasingDb>();
            var order = db.Orders.Single();
            order.Version++;
            if (saves)
                db.SaveChanges();
            order.Raise(new Approved("late"));
        }
        Assert.Equal(saves ? 2 : 1, app.Log.Count(line => line.StartsWith(NotSaved)));
    }

    [Theory, EveryCase]
    public async Task An_override_that_clears_events_is_refused_unless_it_enqueues_them(bool changesRow, bool enqueues)
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        db.BeforeSave = self =>
        {
            var events = self.ChangeTracker.Entries<Order>().Single().Entity.Events!;
            if (enqueues)
                self.Enqueue(events[0], order);
            events.Clear();
        };
        order.Raise(new Approved(changesRow ? order.Name = "a" : "a"));
        for (var save = 0; save < (enqueues ? 1 : 2); save++)
            await (enqueues ? db.SaveChangesAsync() : db.SaveChangesAsync().IsRefused("Replace that dispatcher"));
        Assert.Equal(enqueues ? ["a"] : [], app.Messages);
        Assert.Equal([enqueues && changesRow ? "a" : ""], app.Orders);
    }

    [Fact]
    public async Task Events_that_are_new_objects_in_each_read_are_stored_once()
    {
        List<string> notes = ["a", "b"];
        await using App app = new(Store.Sqlite)
        {
            Purchasing = t => t.CollectFrom<Order>(_ => notes.Select(note => new Approved(note)), _ => notes.Clear()),
        };
        await StoredOrder(app);
        Assert.Equal(["a", "b"], app.Messages);
        Assert.False(app.Logged("Warning: Events"));
    }

    [Theory, EveryCase]
    public async Task A_mapper_cannot_replace_a_message(bool inList, bool isOfInterface)
    {
        await using App app = new(Store.Sqlite)
        {
            Purchasing = t => _ = isOfInterface ? t.Map<INote>(Mask) : t.Map<Approved>(Mask),
        };
        await app.Db().Save(Order.Approved("card")).IsRefused("Map cannot return Approved");
        app.AssertSaved();

        object Mask(INote raised) => inList ? new[] { new Approved("") } : new Approved("");
    }

    [Fact]
    public async Task A_mapper_of_an_interface_may_pass_a_message_on()
    {
        await using App app = new(Store.Sqlite) { Purchasing = t => t.Map<INote>(e => e) };
        await app.Db().Save(Order.Approved("a"));
        app.AssertSaved("a");
    }

    [Fact]
    public async Task A_mapper_may_add_to_a_message()
    {
        await using App app = new(Store.Sqlite) { Purchasing = t => t.Map<Approved>(_ => new Exported("b")) };
        await app.Host.StartAsync();
        await app.Db().Save(Order.Approved("a"));
        Assert.Equal(["a", "b"], app.Messages);
        Assert.False(app.Logged("Warning: Module"));
    }

    [Theory, EveryCase]
    public async Task A_change_that_the_application_stores_with_its_own_SQL_keeps_its_event(
        Store store,
        bool isSoftDelete,
        bool async
    )
    {
        await using App app = new(store);
        var (db, order) = await StoredOrder(app);
        Approve(order);
        if (isSoftDelete)
        {
            db.Orders.ExecuteUpdate(set => set.SetProperty(each => each.Name, "approved"));
            db.Remove(order).Reload();
        }
        else
        {
            app.Database.Query("UPDATE orders SET name = 'approved'");
            db.Entry(order).State = EntityState.Unchanged;
        }
        await db.Save(async);
        app.AssertSaved("approved");
        Assert.False(app.Logged("Warning"));
    }

    [Theory, EveryCase]
    public async Task Failed_work_that_is_stored_in_another_way_does_not_lose_its_event(Detour detour)
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        Approve(order);
        if (detour == Detour.OtherRow)
            db.Add(new Order());
        await LoseConflict(app, db, order);
        if (detour == Detour.BulkUpdate)
            db.Orders.ExecuteUpdate(set => set.SetProperty(each => each.Name, "approved"));
        if (detour == Detour.FreshCopy)
        {
            db.Entry(order).State = EntityState.Detached;
            db.Orders.Single().Name = "approved";
        }
        await SaveOrRefuse(db, isRefused: detour == Detour.FreshCopy);
        Assert.Equal(app.Orders.FindAll(name => name == "approved"), app.Messages);
        Assert.Equal(detour == Detour.BulkUpdate, app.Orders.Contains("approved"));
    }

    [Theory, EveryCase]
    public async Task Clear_reports_an_event_only_after_a_bulk_update(bool updates)
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        Approve(order);
        if (updates)
            db.Orders.ExecuteUpdate(set => set.SetProperty(each => each.Name, "approved"));
        db.ChangeTracker.Clear();
        Assert.Equal(updates, app.Logged(NotSaved));
    }

    [Theory, EveryCase]
    public async Task Detach_and_Update_get_no_warning(bool inAnotherContext)
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        Approve(order);
        db.Entry(order).State = EntityState.Detached;
        await (inAnotherContext ? app.Db() : db).Update(order).Context.SaveChangesAsync();
        db.Dispose();
        app.AssertSaved("approved");
        Assert.False(app.Logged("Warning"));
    }

    [Fact]
    public async Task An_entity_may_keep_only_its_latest_event()
    {
        await using App app = new(Store.Sqlite);
        var db = app.Db();
        var order = db.Add(Order.Approved("a")).Entity;
        order.Events!.Clear();
        Approve(order);
        await db.SaveChangesAsync();
        app.AssertSaved("approved");
        Assert.False(app.Logged("Warning: Events"));
    }

    [Fact]
    public async Task Requests_that_save_nothing_share_one_warning()
    {
        await using App app = new(Store.Sqlite);
        app.Db().Add(Order.Approved("a")).Context.Dispose();
        app.Db().Add(Order.Approved("b")).Context.Dispose();
        Assert.Single(app.Log, line => line.StartsWith(NotSaved));
    }

    [Fact]
    public async Task A_reload_reads_the_events_of_no_other_entity()
    {
        HashSet<Order> read = [];
        await using App app = new(Store.Sqlite) { Purchasing = OnRead(order => read.Add(order)) };
        var (db, order) = await StoredOrder(app);
        await db.Save(new Order());
        read.Clear();
        db.Entry(order).Reload();
        await db.Entry(order).ReloadAsync();
        Assert.Same(order, Assert.Single(read));
    }

    [Fact]
    public async Task Entries_can_be_listed_while_a_collector_loads_children()
    {
        PurchasingDb? db = null;
        await using App app = new(Store.Sqlite) { Purchasing = OnRead(_ => db?.Set<Line>().Load()) };
        await app.Db().Save(new Order { Lines = { new() } });
        db = app.Db();
        var order = db.Orders.Single();
        Assert.Same(order, Assert.Single(db.ChangeTracker.Entries()).Entity);
    }

    [Theory, EveryCase]
    public async Task An_event_that_outlives_the_rollback_of_a_TransactionScope_is_stored_with_its_change(
        bool completes
    )
    {
        await using App app = new(Store.Postgres);
        var (db, _) = await StoredOrder(app);
        using (System.Transactions.TransactionScope scope = new())
        {
            Approve(db.Orders.Single());
            if (completes)
                scope.Complete();
        }
        await db.SaveChangesAsync();
        app.AssertSaved("approved");
        Assert.False(app.Logged("Warning"));
    }

    private static Action<TrilhaBuilder<PurchasingDb>> OnRead(Action<Order> notice)
    {
        return t => t.CollectFrom<Order>(Read, _ => { });

        IEnumerable<object> Read(Order order)
        {
            notice(order);
            return [];
        }
    }

    internal static Task SaveOrRefuse(DbContext db, bool isRefused) =>
        isRefused ? db.SaveChangesAsync().FailsWith(NotRepeatable) : db.SaveChangesAsync();

    internal static void Approve(Order order) => order.Raise(new Approved(order.Name = "approved"));

    internal static async Task<(PurchasingDb, Order)> StoredOrder(App app)
    {
        var (db, order) = (app.Db(), new Order());
        await db.Save(order);
        return (db, order);
    }

    internal static async Task LoseConflict(App app, DbContext db, Order order)
    {
        app.Database.Query($"UPDATE orders SET version = 5 WHERE \"Id\" = {order.Id}");
        await Assert.ThrowsAsync<DbUpdateConcurrencyException>(() => db.SaveChangesAsync());
        db.Entry(order).Reload();
    }
}
