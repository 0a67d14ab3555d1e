using System.ComponentModel.DataAnnotations;
using Microsoft.EntityFrameworkCore.Infrastructure;
using static Trilha.Tests.EventStateTests;

namespace Trilha.Tests;

/// <summary>Retries with owned types, stamps and status tokens, and with objects that come back after Clear().</summary>
public class RetryShapeTests
{
    public enum Return
    {
        Update,
        UpdateInNewContext,
        UpdateInRebuiltModel,
        RaiseAgain,
        AttachAndFail,
        UpdateAndFail,
    }

    [Theory, EveryCase]
    public async Task An_object_that_returns_after_a_failure_stores_its_event_once_with_its_change(Return how)
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        Approve(order);
        app.Database.Query("UPDATE orders SET version = 5");
        await Assert.ThrowsAsync<DbUpdateConcurrencyException>(() => db.SaveChangesAsync());
        if (how is Return.UpdateInNewContext or Return.UpdateInRebuiltModel)
        {
            var model = db.Model;
            if (how == Return.UpdateInRebuiltModel)
                app.Options = options => options.ReplaceService<IModelCustomizer, WithCustomer>();
            db.Dispose();
            db = app.Db();
            Assert.True(how == Return.UpdateInNewContext || db.Model != model);
        }
        db.ChangeTracker.Clear();
        order.Version = 5;
        if (how == Return.RaiseAgain)
            Approve(order);
        if (how == Return.UpdateAndFail)
            order.Name = "failed";
        if (how == Return.AttachAndFail)
            db.Attach(order).Entity.Version++;
        else
            db.Update(order);
        await SaveOrRefuse(db, isRefused: how == Return.UpdateAndFail);
        var isStored = how is not (Return.AttachAndFail or Return.UpdateAndFail);
        Assert.Equal([isStored ? "approved" : ""], app.Orders);
        Assert.Equal(isStored ? ["approved"] : [], app.Messages);
        Assert.False(app.Logged("Warning: Messages"));
    }

    [Theory, EveryCase]
    public async Task A_retry_after_Clear_may_write_an_owned_type_of_the_same_row(bool repeats)
    {
        await using var app = AppWithCustomer();
        var db = app.Db();
        var customer = db.Set<Customer>().Single();
        db.Enqueue(new Approved(customer.Stamp = "approved"), customer);
        await FailOnceAsync(app, db);
        db.ChangeTracker.Clear();
        customer = db.Set<Customer>().Single();
        customer.Address.City = "Recife";
        if (repeats)
            customer.Stamp = "approved";
        await SaveOrRefuse(db, isRefused: repeats);
        Assert.False(app.Logged(Dropped));
    }

    [Theory, EveryCase]
    public async Task A_retry_with_a_new_stamp_on_its_root_is_refused_without_its_Enqueue(bool repeats)
    {
        await using var app = AppWithCustomer();
        var db = app.Db();
        db.Enqueue(new Approved("moved"), Touch("first", moves: true));
        await FailOnceAsync(app, db);
        db.ChangeTracker.Clear();
        Touch("second", moves: repeats);
        await SaveOrRefuse(db, isRefused: repeats);
        Assert.False(app.Logged(Dropped));

        Customer Touch(string stamp, bool moves)
        {
            var customer = db.Set<Customer>().Single();
            customer.Stamp = stamp;
            if (moves)
                customer.Address.City = "Recife";
            return customer;
        }
    }

    [Fact]
    public async Task A_conflict_on_a_status_token_drops_the_event_if_the_other_writer_stored_the_same()
    {
        await using var app = AppWithCustomer();
        var db = app.Db();
        var customer = db.Set<Customer>().Single();
        customer.Raise(new Approved(customer.Status = "approved"));
        app.Database.Query("UPDATE Customer SET Status = 'approved'");
        await Assert.ThrowsAsync<DbUpdateConcurrencyException>(() => db.SaveChangesAsync());
        db.Entry(customer).OriginalValues.SetValues(db.Entry(customer).GetDatabaseValues()!);
        await db.SaveChangesAsync();
        Assert.Empty(app.Messages);
    }

    [Theory, EveryCase]
    public async Task Requests_that_end_with_an_unsaved_relationship_share_one_warning(bool clears)
    {
        await using App app = new(Store.Sqlite);
        for (var request = 0; request < 3; request++)
        {
            using var db = app.Db();
            Order order = new(),
                other = new() { Lines = { new() } };
            db.Add(other);
            await db.Save(order);
            order.Lines.Add(other.Lines[0]);
            order.Raise(new Approved("a"));
            if (clears)
                db.ChangeTracker.Clear();
        }
        Assert.Single(app.Log, line => line.StartsWith("Warning"));
    }

    [Fact]
    public async Task Requests_that_clear_their_work_and_save_another_table_share_one_warning()
    {
        await using var app = AppWithCustomer();
        for (var request = 0; request < 3; request++)
        {
            using var db = app.Db();
            db.Enqueue(new Approved(db.Set<Customer>().Single().Stamp = "a"), new AggregateKey("customer", "1"));
            db.ChangeTracker.Clear();
            await db.Save(new Order { Name = "rejected" });
        }
        Assert.Single(app.Log, line => line.StartsWith("Warning"));
    }

    private static App AppWithCustomer()
    {
        App app = new(Store.Sqlite) { Options = options => options.ReplaceService<IModelCustomizer, WithCustomer>() };
        app.Database.Query("CREATE TABLE Customer (Id INTEGER PRIMARY KEY, Status, Stamp, Address_City)");
        app.Database.Query("INSERT INTO Customer VALUES (1, '', '', '')");
        return app;
    }

    private static async Task FailOnceAsync(App app, DbContext db)
    {
        app.Database.Query("CREATE TRIGGER busy BEFORE UPDATE ON Customer BEGIN SELECT RAISE(ABORT, 'busy'); END");
        await Assert.ThrowsAsync<DbUpdateException>(() => db.SaveChangesAsync());
        app.Database.Query("DROP TRIGGER busy");
    }

    private sealed class Customer : Entity
    {
        public int Id { get; set; }

        [ConcurrencyCheck]
        public string Status { get; set; } = "";
        public string Stamp { get; set; } = "";
        public Address Address { get; set; } = new();
    }

    private sealed class Address
    {
        public string City { get; set; } = "";
    }

    private sealed class WithCustomer(ModelCustomizerDependencies dependencies) : ModelCustomizer(dependencies)
    {
        public override void Customize(ModelBuilder modelBuilder, DbContext context)
        {
            base.Customize(modelBuilder, context);
            if (context is PurchasingDb)
                modelBuilder.Entity<Customer>().OwnsOne(each => each.Address);
        }
    }
}
