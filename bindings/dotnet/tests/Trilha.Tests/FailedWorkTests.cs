using static Trilha.Tests.EventStateTests;

namespace Trilha.Tests;

/// <summary>A retry that leaves out its message is refused, or gets a warning if it writes in bulk.</summary>
public class FailedWorkTests
{
    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_change_that_is_repeated_after_Clear_is_refused_without_its_message(
        bool isSame,
        bool enqueuesAgain
    )
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        db.Enqueue(new Approved(order.Name = "approved"), order);
        await LoseConflict(app, db, order);
        db.ChangeTracker.Clear();
        order = db.Orders.Single();
        order.Name = isSame ? "approved" : "failed";
        if (enqueuesAgain)
            db.Enqueue(new Approved(order.Name), order);
        await SaveOrRefuse(db, isRefused: isSame && !enqueuesAgain);
        Assert.Equal(enqueuesAgain ? [order.Name] : [], app.Messages);
        Assert.False(app.Logged(Dropped));
    }

    [Theory, EveryCase]
    public async Task A_retry_after_Clear_is_refused_without_what_was_enqueued_before_it(bool byKey, bool enqueuesAgain)
    {
        await using App app = new(Store.Sqlite);
        var (db, stale) = await StoredOrder(app);
        stale.Name = "changed";
        AddOrder(enqueues: true);
        await LoseConflict(app, db, stale);
        db.ChangeTracker.Clear();
        db.Orders.Single().Name = "changed";
        AddOrder(enqueuesAgain);
        await SaveOrRefuse(db, isRefused: !enqueuesAgain);
        Assert.Equal(enqueuesAgain ? ["new"] : [], app.Messages);
        Assert.False(app.Logged(Dropped));

        void AddOrder(bool enqueues)
        {
            var order = db.Add(new Order { Name = "new" }).Entity;
            if (enqueues)
                db.Enqueue(new Approved("new"), byKey ? new AggregateKey("order", "new") : order);
        }
    }

    [Theory, EveryCase]
    public async Task A_bulk_update_after_Clear_reports_its_missing_message(
        bool updates,
        bool enqueuesAgain,
        bool saves
    )
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        db.Enqueue(new Approved(order.Name = "approved"), order);
        await LoseConflict(app, db, order);
        db.ChangeTracker.Clear();
        await using (var transaction = await db.Database.BeginTransactionAsync())
        {
            if (updates)
                db.Orders.ExecuteUpdate(set => set.SetProperty(each => each.Name, "approved"));
            if (enqueuesAgain)
                await db.EnqueueNowAsync(new Approved("approved"), db.Orders.Single());
            await transaction.CommitAsync();
        }
        if (saves)
            await db.Save(new Order());
        db.Dispose();
        Assert.Equal(enqueuesAgain ? ["approved"] : [], app.Messages);
        Assert.Equal(updates && !enqueuesAgain, app.Logged(Dropped));
    }

    [Theory, EveryCase]
    public async Task An_increment_after_Clear_is_refused_without_its_message_and_another_table_is_not(
        bool byKey,
        bool retries
    )
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        db.Enqueue(new Approved(order.Name += "+"), byKey ? new AggregateKey("order", "1") : order);
        app.Database.Query("UPDATE orders SET version = 5, name = 'other'");
        await Assert.ThrowsAsync<DbUpdateConcurrencyException>(() => db.SaveChangesAsync());
        db.ChangeTracker.Clear();
        order = db.Orders.Single();
        if (retries)
            order.Name += "+";
        else
            order.Lines.Add(new());
        await SaveOrRefuse(db, isRefused: retries);
        Assert.False(app.Logged(Dropped));
    }

    [Theory, EveryCase]
    public async Task A_bulk_write_that_rolled_back_is_no_retry(Store store, bool isRepeated)
    {
        await using App app = new(store);
        var db = await ClearedApproval(app);
        await using (await db.Database.BeginTransactionAsync())
            RenameInBulk(db);
        if (isRepeated)
            RenameInBulk(db);
        db.Dispose();
        Assert.Equal(isRepeated, app.Logged(Dropped));
    }

    [Fact]
    public async Task A_message_that_a_save_has_dropped_is_missed_by_a_later_retry()
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        db.Enqueue(new Approved(order.Name = "approved"), order);
        await LoseConflict(app, db, order);
        await db.SaveChangesAsync();
        Assert.False(app.Logged(Dropped));
        order.Name = "approved";
        await db.SaveChangesAsync().FailsWith(NotRepeatable);
    }

    [Theory, EveryCase]
    public async Task A_bulk_fallback_before_Clear_or_without_it_reports_its_message(bool reloads, bool clears)
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        db.Enqueue(new Approved(order.Name = "approved"), order);
        await FailSave(app, db);
        if (reloads)
            db.Entry(order).Reload();
        RenameInBulk(db);
        if (clears)
            db.ChangeTracker.Clear();
        db.Dispose();
        AssertLossReported(app);
    }

    [Fact]
    public async Task A_bulk_update_that_commits_after_its_save_failed_reports_its_message()
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        app.Database.Query("UPDATE orders SET version = 5");
        await db.ExecuteInTransactionAsync(async token =>
        {
            RenameInBulk(db);
            db.Enqueue(new Approved("approved"), new AggregateKey("order", "1"));
            order.Version++;
            await Assert.ThrowsAsync<DbUpdateConcurrencyException>(() => db.SaveChangesAsync(token));
            db.ChangeTracker.Clear();
        });
        db.Dispose();
        AssertLossReported(app);
    }

    [Fact]
    public async Task A_bulk_update_after_a_failed_save_and_Clear_reports_no_event()
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        Approve(order);
        await FailSave(app, db);
        db.ChangeTracker.Clear();
        db.Orders.ExecuteUpdate(set => set.SetProperty(each => each.Name, "failed"));
        db.Dispose();
        Assert.Empty(app.Messages);
        Assert.False(app.Logged("Warning"));
    }

    [Theory, EveryCase]
    public async Task A_retry_that_finds_its_change_made_and_saves_another_field_reports_nothing(bool enqueues)
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        if (enqueues)
            db.Enqueue(new Approved(order.Name = "approved"), order);
        else
            Approve(order);
        app.Database.Query("UPDATE orders SET name = 'approved'");
        await FailSave(app, db);
        db.ChangeTracker.Clear();
        db.Orders.Single().Version++;
        await db.SaveChangesAsync();
        db.Dispose();
        Assert.Empty(app.Messages);
        Assert.False(app.Logged("Warning"));
    }

    [Theory, EveryCase]
    public async Task A_retry_after_a_rollback_and_Clear_is_refused_only_without_its_Enqueue(bool enqueuesAgain)
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        using (db.Database.BeginTransaction())
            db.Enqueue(new Approved(order.Name = "approved"), order);
        db.ChangeTracker.Clear();
        order = db.Orders.Single();
        order.Name = "approved";
        if (enqueuesAgain)
            db.Enqueue(new Approved("approved"), order);
        await SaveOrRefuse(db, isRefused: !enqueuesAgain);
        Assert.False(app.Logged("Warning"));
    }

    [Fact]
    public async Task A_retry_after_Clear_inside_a_TransactionScope_reports_nothing()
    {
        await using App app = new(Store.Postgres);
        var (db, _) = await StoredOrder(app);
        using (new System.Transactions.TransactionScope())
        {
            Approve(db.Orders.Single());
            db.ChangeTracker.Clear();
        }
        Approve(db.Orders.Single());
        await db.SaveChangesAsync();
        app.AssertSaved("approved");
        Assert.False(app.Logged("Warning"));
    }

    [Theory, EveryCase]
    public async Task A_save_to_another_table_does_not_hide_the_retry(bool inBulk)
    {
        await using App app = new(Store.Sqlite);
        var db = await ClearedApproval(app);
        var order = db.Orders.Single();
        order.Lines.Add(new());
        await db.SaveChangesAsync();
        if (inBulk)
            RenameInBulk(db);
        else
            order.Name = "approved";
        await SaveOrRefuse(db, isRefused: !inBulk);
        db.Dispose();
        if (inBulk)
            AssertLossReported(app);
    }

    [Fact]
    public async Task A_bulk_write_to_another_table_is_no_retry()
    {
        await using App app = new(Store.Sqlite);
        var db = await ClearedApproval(app);
        var other = app.Db();
        other.Orders.Single().Lines.Add(new());
        await other.SaveChangesAsync();
        Assert.Equal(1, db.Set<Line>().ExecuteDelete());
        db.Dispose();
        Assert.False(app.Logged(Dropped));
    }

    [Fact]
    public async Task A_conditional_retry_that_matches_no_row_needs_no_message()
    {
        await using App app = new(Store.Sqlite);
        var db = await ClearedApproval(app);
        var open = db.Orders.Where(each => each.Version == 0);
        Assert.Equal(0, open.ExecuteUpdate(set => set.SetProperty(each => each.Name, "approved")));
        db.Dispose();
        Assert.False(app.Logged(Dropped));
    }

    [Fact]
    public async Task A_message_of_another_aggregate_does_not_hide_a_bulk_retry()
    {
        await using App app = new(Store.Sqlite);
        var db = await ClearedApproval(app);
        await db.ExecuteInTransactionAsync(async _ =>
        {
            RenameInBulk(db);
            var other = db.Entry(new Order());
            other.Property(each => each.Id).CurrentValue = 2;
            await db.EnqueueNowAsync(new Approved("other"), other.Entity);
        });
        db.Dispose();
        AssertLossReported(app);
    }

    [Theory, EveryCase]
    public async Task A_pooled_context_reports_a_bulk_retry_only_in_its_own_lease(bool retries)
    {
        await using App app = new(Store.Sqlite) { Pooled = true };
        await StoredOrder(app);
        using (var scope = app.Host.Services.CreateScope())
        {
            var db = scope.ServiceProvider.GetRequiredService<PurchasingDb>();
            var order = db.Orders.Single();
            db.Enqueue(new Approved(order.Name = "approved"), order);
            await FailSave(app, db);
            db.ChangeTracker.Clear();
            if (retries)
                await db.Orders.ExecuteDeleteAsync();
        }
        using (var scope = app.Host.Services.CreateScope())
            RenameInBulk(scope.ServiceProvider.GetRequiredService<PurchasingDb>());
        Assert.Equal(retries ? 1 : 0, app.Log.Count(line => line.StartsWith(Dropped)));
    }

    [Theory, EveryCase]
    public async Task A_bulk_retry_under_an_execution_strategy_warns_only_without_its_message(bool enqueues)
    {
        await using App app = new(Store.Postgres) { Retries = true };
        var db = await ClearedApproval(app);
        var attempts = 0;
        await db.ExecuteInTransactionAsync(async token =>
        {
            await db.Orders.ExecuteUpdateAsync(set => set.SetProperty(each => each.Name, "approved"), token);
            if (enqueues)
                db.Enqueue(new Approved("approved"), db.Orders.Single());
            if (++attempts == 1)
                throw new TimeoutException();
        });
        db.Dispose();
        Assert.Equal(2, attempts);
        Assert.Equal(enqueues ? ["approved"] : [], app.Messages);
        Assert.Equal(!enqueues, app.Logged(Dropped));
    }

    [Fact]
    public async Task The_retry_of_a_large_batch_takes_linear_work()
    {
        var (small, large) = (await BytesOfRetry(500), await BytesOfRetry(4000));
        Assert.InRange(large, 0, small * 16);

        static async Task<long> BytesOfRetry(int count)
        {
            await using App app = new(Store.Sqlite);
            var db = app.Db();
            db.AddRange(Enumerable.Range(0, count).Select(_ => new Order()));
            await db.SaveChangesAsync();
            db.Orders.ToList().ForEach(Approve);
            await FailSave(app, db);
            db.ChangeTracker.Clear();
            db.Orders.ToList().ForEach(Approve);
            var before = GC.GetAllocatedBytesForCurrentThread();
            db.SaveChanges();
            return GC.GetAllocatedBytesForCurrentThread() - before;
        }
    }

    [Fact]
    public async Task Saves_that_keep_failing_do_not_keep_all_their_messages()
    {
        await using App app = new(Store.Sqlite);
        var db = app.Db();
        var messages = Enumerable.Range(1, 400).Select(FailOnMissingRow).ToList();
        GC.Collect();
        Assert.InRange(messages.Count(each => each.IsAlive), 0, 110);
        GC.KeepAlive(db);

        WeakReference FailOnMissingRow(int id)
        {
            var entry = db.Entry(new Order());
            entry.Property(each => each.Id).CurrentValue = id;
            entry.State = EntityState.Unchanged;
            Approved message = new(entry.Entity.Name = "approved");
            db.Enqueue(message, entry.Entity);
            Assert.Throws<DbUpdateConcurrencyException>(() => db.SaveChanges());
            db.ChangeTracker.Clear();
            return new(message);
        }
    }

    [Theory, EveryCase]
    public async Task A_handler_that_throws_after_a_bulk_update_reports_nothing(Store store)
    {
        await using App app = new(store) { Register = services => services.AddTrilhaTesting() };
        await app.Get<BudgetDb>().Save(new Reservation { Note = "open" });
        app.Handle = async call =>
        {
            var rows = call.Db.Reservations.IgnoreQueryFilters();
            Assert.Equal(1, await rows.ExecuteUpdateAsync(set => set.SetProperty(each => each.Note, "reserved")));
            call.Db.Enqueue(new Reserved("reserved"), new AggregateKey("reservation", "1"));
            throw new FormatException();
        };
        await app.SendAsync(new Approved("a"));
        await Assert.ThrowsAsync<FormatException>(() => app.Tester.DeliverAsync());
        Assert.Equal(["open"], app.Reservations);
        Assert.False(app.Logged("Warning: Messages of type Reserved"));
    }

    [Theory, EveryCase]
    public async Task A_projected_bulk_retry_reports_its_message(Store store, bool async)
    {
        await using App app = new(store);
        var db = await ClearedApproval(app);
        var projected = db.Orders.Select(each => new { Order = each, each.Version });
        var rows = async
            ? await projected.ExecuteUpdateAsync(set => set.SetProperty(each => each.Order.Name, "approved"))
            : projected.ExecuteUpdate(set => set.SetProperty(each => each.Order.Name, "approved"));
        Assert.Equal(1, rows);
        db.Dispose();
        AssertLossReported(app);
    }

    [Theory, EveryCase]
    public async Task A_bulk_retry_in_a_TransactionScope_counts_only_if_it_commits(bool completes)
    {
        await using App app = new(Store.Postgres);
        var db = await ClearedApproval(app);
        using (System.Transactions.TransactionScope scope = new())
        {
            RenameInBulk(db);
            if (completes)
                scope.Complete();
        }
        db.Dispose();
        Assert.Equal([completes ? "approved" : ""], app.Orders);
        Assert.Equal(completes, app.Logged(Dropped));
    }

    private static async Task FailSave(App app, DbContext db)
    {
        app.Database.Query("UPDATE orders SET version = 5");
        await Assert.ThrowsAsync<DbUpdateConcurrencyException>(() => db.SaveChangesAsync());
    }

    private static async Task<PurchasingDb> ClearedApproval(App app)
    {
        var (db, order) = await StoredOrder(app);
        db.Enqueue(new Approved(order.Name = "approved"), order);
        await FailSave(app, db);
        db.ChangeTracker.Clear();
        return db;
    }

    private static void RenameInBulk(PurchasingDb db) =>
        db.Orders.ExecuteUpdate(set => set.SetProperty(each => each.Name, "approved"));

    private static void AssertLossReported(App app)
    {
        Assert.Equal(["approved"], app.Orders);
        Assert.DoesNotContain("approved", app.Messages);
        Assert.Contains(app.Log, line => line.StartsWith("Warning") && line.Contains("Approved"));
    }
}
