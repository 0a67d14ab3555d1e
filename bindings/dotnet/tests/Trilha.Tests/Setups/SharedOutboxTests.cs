using System.Data.Common;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha.Tests;

[Trait("Platform", "Linux")]
public class SharedOutboxTests
{
    private const string SharedOrder = "each have a table orders";

    /// <summary>A third module, with a table of the same name as purchasing's.</summary>
    public class SalesDb(DbContextOptions<SalesDb> options) : DbContext(options)
    {
        protected override void OnModelCreating(ModelBuilder modelBuilder) =>
            modelBuilder.Entity<Reservation>().ToTable("orders", "sales");
    }

    [Theory, EveryCase]
    public async Task Tables_of_one_name_are_separate_or_reported(bool qualified, bool collects)
    {
        using var database = TestDatabase.Missing(Store.Postgres);
        await using var app = Shared(database, qualified);
        app.Handle = call => call.Note == "bad" ? throw new MessageRejectedException("no") : Task.CompletedTask;
        app.Budget += t => t.Handle<Unrouted, Scripted>();
        app.Register = services =>
            services
                .AddDbContext<SalesDb>(o => o.UseNpgsql(database.ConnectionString))
                .AddTrilha<SalesDb>("sales", t =>
                {
                    Share(t, qualified).Message<Unrouted>("sales.placed", to: "budget");
                    if (collects)
                        t.CollectFrom<Entity>(entity => entity.Events, entity => entity.Events!.Clear());
                });
        await StartAsync(app);
        app.Get<SalesDb>().GetService<IRelationalDatabaseCreator>().CreateTables();
        Assert.Equal(collects && !qualified, app.Logged(SharedOrder));

        await app.Db().Save(Order.Approved("bad"));
        foreach (var sales in new[] { app.Get<SalesDb>(), app.Get<SalesDb>() })
        {
            sales.Enqueue(new Unrouted("good"), sales.Add(new Reservation()).Entity);
            await sales.SaveChangesAsync();
        }
        string[] expected = qualified
            ? ["purchasing.orders|1|DeadLettered", "sales.orders|1|Dispatched", "sales.orders|2|Dispatched"]
            : ["orders|1|DeadLettered", "orders|1|Pending", "orders|2|Dispatched"];
        await app.UntilAsync(() =>
            database
                .Query(
                    "SELECT aggregate_type, aggregate_key, status FROM outbox_all.producer_outbox ORDER BY 1, 2, aggregate_sequence"
                )
                .SequenceEqual(expected)
        );
        Assert.Equal(qualified ? 0 : 1, app.Log.Count(line => line.Contains(SharedOrder)));
    }

    [Theory, EveryCase]
    public async Task Modules_exchange_messages_through_one_outbox_without_a_warning(Store store, bool qualified)
    {
        using var database = TestDatabase.Missing(store);
        await using var app = Shared(database, qualified);
        app.Handle = call =>
        {
            if (call.Context.Destination == "budget")
                call.Reserve().Raise(new Reserved("b"));
            return Task.CompletedTask;
        };
        await StartAsync(app);
        await app.Db().Save(Order.Approved("a"));
        await app.UntilAsync(() => database.Query("SELECT 1 FROM outbox_all.inbox_message").Count == 2);
        Assert.Equal(
            qualified ? ["purchasing.orders", "budget.reservations"] : ["orders", "reservations"],
            app.Calls.Select(call => call.Context.Aggregate.Type)
        );
        Assert.False(app.Logged("share the outbox"));
        await app.Get<TrilhaOperator>().ForAllTenants(qualified ? "outbox_all" : "budget").ListLanesAsync();
    }

