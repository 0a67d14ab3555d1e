using static Trilha.Tests.CarelessSaveTests;
using static Trilha.Tests.EventStateTests;

namespace Trilha.Tests;

/// <summary>Usual ways to track, reset and retry, with messages and audit entries.</summary>
public class UsualSaveTests
{
    public enum Habit
    {
        DetachesAfterSave,
        ClearsAfterSave,
        MarksLookup,
        UpdatesGraph,
        AttachesFirst,
        ReplacesLocalCopy,
    }

    [Theory, EveryCase]
    public async Task Work_without_a_failure_is_never_refused(Habit habit, Channel channel)
    {
        await using App app = new(Store.Sqlite) { Purchasing = t => t.TenantFrom(_ => "acme") };
        var db = app.Db();
        await db.Save(new Order { Lines = { new() } });
        foreach (var name in new[] { "a", "b" })
        {
            var copy = app.Db().Orders.Include(each => each.Lines).Single();
            if (habit is Habit.MarksLookup or Habit.UpdatesGraph or Habit.AttachesFirst)
                db.ChangeTracker.Clear();
            var order = habit < Habit.MarksLookup ? db.Orders.Single() : copy;
            if (habit == Habit.AttachesFirst)
                db.Attach(order);
            Send(db, order, channel, order.Name = name);
            if (habit == Habit.ReplacesLocalCopy)
                db.ChangeTracker.Entries().ToList().ForEach(each => each.State = EntityState.Detached);
            if (habit is Habit.UpdatesGraph or Habit.ReplacesLocalCopy)
                db.Update(order);
            if (habit == Habit.MarksLookup)
                db.Add(order).State = EntityState.Modified;
            if (habit is Habit.MarksLookup or Habit.UpdatesGraph)
                db.Entry(order.Lines[0]).State = EntityState.Unchanged;
            await db.SaveChangesAsync();
            if (habit == Habit.DetachesAfterSave)
                db.Entry(order).State = EntityState.Detached;
            if (habit == Habit.ClearsAfterSave)
                db.ChangeTracker.Clear();
        }
        db.Dispose();
        Assert.Equal(["b"], app.Orders);
        Assert.Equal(["a", "b"], app.Messages);
        Assert.False(app.Logged("Warning"));
    }

