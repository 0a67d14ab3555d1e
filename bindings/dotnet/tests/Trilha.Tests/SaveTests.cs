using Microsoft.EntityFrameworkCore.Diagnostics;
using Npgsql;

namespace Trilha.Tests;

public class SaveTests
{
    private static readonly AggregateKey Key = new("order", "1");

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_row_and_its_message_are_stored_together_or_not_at_all(
        Store store,
        bool async,
        AutoTransactionBehavior behavior
    )
    {
        await using App app = new(store) { Purchasing = t => t.Message<Unrouted>("order.unrouted") };
        var db = app.Db();
        db.Database.AutoTransactionBehavior = behavior;
        if (behavior == AutoTransactionBehavior.Never)
        {
            await db.Save(Order.Approved("a"), async).IsRefused("BeginTransaction");
            Assert.False(app.Logged("INSERT"));
            return;
        }
        await db.Save(Order.With(new Unrouted("lost")), async).FailsWith("NO_ROUTE");
        app.AssertSaved();

        db.ChangeTracker.Clear();
        await db.Save(Order.Approved("a"), async);
        await db.Save(async);
        app.AssertSaved("a");
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_mapper_sees_generated_values_and_a_failed_save_takes_them_back(Store store, bool async)
    {
        var fails = true;
        await using App app = new(store)
        {
            Purchasing = t =>
                t.Map<Started>(e => fails ? throw new TimeZoneNotFoundException() : new Approved(Describe(e.Order))),
        };
        var db = app.Db();
        Order order = new() { Lines = { new() } };
        order.Raise(new Started(order));
        await Assert.ThrowsAsync<TimeZoneNotFoundException>(() => db.Save(order, async));
        Assert.Equal("0 0  0", Describe(order));
        app.AssertSaved();

        fails = false;
        await db.Save(async);
        var inserted = Describe(order);
        Assert.Matches(@"^([1-9]) \1 draft [1-9]", inserted);
        order.Version++;
        order.Raise(new Started(order));
        await db.Save(async);
        Assert.NotEqual(inserted, Describe(order));
        Assert.Equal([inserted, Describe(order)], app.Messages);
        Assert.Equal(
            $"orders|{order.Id}|1.0.0|purchasing|default",
            app.Stored("aggregate_type, aggregate_key, version, origin, tenant_id").Distinct().Single()
        );

        static string Describe(Order order) => $"{order.Id} {order.Lines[0].OrderId} {order.Status} {order.Stamp}";
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_save_that_changes_no_row_stores_its_messages_in_the_order_raised(Store store, bool async)
    {
        await using App app = new(store);
        var (db, order) = (app.Db(), Order.Approved("1"));
        await db.Save(order, async);
        Assert.False(db.ChangeTracker.HasChanges());
        order.Raise(new Approved("2"));
        db.Enqueue(new Approved("3"), order);
        order.Raise(new Approved("4"));
        Assert.True(db.ChangeTracker.HasChanges());
        await db.Save(async);
        db.Enqueue(new Approved("5"), new AggregateKey("orders", $"{order.Id}"));
        db.Enqueue(new Approved("6"), order);
        await db.Save(async);
        Assert.Equal(["1", "2", "3", "4", "5", "6"], app.Messages);
        Assert.Equal(["1", "2", "4"], app.Events);
    }

    [Theory, EveryCase]
    public async Task A_deleted_entity_and_one_that_is_added_later_name_their_aggregates(Store store)
    {
        await using App app = new(store);
        var (db, order) = (app.Db(), new Order());
        db.Enqueue(new Approved("early"), order);
        await db.Save(order);
        db.Remove(order).Entity.Raise(new Approved("deleted"));
        await db.SaveChangesAsync();
        Assert.Equal(["1|1", "1|2"], app.Stored("aggregate_key, aggregate_sequence"));
    }

    [Theory, EveryCase]
    public async Task A_module_names_the_company_of_its_tenant_s_messages(Store store)
    {
        string? company = "north";
        await using App app = new(store) { Purchasing = t => t.TenantFrom(_ => "acme").CompanyFrom(_ => company) };
        var (db, order) = (app.Db(), Order.Approved("collected"));
        await db.Save(order);
        db.Enqueue(new Approved("enqueued"), order);
        db.Enqueue(new Approved("explicit"), order, new() { CompanyId = "south" });
        db.Enqueue(new Approved("another tenant"), order, new() { TenantId = "globex" });
        company = null;
        db.Enqueue(new Approved("none"), order);
        await db.SaveChangesAsync();
        Assert.Equal(
            ["acme|north", "acme|north", "acme|south", "acme|", "globex|"],
            app.Stored("tenant_id, company_id")
        );
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task An_unsaved_message_is_forgotten_with_a_warning(Store store, bool pooled, bool byClear)
    {
        await using App app = new(store) { Pooled = pooled };
        using (var scope = app.Host.Services.CreateScope())
        {
            var db = scope.ServiceProvider.GetRequiredService<PurchasingDb>();
            db.Enqueue(new Approved("forgotten"), Key);
            if (byClear)
            {
                db.ChangeTracker.Clear();
                await db.SaveChangesAsync();
            }
        }
        Assert.True(app.Logged("Warning: Messages of type Approved were enqueued but not saved"));
        await app.Db().Save(Order.Approved("a"));
        app.AssertSaved("a");
    }

    [Theory, EveryCase]
    public async Task An_override_of_SaveChangesAsync_can_enqueue(Store store)
    {
        await using App app = new(store);
        var (db, order) = (app.Db(), new Order());
        db.BeforeSave = self => self.Enqueue(new Approved("a"), order);
        await db.Save(order);
        Assert.Equal(["a"], app.Messages);
    }

    [Theory, EveryCase]
    public async Task A_dispatcher_that_clears_durable_events_fails_every_save(Store store, bool async)
    {
        var order = Order.Approved("a");
        await using App app = new(store)
        {
            Options = options =>
                options.AddInterceptors(new BeforeSave(() => order.Events!.Clear(), suppresses: false)),
        };
        var db = app.Db();
        await db.Save(order, async).IsRefused("call Enqueue from the dispatcher's handlers");
        await db.Save(async).IsRefused("Approved");
        app.AssertSaved();
    }

    [Fact]
    public async Task A_change_after_that_refusal_does_not_give_the_cleared_event_up()
    {
        Order order = new() { Name = "first" };
        await using App app = new(Store.Sqlite)
        {
            Options = options =>
                options.AddInterceptors(new BeforeSave(() => order.Events?.Clear(), suppresses: false)),
        };
        var db = app.Db();
        await db.Save(order);
        (order.Name, order.Version) = ("second", 5);
        order.Raise(new Approved("a"));
        await db.SaveChangesAsync().IsRefused("Approved");
        order.Name = "failed";
        await db.SaveChangesAsync().IsRefused("Approved");
        Assert.Equal(["first"], app.Orders);
    }

    [Fact]
    public async Task A_collector_that_pops_its_events_is_refused()
    {
        Queue<object[]> events = new([
            [new Approved("a")],
        ]);
        await using App app = new(Store.Sqlite)
        {
            Purchasing = t => t.CollectFrom<Order>(_ => events.TryDequeue(out var all) ? all : [], _ => { }),
        };
        await app.Db().Save(new Order()).IsRefused("removes events while it reads them");
    }

    [Theory, EveryCase]
    public async Task A_suppressed_save_stores_no_message(bool async)
    {
        await using App app = new(Store.Sqlite)
        {
            Options = options => options.AddInterceptors(new BeforeSave(() => { }, suppresses: true)),
        };
        await app.Db().Save(Order.Approved("a"), async);
        app.AssertSaved();
    }

    [Theory, EveryCase]
    public async Task A_message_that_is_too_large_fails_its_save_even_if_the_caller_commits(
        Store store,
        bool savepoints
    )
    {
        await using App app = new(store);
        var db = app.Db();
        db.Database.AutoSavepointsEnabled = savepoints;
        using var transaction = db.Database.BeginTransaction();
        await db.Save(Order.Approved("a"));
        await db.Save(Order.Approved(new string('ç', 1 << 19))).FailsWith("PAYLOAD_TOO_LARGE");
        transaction.Commit();
        app.AssertSaved("a");
        Assert.False(app.Logged("ççç"));
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task Text_is_stored_as_it_is(Store store)
    {
        const string Text = "João's \"{a,b}\" \\ @p0; NULL 😀\n";
        await using App app = new(store);
        await app.SendAsync(new Approved(Text + "\0"), Text, tenant: "007");
        Assert.Equal([Text + "\0"], app.Messages);
        Assert.Equal([$"{Text}|007"], app.Stored("aggregate_key, tenant_id"));
        await app.SendAsync(new Approved("a"), key: "").FailsWith("MESSAGE_REFUSED");
    }

    [Fact]
    public async Task A_mapper_returns_several_messages_or_none_and_an_unused_event_is_reported_once()
    {
        await using App app = new(Store.Sqlite)
        {
            Purchasing = t =>
                t.Map<Version>(e => e.Major == 0 ? null : new object[] { new Approved("a"), new Exported("b") }),
        };
        foreach (var raised in new object[] { new Version(0, 0), new Version(1, 0), Key, Key })
            await app.Db().Save(Order.With(raised));
        Assert.Equal(["a", "b"], app.Messages);
        Assert.Single(app.Log, line => line.Contains("which nothing takes"));
        Assert.Contains(
            "Message<Unrouted>",
            Assert.Throws<InvalidOperationException>(() => app.Db().Enqueue(new Unrouted("a"), Key)).Message
        );
        await app.Db().Save(Order.With(new Derived("a", 1))).IsRefused("would lose its own properties");
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_pooled_context_keeps_nothing_of_the_previous_tenant(Store store, bool async)
    {
        await using App app = new(store)
        {
            Pooled = true,
            Purchasing = t => t.TenantFrom(db => db.Tenant),
            Settings = store == Store.Postgres ? ";Maximum Pool Size=1" : "",
        };
        HashSet<DbContext> used = [];
        foreach (var tenant in new[] { "a", "b" })
        {
            using var scope = app.Host.Services.CreateScope();
            var db = scope.ServiceProvider.GetRequiredService<PurchasingDb>();
            used.Add(db);
            db.Tenant = tenant;
            using var transaction = db.Database.BeginTransaction();
            await db.Save(Order.Approved(tenant), async);
            if (tenant == "b")
                await transaction.Commit(async);
        }
        Assert.Single(used);
        Assert.Equal(["b"], app.Stored("tenant_id"));

        var anonymous = app.Db();
        anonymous.Tenant = null;
        await anonymous.Save(Order.Approved("c"), async).FailsWith("TENANT_MISSING");
        app.AssertSaved("b");
    }

    [Theory, EveryCase]
    public async Task An_event_handler_can_use_the_only_connection_and_its_failure_repeats_nothing(
        Store store,
        bool async
    )
    {
        await using App app = new(store)
        {
            Retries = true,
            Settings = store == Store.Postgres ? ";Maximum Pool Size=1" : "",
        };
        app.Purchasing = t =>
            t.AfterCommit<Approved>((_, _) => throw new NpgsqlException("transient", new IOException()))
                .AfterCommit<Approved>(
                    async (_, context) =>
                    {
                        var db = context.Services.GetRequiredService<PurchasingDb>();
                        await db.Save(new Order { Name = "saw " + (await db.Orders.SingleAsync()).Name });
                    }
                );
        await app.Db().Save(Order.Approved("a"), async);
        Assert.Equal(["a", "saw a"], app.Orders);
        Assert.Single(app.Log, line => line.Contains("An AfterCommit handler") && line.Contains("NpgsqlException"));
    }

    [Fact]
    public async Task Event_handlers_that_raise_events_for_each_other_are_stopped()
    {
        await using App app = new(Store.Sqlite)
        {
            Purchasing = t =>
                t.AfterCommit<Unrouted>(
                    (e, context) => context.Services.GetRequiredService<PurchasingDb>().Save(Order.With(e))
                ),
        };
        await app.Db().Save(Order.With(new Unrouted("a")));
        Assert.True(app.Logged("NESTED_TOO_DEEP"));
    }

    [Fact, Trait("Tier", "core")]
    public async Task Saves_that_name_aggregates_in_opposite_orders_do_not_deadlock()
    {
        await using App app = new(Store.Postgres);
        var keys = Enumerable.Range(0, 100).Select(key => new AggregateKey("order", $"{key}")).ToList();
        await Task.WhenAll(
            Enumerable
                .Range(0, 6)
                .Select(number =>
                {
                    var db = app.Db();
                    keys.Reverse();
                    foreach (var key in keys)
                        db.Enqueue(new Approved("a"), key);
                    return db.SaveChangesAsync();
                })
        );
        Assert.Equal(600, app.Messages.Count);
    }

    [Fact]
    public async Task A_property_that_holds_a_subclass_fails_the_save()
    {
        await using App app = new(Store.Sqlite) { Purchasing = t => t.Message<Tuple<Approved>>("a") };
        await app.SendAsync(new Tuple<Approved>(new Derived("a", 1))).IsRefused("[JsonDerivedType]");
    }

    [Fact]
    public async Task Events_may_be_discarded_after_an_interceptor_has_refused_the_save()
    {
        var order = Order.Approved("invalid");
        await using App app = new(Store.Sqlite)
        {
            Options = options =>
                options.AddInterceptors(
                    new BeforeSave(() => ArgumentOutOfRangeException.ThrowIfEqual(order.Name, "invalid"), false)
                ),
        };
        var db = app.Db();
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => db.Save(order));
        order.Events![0] = new Approved(order.Name = "a");
        await db.SaveChangesAsync();
        app.AssertSaved("a");
    }

    [Fact]
    public async Task A_dispatcher_whose_handler_saves_is_noticed_too()
    {
        await using App app = new(Store.Sqlite);
        var order = Order.Approved("a");
        PurchasingDb? db = null;
        app.Options = options =>
            options.AddInterceptors(
                new BeforeSave(() => _ = order.Events!.RemoveAll(_ => true) > 0 ? db!.SaveChanges() : 0, false)
            );
        await (db = app.Db()).Save(order).IsRefused("Replace that dispatcher");
        app.AssertSaved();
    }

    [Fact]
    public async Task A_dispatcher_that_clears_an_entity_before_it_is_tracked_is_noticed_too()
    {
        await using App app = new(Store.Sqlite);
        List<object> lineEvents = [];
        app.Purchasing = t => t.CollectFrom<Line>(_ => lineEvents, _ => lineEvents.Clear());
        app.Options = options => options.AddInterceptors(new BeforeSave(lineEvents.Clear, false));
        var (db, order) = (app.Db(), new Order());
        await db.Save(order);
        order.Lines.Add(new());
        lineEvents.Add(new Approved("a"));
        await db.SaveChangesAsync().IsRefused("Replace that dispatcher");
    }

    private sealed record Derived(string Note, int More) : Approved(Note);

    private sealed class BeforeSave(Action action, bool suppresses) : SaveChangesInterceptor
    {
        public override InterceptionResult<int> SavingChanges(
            DbContextEventData eventData,
            InterceptionResult<int> result
        )
        {
            action();
            return suppresses ? InterceptionResult<int>.SuppressWithResult(0) : result;
        }

        public override ValueTask<InterceptionResult<int>> SavingChangesAsync(
            DbContextEventData eventData,
            InterceptionResult<int> result,
            CancellationToken cancellationToken = default
        ) => new(SavingChanges(eventData, result));
    }
}
