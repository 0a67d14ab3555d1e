using System.ComponentModel.DataAnnotations;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using static Trilha.Tests.CarelessSaveTests;
using static Trilha.Tests.CorrectSaveTests;
using static Trilha.Tests.EventStateTests;

namespace Trilha.Tests;

/// <summary>Saves whose interceptors change rows, or save by themselves.</summary>
public class InterceptedSaveTests
{
    [Theory, EveryCase]
    public async Task A_conflict_loop_may_have_stamps_of_any_name(Resolution how, Channel channel, bool isDetached)
    {
        await using var app = WithBills();
        var db = app.Db();
        var bill = (isDetached ? app.Db() : db).Set<Bill>().Single();
        Pay();
        if (isDetached)
            db.Update(bill);
        app.Database.Query("UPDATE Bill SET Version = 5, Revision = 5, Author = 'other'");
        await Assert.ThrowsAsync<DbUpdateConcurrencyException>(() => db.SaveChangesAsync());
        var (entry, stored) = (db.Entry(bill), db.Entry(bill).GetDatabaseValues()!);
        entry.OriginalValues.SetValues(stored);
        if (how is Resolution.Reload or Resolution.ReloadAndRepeat)
            entry.Reload();
        if (how is Resolution.DatabaseWins or Resolution.DatabaseWinsAndRepeat)
            entry.CurrentValues.SetValues(stored);
        if (how == Resolution.Merge)
            bill.Version = 5;
        if (how == Resolution.ClearAndRepeat)
        {
            db.ChangeTracker.Clear();
            bill = db.Set<Bill>().Single();
        }
        if (how >= Resolution.ReloadAndRepeat)
            Pay();
        await db.SaveChangesAsync();
        var isLost = how is Resolution.DatabaseWins or Resolution.Reload;
        Assert.Equal([isLost ? "open" : "paid"], app.Database.Query("SELECT Status FROM Bill"));
        Assert.Equal(isLost ? [] : ["paid"], app.Messages);

        void Pay() => Send(db, bill, channel, bill.Status = "paid");
    }

    [Theory, EveryCase]
    public async Task A_stamp_does_not_hide_a_catch_block_that_stores_failed(
        Channel channel,
        bool isDetached,
        bool retries
    )
    {
        await using var app = WithBills(countsRevisions: false);
        var db = app.Db();
        var bill = (isDetached ? app.Db() : db).Set<Bill>().Single();
        bill.Status = "paid";
        db.Update(bill);
        Send(db, bill, channel, "paid");
        for (var attempt = 0; attempt < (retries ? 2 : 1); attempt++)
            await FailSave(app, db);
        bill.Status = "failed";
        await db.SaveChangesAsync().FailsWith(NotRepeatable);
        Assert.Empty(app.Messages);
    }

    [Theory, EveryCase]
    public async Task A_stamp_of_an_override_does_not_hide_the_change_of_Update(Channel channel)
    {
        await using var app = WithBills(new Intercept());
        var (db, bill) = (app.Db(), app.Db().Set<Bill>().Single());
        db.BeforeSave = _ => bill.Author = "me";
        bill.Status = "paid";
        db.Update(bill);
        Send(db, bill, channel, "paid");
        await FailSave(app, db);
        bill.Status = "failed";
        await db.SaveChangesAsync().FailsWith(NotRepeatable);
    }

    [Theory, EveryCase]
    public async Task A_status_that_a_dispatcher_sets_to_failed_is_no_stamp(Channel channel, bool paysInDispatcher)
    {
        Intercept dispatcher = new();
        await using var app = WithBills(dispatcher);
        var db = app.Db();
        var bill = db.Set<Bill>().Single();
        if (paysInDispatcher)
        {
            bill.Version++;
            db.Enqueue(new Approved("touched"), new AggregateKey("other", "1"));
            dispatcher.Does(Pay);
        }
        else
        {
            Pay();
        }
        await FailSave(app, db);
        dispatcher.Does(() => bill.Status = "failed");
        await db.SaveChangesAsync().FailsWith(NotRepeatable);
        bill.Status = "open";
        await db.SaveChangesAsync().FailsWith(NotRepeatable);

        void Pay() => Send(db, bill, channel, bill.Status = "paid");
    }

    [Fact]
    public async Task An_interceptor_s_report_of_a_row_is_replaced_after_a_merge()
    {
        Intercept reporter = new();
        await using var app = WithBills(reporter);
        var db = app.Db();
        var bill = db.Set<Bill>().Single();
        reporter.Does(() => bill.Raise(new Approved(bill.Status)));
        bill.Status = "paid";
        await FailSave(app, db);
        bill.Status = "merged";
        await db.SaveChangesAsync();
        Assert.Equal(["merged"], app.Database.Query("SELECT Status FROM Bill"));
        Assert.Equal(["merged"], app.Messages);
    }

