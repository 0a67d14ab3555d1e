using System.ComponentModel.DataAnnotations;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using static Trilha.Tests.CarelessSaveTests;
using static Trilha.Tests.EventStateTests;

namespace Trilha.Tests;

/// <summary>Correct programs that fail, reset and retry. Each gets its messages, with no refusal and no warning.</summary>
public class CorrectSaveTests
{
    private const string CreateInvoice =
        "CREATE TABLE Invoice (Id INTEGER PRIMARY KEY, Status, Remark, PriceModifier, Token, UpdatedAt, Box_Text)";

    public enum Resolution
    {
        DatabaseWins,
        ClientWins,
        Merge,
        Reload,
        ReloadAndRepeat,
        DatabaseWinsAndRepeat,
        ClearAndRepeat,
    }

    public enum Retry
    {
        ChangeOutside,
        ChangeInside,
        Clear,
        NewContext,
    }

    [Theory, EveryCase]
    public async Task A_conflict_loop_stores_the_message_of_what_it_stores(Store store, Resolution how, Channel channel)
    {
        await using App app = new(store);
        var (db, order) = await StoredOrder(app);
        Send(db, order, channel, order.Name = "approved");
        for (var conflicts = 1; conflicts <= 2; conflicts++)
        {
            await Conflict(app, db, $"version = {conflicts * 5}, name = 'other'");
            var entry = db.Entry(order);
            var stored = (await entry.GetDatabaseValuesAsync())!;
            if (how is Resolution.Reload or Resolution.ReloadAndRepeat)
                await entry.ReloadAsync();
            else
                entry.OriginalValues.SetValues(stored);
            if (how is Resolution.DatabaseWins or Resolution.DatabaseWinsAndRepeat)
                entry.CurrentValues.SetValues(stored);
            if (how == Resolution.Merge)
                order.Version = stored.GetValue<int>(nameof(Order.Version));
            if (how == Resolution.ClearAndRepeat)
            {
                db.ChangeTracker.Clear();
                order = db.Orders.Single();
            }
            if (how >= Resolution.ReloadAndRepeat)
                Send(db, order, channel, order.Name = $"approved {conflicts}");
            if (how is Resolution.DatabaseWins or Resolution.Reload)
                break;
        }
        await db.SaveChangesAsync();
        var isLost = how is Resolution.DatabaseWins or Resolution.Reload;
        Assert.Equal([isLost ? "other" : order.Name], app.Orders);
        Assert.Equal(isLost ? [] : app.Orders, app.Messages);
        AssertQuiet(app, db);
    }

    [Theory, EveryCase]
    public async Task A_conflict_loop_may_stamp_its_rows_in_each_save(Resolution how, bool enqueues)
    {
        await using App app = new(Store.Sqlite)
        {
            Options = options => options.ReplaceService<IModelCustomizer, WithInvoice>().AddInterceptors(new Stamps()),
        };
        app.Database.Query(CreateInvoice);
        var (db, invoice) = (app.Db(), new Invoice());
        await db.Save(invoice);
        Pay();
        app.Database.Query($"UPDATE Invoice SET Token = upper('{Guid.NewGuid()}'), Remark = 'other'");
        await Assert.ThrowsAsync<DbUpdateConcurrencyException>(() => db.SaveChangesAsync());
        var (entry, stored) = (db.Entry(invoice), db.Entry(invoice).GetDatabaseValues()!);
        entry.OriginalValues.SetValues(stored);
        if (how is Resolution.Reload or Resolution.ReloadAndRepeat)
            entry.Reload();
        if (how is Resolution.DatabaseWins or Resolution.DatabaseWinsAndRepeat)
            entry.CurrentValues.SetValues(stored);
        if (how == Resolution.Merge)
            invoice.Remark = "other";
        if (how == Resolution.ClearAndRepeat)
        {
            db.ChangeTracker.Clear();
            invoice = db.Set<Invoice>().Single();
        }
        if (how >= Resolution.ReloadAndRepeat)
            Pay();
        await db.SaveChangesAsync();
        var isLost = how is Resolution.DatabaseWins or Resolution.Reload;
        Assert.Equal([isLost ? "open" : "paid"], app.Database.Query("SELECT Status FROM Invoice"));
        Assert.Equal(isLost ? 0 : 1, app.Messages.Count);
        AssertQuiet(app, db);

        void Pay()
        {
            invoice.Status = "paid";
            Approved message = new($"{Guid.NewGuid()}");
            if (enqueues)
                db.Enqueue(message, invoice);
            else
                invoice.Raise(message);
        }
    }