    [Theory, EveryCase]
    public async Task A_row_that_comes_and_goes_after_a_message_concerns_it_only_by_name(bool isNamed, bool hasChild)
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = (app.Db(), new Order());
        if (hasChild)
            order.Lines.Add(new());
        db.Entry(order).Property(each => each.Id).CurrentValue = 7;
        db.Enqueue(new Approved("a"), new AggregateKey(isNamed ? "orders" : "customers", "7"));
        db.Add(order);
        db.Remove(order);
        await db.SaveChangesAsync();
        Assert.Equal(isNamed ? [] : ["a"], app.Messages);
        Assert.False(app.Logged("Warning"));
    }

    [Theory, EveryCase]
    public async Task A_retry_may_give_its_message_a_new_id_and_time(bool enqueues, bool wasSaved, bool differs)
    {
        await using App app = new(Store.Sqlite) { Purchasing = t => t.Map<Paid>(paid => new Approved(paid.Note)) };
        var (db, order) = await StoredOrder(app);
        Pay(item: 1);
        if (wasSaved)
        {
            await using var transaction = await db.Database.BeginTransactionAsync();
            await db.SaveChangesAsync(acceptAllChangesOnSuccess: false);
        }
        else
        {
            await Conflict(app, db);
            app.Database.Query("UPDATE orders SET version = 0");
        }
        Pay(item: differs ? 2 : 1);
        await SaveOrRefuse(db, isRefused: differs);
        Assert.Equal(differs ? [] : ["paid"], app.Messages);

        void Pay(int item)
        {
            Paid paid = new() { Note = order.Name = "paid", Items = [item] };
            if (enqueues)
                db.Enqueue(paid, order);
            else
                order.Raise(paid);
        }
    }

    [Fact]
    public async Task An_id_that_the_caller_passes_tells_two_messages_apart()
    {
        await using App app = new(Store.Sqlite) { Purchasing = t => t.Map<Booked>(_ => new Approved("booked")) };
        var (db, order) = await StoredOrder(app);
        order.Name = "booked";
        order.Raise(new Booked { EventId = Guid.NewGuid() });
        await Conflict(app, db);
        app.Database.Query("UPDATE orders SET version = 0");
        order.Raise(new Booked { EventId = Guid.NewGuid() });
        await db.SaveChangesAsync().FailsWith(NotRepeatable);
    }

    [Fact]
    public async Task A_token_that_is_called_Version_and_does_not_count_up_is_a_part_of_the_change()
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        order.Version = 20;
        order.Raise(new Approved("version 20"));
        await Conflict(app, db);
        app.Database.Query("UPDATE orders SET version = 0");
        order.Version = 30;
        await db.SaveChangesAsync().FailsWith(NotRepeatable);
    }

    [Theory, EveryCase]
    public async Task A_new_child_keeps_its_message_if_its_reloaded_root_gets_a_new_version(Channel channel)
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        order.Lines.Add(new());
        order.Version++;
        Send(db, order, channel, "added");
        await LoseConflict(app, db, order);
        order.Version++;
        await db.SaveChangesAsync();
        Assert.Single(app.Db().Set<Line>());
        Assert.Equal(["added"], app.Messages);
    }

    [Theory, EveryCase]
    public async Task An_audit_entry_goes_with_the_row_that_loses_a_conflict(Store store, bool detaches)
    {
        await using var app = Audited(store);
        var (db, lost) = await StoredOrder(app);
        Order kept = new();
        await db.Save(kept);
        foreach (var order in new[] { lost, kept })
        {
            order.Name = "approved";
            db.Audit(Entry(order).Build());
        }
        await Conflict(app, db, $"version = 5 WHERE \"Id\" = {lost.Id}");
        if (detaches)
            db.Entry(lost).State = EntityState.Detached;
        else
            db.Entry(lost).Reload();
        await db.SaveChangesAsync();
        Assert.Equal(["", "approved"], app.Orders);
        Assert.Equal($"{kept.Id}", Assert.Single(await AuditTests.Query(app)).EntityId);
    }

    [Fact]
    public async Task An_import_audits_only_the_rows_that_it_stores()
    {
        await using var app = Audited(Store.Sqlite);
        app.Database.Query("CREATE UNIQUE INDEX names ON orders (name)");
        var db = app.Db();
        foreach (var name in new[] { "a", "a", "b" })
        {
            var entry = db.Add(new Order { Name = name });
            db.Audit(Entry(entry.Entity).Build());
            if (await Record.ExceptionAsync(() => db.SaveChangesAsync()) is DbUpdateException)
                entry.State = EntityState.Detached;
        }
        Assert.Equal(["a", "b"], app.Orders);
        Assert.Equal(2, (await AuditTests.Query(app)).Count);
    }

    [Theory, EveryCase]
    public async Task An_audit_entry_of_an_access_or_of_a_denial_is_not_dropped(bool isAccess)
    {
        await using var app = Audited(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        order.Name = "approved";
        db.Audit(Entry(order).WithChangeType(isAccess ? EntityChangeType.Accessed : EntityChangeType.Updated).Build());
        if (isAccess)
            await Conflict(app, db);
        db.Entry(order).Reload();
        await db.SaveChangesAsync().FailsWith(NotRepeatable);
    }

    private static App Audited(Store store) => new(store, audited: true) { Purchasing = t => t.WithAudit() };

    private static AuditEntryBuilder Entry(Order order) =>
        AuditEntry.Builder("Order", () => order.Id).WithAction("purchasing.order.approved");

    public abstract record OfConcert
    {
        public Guid EventId { get; init; }
    }

    public sealed record Booked : OfConcert;

    public abstract class DomainEvent
    {
        public Guid Id { get; init; } = Guid.NewGuid();
        public DateTime OccurredAt { get; init; } = DateTime.UtcNow;
    }

    public sealed class Paid : DomainEvent
    {
        public string Note { get; init; } = "";
        public List<int> Items { get; init; } = [];
    }
}