    [Theory, EveryCase]
    public async Task A_delay_key_belongs_to_its_module(Store store)
    {
        using var database = TestDatabase.Missing(store);
        await using var app = Shared(database, qualified: true);
        await StartAsync(app);
        EnqueueOptions later = new() { DueAt = DateTimeOffset.UtcNow.AddDays(1), DelayKey = "timeout-7" };
        var (purchasing, budget) = (app.Db(), app.Get<BudgetDb>());
        purchasing.Enqueue(new Approved("a"), new AggregateKey("order", "7"), later);
        await purchasing.SaveChangesAsync();
        budget.Enqueue(new Reserved("b"), new AggregateKey("order", "7"), later);
        await budget.SaveChangesAsync();
        Assert.Equal(["budget.timeout-7", "purchasing.timeout-7"], Keys());

        await purchasing.ExecuteInTransactionAsync(async token =>
            Assert.True(await purchasing.CancelDelayedAsync("timeout-7", cancellationToken: token))
        );
        Assert.Equal(["budget.timeout-7"], Keys());
        await budget.ExecuteInTransactionAsync(async token =>
            Assert.True(
                await app.Get<TrilhaOutbox>()
                    .CancelDelayedAsync<Reserved>(
                        budget.Database.CurrentTransaction!.GetDbTransaction(),
                        "timeout-7",
                        cancellationToken: token
                    )
            )
        );
        Assert.Empty(Keys());

        List<string> Keys() => database.Query("SELECT delay_key FROM outbox_all.outbox_delayed ORDER BY 1");
    }

    [Theory, EveryCase]
    public async Task A_message_name_with_other_routes_in_another_module_stops_the_start(bool sameRoute)
    {
        using var database = TestDatabase.Missing(Store.Sqlite);
        await using var app = Shared(database, qualified: true);
        app.Budget += t => t.Message<Unrouted>("order.exported", to: sameRoute ? "erp" : "crm");
        var start = app.Host.StartAsync();
        await (sameRoute ? start : start.IsRefused("\"purchasing\" would also send order.exported to \"crm\""));
    }

    [Fact]
    public async Task A_module_that_only_handles_does_not_forbid_settings_of_the_outbox()
    {
        using var database = TestDatabase.Missing(Store.Sqlite);
        await using var app = Shared(database, qualified: true);
        app.Register = services =>
            services.AddTrilha("reports", _ => database.Connect(), t => t.UseSharedSchema("outbox_all"));
        await app.StartRelayAsync(options => options.Outboxes["outbox_all"] = new() { MaxLanes = 4 });
    }

    [Fact]
    public async Task A_connection_that_needs_a_tenant_does_not_stop_the_start()
    {
        using var database = TestDatabase.Missing(Store.Postgres);
        await using var app = Shared(database, qualified: false);
        app.Options = options => options.AddInterceptors(new NeedsTenant());
        await app.Host.StartAsync();
    }

    [Theory, EveryCase]
    public async Task Messages_that_wait_under_their_plain_names_stop_the_start(Store store, bool wasQualified)
    {
        using var database = TestDatabase.Missing(store);
        await using (var old = Shared(database, wasQualified))
        {
            old.Handle = _ => throw new MessageRejectedException("no");
            await StartAsync(old);
            var db = old.Db();
            EnqueueOptions later = new() { DueAt = DateTimeOffset.UtcNow.AddDays(1), DelayKey = "timeout-7" };
            db.Enqueue(new Exported("a"), new AggregateKey("order", "7"), later);
            await db.Save(Order.Approved("a"));
            await old.UntilAsync(() =>
                database.Query("SELECT 1 FROM outbox_all.outbox_lane WHERE state = 'X'").Count > 0
            );
        }
        await using var app = Shared(database, qualified: true);
        var start = app.StartRelayAsync();
        await (wasQualified ? start : start.IsRefused("Delayed messages of the module \"purchasing\" wait"));
        Assert.True(app.Logged("outbox_all ended: done"));
    }