    [Fact]
    public async Task A_column_is_no_stamp_for_its_name()
    {
        await using App app = new(Store.Sqlite)
        {
            Options = options => options.ReplaceService<IModelCustomizer, WithInvoice>(),
        };
        app.Database.Query(CreateInvoice);
        var (db, invoice) = (app.Db(), new Invoice());
        await db.Save(invoice);
        (invoice.Status, invoice.PriceModifier) = ("discounted", 10);
        invoice.Raise(new Approved("10 off"));
        app.Database.Query(
            "CREATE TRIGGER cap BEFORE UPDATE ON Invoice WHEN new.PriceModifier > 5 BEGIN SELECT RAISE(ABORT, 'cap'); END"
        );
        await Assert.ThrowsAsync<DbUpdateException>(() => db.SaveChangesAsync());
        invoice.PriceModifier = 0;
        await db.SaveChangesAsync().FailsWith(NotRepeatable);
    }

    [Theory, EveryCase]
    public async Task An_execution_strategy_repeats_a_failed_save(Retry how, Channel channel)
    {
        await using App app = new(Store.Postgres) { Retries = true };
        var (db, order) = await StoredOrder(app);
        app.Database.FailOnce("outbox_purchasing.outbox_message");
        var attempts = 0;
        if (how == Retry.ChangeOutside)
            Send(db, order, channel, order.Name = "approved");
        await db
            .Database.CreateExecutionStrategy()
            .ExecuteAsync(async () =>
            {
                attempts++;
                db = how == Retry.NewContext ? app.Db() : db;
                if (how == Retry.Clear)
                    db.ChangeTracker.Clear();
                await using var transaction = await db.Database.BeginTransactionAsync();
                order = db.Orders.Single();
                if (how != Retry.ChangeOutside)
                    Send(db, order, channel, order.Name = "approved");
                await db.SaveChangesAsync();
                await transaction.CommitAsync();
            });
        Assert.Equal(2, attempts);
        Assert.Equal(["approved"], app.Orders);
        Assert.Equal(["approved"], app.Messages);
        AssertQuiet(app, db);
    }

    [Theory, EveryCase]
    public async Task A_save_that_accepts_nothing_is_repeated_after_a_rollback(
        Store store,
        Channel channel,
        bool changesInside
    )
    {
        await using App app = new(store);
        var (db, order) = await StoredOrder(app);
        for (var attempt = 0; attempt < 3; attempt++)
        {
            await using var transaction = await db.Database.BeginTransactionAsync();
            if (attempt == 0 || changesInside)
                Send(db, order, channel, order.Name = "approved");
            await db.SaveChangesAsync(acceptAllChangesOnSuccess: false);
            if (attempt == 2)
                await transaction.CommitAsync();
        }
        db.ChangeTracker.AcceptAllChanges();
        await db.SaveChangesAsync();
        Assert.Equal(["approved"], app.Orders);
        Assert.Equal(["approved"], app.Messages);
        Assert.Equal(channel == Channel.Event ? ["approved"] : [], app.Events);
        AssertQuiet(app, db);
    }