    [Theory, EveryCase]
    public async Task A_dispatcher_s_further_work_does_not_replace_its_earlier_event(bool isSameProperty)
    {
        Intercept dispatcher = new();
        await using var app = WithBills(dispatcher);
        var db = app.Db();
        var bill = db.Set<Bill>().Single();
        dispatcher.Does(() => bill.Raise(new Approved($"revision {++bill.Revision}")));
        await FailSave(app, db);
        if (!isSameProperty)
            dispatcher.Does(() => bill.Raise(new Approved(bill.Status = "paid")));
        await db.SaveChangesAsync().FailsWith(NotRepeatable);
    }

    [Theory, EveryCase]
    public async Task A_save_inside_an_interceptor_follows_no_failure(bool async, bool enqueuesBefore)
    {
        Intercept interceptor = new();
        await using App app = new(Store.Sqlite) { Options = options => options.AddInterceptors(interceptor) };
        var (db, order) = await StoredOrder(app);
        if (enqueuesBefore)
            Step("approved");
        interceptor.Action = _ =>
        {
            interceptor.Action = null;
            if (!enqueuesBefore)
                Step("approved");
            Step("shipped");
            return db.Save(async);
        };
        await db.Save(async);
        Assert.Equal(["shipped"], app.Orders);
        Assert.Equal(["approved", "shipped"], app.Messages);

        void Step(string name) => CarelessSaveTests.Send(db, order, Channel.Enqueue, order.Name = name);
    }

    private static void Send(DbContext db, Bill bill, Channel channel, string note)
    {
        if (channel == Channel.Event)
            bill.Raise(new Approved(note));
        else if (channel == Channel.Enqueue)
            db.Enqueue(new Approved(note), bill);
        else
            db.Enqueue(new Approved(note), new AggregateKey(channel == Channel.KeyOfRow ? "Bill" : "case", "1"));
    }

    private static async Task FailSave(App app, DbContext db)
    {
        app.Database.Query("CREATE TRIGGER busy BEFORE UPDATE ON Bill BEGIN SELECT RAISE(ABORT, 'busy'); END");
        await Assert.ThrowsAsync<DbUpdateException>(() => db.SaveChangesAsync());
        app.Database.Query("DROP TRIGGER busy");
    }

    private static App WithBills(Intercept interceptor)
    {
        App app = new(Store.Sqlite)
        {
            Options = options => options.ReplaceService<IModelCustomizer, WithBill>().AddInterceptors(interceptor),
        };
        app.Database.Query("CREATE TABLE Bill (Id INTEGER PRIMARY KEY, Status, Version, Revision, Author)");
        app.Database.Query("INSERT INTO Bill VALUES (1, 'open', 0, 0, '')");
        return app;
    }

    private static App WithBills(bool countsRevisions = true)
    {
        return WithBills(new Intercept { Action = Stamp });

        Task Stamp(DbContext db)
        {
            foreach (var entry in db.ChangeTracker.Entries<Bill>().Where(each => each.State == EntityState.Modified))
            {
                entry.Entity.Author = "me";
                entry.Entity.Revision += countsRevisions ? 1 : 0;
            }
            return Task.CompletedTask;
        }
    }

    private sealed class Bill : Entity
    {
        public int Id { get; set; }
        public string Status { get; set; } = "";

        [ConcurrencyCheck]
        public int Version { get; set; }
        public int Revision { get; set; }
        public string Author { get; set; } = "";
    }

    private sealed class WithBill(ModelCustomizerDependencies dependencies) : ModelCustomizer(dependencies)
    {
        public override void Customize(ModelBuilder modelBuilder, DbContext context)
        {
            base.Customize(modelBuilder, context);
            if (context is PurchasingDb)
                modelBuilder.Entity<Bill>();
        }
    }

    private sealed class Intercept : SaveChangesInterceptor
    {
        public Func<DbContext, Task>? Action { get; set; }

        public void Does(Action work) =>
            Action = _ =>
            {
                work();
                return Task.CompletedTask;
            };

        public override InterceptionResult<int> SavingChanges(
            DbContextEventData eventData,
            InterceptionResult<int> result
        )
        {
            Action?.Invoke(eventData.Context!).GetAwaiter().GetResult();
            return result;
        }

        public override async ValueTask<InterceptionResult<int>> SavingChangesAsync(
            DbContextEventData eventData,
            InterceptionResult<int> result,
            CancellationToken cancellationToken = default
        )
        {
            await Task.Yield();
            await (Action?.Invoke(eventData.Context!) ?? Task.CompletedTask);
            return result;
        }
    }
}