    [Theory]
    [InlineData(Store.Sqlite, true)]
    [InlineData(Store.Postgres, true)]
    [InlineData(Store.Postgres, false)]
    public async Task An_entity_s_message_does_not_overtake_those_under_its_plain_name(Store store, bool hasRelay)
    {
        using var database = TestDatabase.Missing(store);
        await using (var old = Shared(database, qualified: false))
        {
            old.Handle = _ => throw new MessageRejectedException("no");
            await StartAsync(old);
            await old.Db().Save(Order.Approved("first"));
            await old.UntilAsync(() => Lanes("state = 'X'") == 1);
        }
        await using var app = Shared(database, qualified: true);
        await (hasRelay ? app.StartRelayAsync() : app.Host.StartAsync());
        await app.Db().Save(Order.Approved("of another order"));
        await ApproveAgainAsync()
            .IsRefused("would overtake messages that wait in outbox_all under the aggregate type orders");
        Assert.DoesNotContain("second", app.Orders);

        await using var repair = Shared(database, qualified: true);
        await repair.StartRelayAsync();
        var messages = repair.Get<TrilhaOperator>().ForTenant("outbox_all", "default");
        var dead = Assert.Single(await messages.ListLanesAsync(MessageStatus.DeadLettered));
        await messages.RetryAsync(dead.MessageId, dead.Destination, "u", "fixed");
        await repair.UntilAsync(() => Lanes("1 = 1") == 0);
        await ApproveAgainAsync();
        await repair.UntilAsync(() => app.Reservations.Count == 3);
        Assert.Equal("second", app.Reservations[^1]);

        int Lanes(string condition) => database.Query($"SELECT 1 FROM outbox_all.outbox_lane WHERE {condition}").Count;

        Task ApproveAgainAsync()
        {
            var db = app.Db();
            var order = db.Orders.Single(each => each.Id == 1);
            db.Enqueue(new Approved(order.Name = "second"), order);
            return db.SaveChangesAsync();
        }
    }

    [Theory, EveryCase]
    public async Task Messages_that_stay_in_the_former_outbox_stop_the_start(Store store, bool hasBacklog)
    {
        await using App old = new(store);
        if (hasBacklog)
            await old.SendAsync(new Approved("a"));
        await using var app = Shared(old.Database, qualified: true);
        app.Register = services => services.AddTrilhaRelay();
        var differ = app.Db().GetService<IMigrationsModelDiffer>();
        Assert.NotEmpty(differ.GetDifferences(ModelOf(old), ModelOf(app)));

        await app.Get<TrilhaOutbox>().InstallAsync();
        var start = app.Host.StartAsync();
        await (hasBacklog ? start.IsRefused("remain in its former outbox outbox_purchasing") : start);
        Assert.Empty(app.Calls);

        await using var draining = Shared(old.Database, qualified: true);
        await draining.StartRelayAsync(options =>
            options.Sources.Add(new("outbox_purchasing", old.Database.ConnectionString) { Destinations = ["budget"] })
        );
        await draining.UntilAsync(() =>
            draining.Logged("outbox_all ended: done") && old.Reservations.Count == (hasBacklog ? 1 : 0)
        );

        static IRelationalModel ModelOf(App app) => app.Db().GetService<IDesignTimeModel>().Model.GetRelationalModel();
    }

    private sealed class NeedsTenant : DbConnectionInterceptor
    {
        public override DbConnection ConnectionCreated(ConnectionCreatedEventData eventData, DbConnection result) =>
            throw new InvalidOperationException("no tenant");
    }

    private static TrilhaBuilder<T> Share<T>(TrilhaBuilder<T> module, bool qualified)
        where T : class => qualified ? module.UseSharedSchema("outbox_all") : module.UseSchema("outbox_all");

    private static App Shared(TestDatabase database, bool qualified) =>
        new(database) { Purchasing = t => Share(t, qualified), Budget = t => Share(t, qualified) };

    private static Task StartAsync(App app)
    {
        app.Register += services => services.AddTrilhaRelay();
        TestDatabase.Create(app.Host.Services);
        return app.Host.StartAsync();
    }
}