    [Theory, EveryCase]
    public async Task Two_saves_that_accept_nothing_store_their_event_once(bool rollsBack)
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        Approve(order);
        for (var attempt = rollsBack ? 0 : 1; attempt < 2; attempt++)
        {
            await using var transaction = await db.Database.BeginTransactionAsync();
            await db.SaveChangesAsync(acceptAllChangesOnSuccess: false);
            await db.SaveChangesAsync(acceptAllChangesOnSuccess: false);
            if (attempt == 1)
                await transaction.CommitAsync();
        }
        db.ChangeTracker.AcceptAllChanges();
        app.AssertSaved("approved");
        AssertQuiet(app, db);
    }

    [Theory, EveryCase]
    public async Task A_savepoint_undoes_one_step_and_the_work_goes_on(Store store, Channel channel, bool clears)
    {
        await using App app = new(store);
        var (db, order) = await StoredOrder(app);
        await using var transaction = await db.Database.BeginTransactionAsync();
        await transaction.CreateSavepointAsync("a");
        Send(db, order, channel, order.Name = "first");
        await db.SaveChangesAsync();
        await transaction.RollbackToSavepointAsync("a");
        if (clears)
            db.ChangeTracker.Clear();
        else
            await db.Entry(order).ReloadAsync();
        order = db.Orders.Single();
        Send(db, order, channel, order.Name = "second");
        await db.SaveChangesAsync();
        await transaction.CommitAsync();
        Assert.Equal(["second"], app.Orders);
        Assert.Equal(["second"], app.Messages);
        AssertQuiet(app, db);
    }

    [Theory, EveryCase]
    public async Task An_import_skips_a_row_that_violates_a_unique_index(Store store, Channel channel, bool clears)
    {
        await using App app = new(store) { Pooled = true };
        app.Database.Query("CREATE UNIQUE INDEX names ON orders (name)");
        var db = app.Db();
        foreach (var name in new[] { "a", "a", "b" })
        {
            var order = db.Add(new Order { Name = name, Lines = { new() } }).Entity;
            Send(db, order, channel, name);
            if (await Record.ExceptionAsync(() => db.SaveChangesAsync()) is not { } error)
                continue;
            Assert.IsType<DbUpdateException>(error);
            if (clears)
                db.ChangeTracker.Clear();
            else
                db.ChangeTracker.Entries()
                    .Where(each => each.State == EntityState.Added)
                    .ToList()
                    .ForEach(each => each.State = EntityState.Detached);
        }
        Assert.Equal(["a", "b"], app.Orders);
        Assert.Equal(["a", "b"], app.Messages);
        AssertQuiet(app, db);
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task An_insert_that_collides_is_corrected_or_becomes_an_update(Store store, bool updates)
    {
        await using App app = new(store);
        app.Database.Query("CREATE UNIQUE INDEX names ON orders (name)");
        await app.Db().Save(new Order { Name = "a" });
        var (db, order) = (app.Db(), Order.Approved("a"));
        await Assert.ThrowsAsync<DbUpdateException>(() => db.Save(order));
        if (updates)
        {
            db.Entry(order).State = EntityState.Detached;
            db.Orders.Single().Version++;
        }
        else
        {
            order.Name = "b";
        }
        await db.SaveChangesAsync();
        Assert.Equal(updates ? [] : ["a"], app.Messages);
        AssertQuiet(app, db);
    }

    [Theory, EveryCase]
    public async Task A_seeder_clears_its_own_events(bool clearsBeforeAdd)
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = (app.Db(), Order.Approved("a"));
        db.BeforeSave = self => _ = self.ChangeTracker.Entries().Count();
        if (!clearsBeforeAdd)
            db.Add(order);
        order.Events!.Clear();
        await db.Save(order);
        Assert.Equal(["a"], app.Orders);
        Assert.Empty(app.Messages);
    }

    [Theory, EveryCase]
    public async Task A_soft_delete_keeps_its_message_and_its_children(Channel channel)
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = (app.Db(), new Order { Lines = { new() } });
        await db.Save(order);
        Send(db, db.Remove(order).Entity, channel, "removed");
        foreach (var entry in db.ChangeTracker.Entries().ToList())
            entry.State = EntityState.Unchanged;
        order.Name = "removed";
        await db.SaveChangesAsync();
        Assert.Equal(["removed"], app.Messages);
        AssertQuiet(app, db);
    }

    [Theory, EveryCase]
    public async Task A_new_child_may_be_removed_before_the_save(Channel channel)
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        order.Lines.Add(new());
        Send(db, order, channel, order.Name = "approved");
        db.ChangeTracker.DetectChanges();
        db.Remove(order.Lines[0]);
        order.Lines.Clear();
        await db.SaveChangesAsync();
        Assert.Equal(["approved"], app.Messages);
        AssertQuiet(app, db);
    }

    [Theory, EveryCase]
    public async Task A_detached_graph_is_updated_after_a_conflict(Resolution how)
    {
        await using App app = new(Store.Sqlite);
        var (first, order) = await StoredOrder(app);
        first.Dispose();
        Approve(order);
        var db = app.Db().Update(order).Context;
        await Conflict(app, db, "version = 5, name = 'other'");
        var (entry, stored) = (db.Entry(order), db.Entry(order).GetDatabaseValues()!);
        entry.OriginalValues.SetValues(stored);
        if (how is Resolution.DatabaseWins or Resolution.DatabaseWinsAndRepeat)
            entry.CurrentValues.SetValues(stored);
        if (how is Resolution.Reload or Resolution.ReloadAndRepeat or Resolution.ClearAndRepeat)
            entry.Reload();
        if (how >= Resolution.ReloadAndRepeat)
            Approve(order);
        await db.SaveChangesAsync();
        Assert.Equal(app.Orders.FindAll(name => name == "approved"), app.Messages);
        Assert.Equal(how is Resolution.DatabaseWins or Resolution.Reload, app.Messages.Count == 0);
        AssertQuiet(app, db);
    }

    [Fact]
    public async Task A_pooled_context_knows_nothing_of_the_previous_failure()
    {
        await using App app = new(Store.Sqlite) { Pooled = true };
        await StoredOrder(app);
        for (var lease = 0; lease < 2; lease++)
        {
            using var scope = app.Host.Services.CreateScope();
            var db = scope.ServiceProvider.GetRequiredService<PurchasingDb>();
            var order = db.Orders.Single();
            order.Name = "approved";
            if (lease == 0)
                Send(db, order, Channel.Enqueue, "approved");
            await (lease == 0 ? Conflict(app, db) : db.SaveChangesAsync());
        }
        Assert.Equal(["approved"], app.Orders);
        Assert.Empty(app.Messages);
    }

    private static void AssertQuiet(App app, DbContext db)
    {
        db.Dispose();
        Assert.DoesNotContain(app.Log, line => line.StartsWith("Warning") && line.Contains("Approved"));
    }

    private sealed class Invoice : Entity
    {
        public int Id { get; set; }
        public string Status { get; set; } = "open";
        public string Remark { get; set; } = "";

        [ConcurrencyCheck]
        public Guid Token { get; set; }
        public DateTime UpdatedAt { get; set; }
        public int PriceModifier { get; set; }
        public Box Box { get; set; } = new();
    }

    private sealed class Box
    {
        public string Text { get; set; } = "";
    }

    private sealed class WithInvoice(ModelCustomizerDependencies dependencies) : ModelCustomizer(dependencies)
    {
        public override void Customize(ModelBuilder modelBuilder, DbContext context)
        {
            base.Customize(modelBuilder, context);
            if (context is PurchasingDb)
                modelBuilder.Entity<Invoice>().OwnsOne(each => each.Box);
        }
    }

    private sealed class Stamps : SaveChangesInterceptor
    {
        public override ValueTask<InterceptionResult<int>> SavingChangesAsync(
            DbContextEventData eventData,
            InterceptionResult<int> result,
            CancellationToken cancellationToken = default
        )
        {
            foreach (
                var entry in eventData
                    .Context!.ChangeTracker.Entries<Invoice>()
                    .Where(each => each.State != EntityState.Unchanged)
            )
                (entry.Entity.Token, entry.Entity.UpdatedAt) = (Guid.NewGuid(), DateTime.UtcNow);
            return new(result);
        }
    }
}
