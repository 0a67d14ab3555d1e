using Dapper;

namespace Trilha.Tests;

/// <summary>A message of the tenant acme meets a context whose tenant is not set, and may fall back to main.</summary>
public class WrongTenantTests
{
    private const string Advice = "t.Use<RestoreTenant>()";

    public enum Work
    {
        Query,
        Insert,
        InsertAndCatch,
        InsertAndLogTenant,
        ExecuteDelete,
    }

    [Theory, EveryCase]
    public async Task A_handler_without_its_tenant_sees_and_stores_nothing(
        Work work,
        bool fallsBack,
        bool hasTenantFrom
    )
    {
        await using var app = Create(Store.Sqlite, fallsBack, hasTenantFrom);
        app.Handle = async call =>
        {
            var db = ShopDb.Of(call);
            if (work == Work.InsertAndLogTenant)
                app.Log.Enqueue(call.Context.TenantId);
            if (work == Work.Query)
                app.Events.Enqueue(string.Concat(await db.Items.Select(each => each.Name).ToListAsync()));
            else if (work == Work.ExecuteDelete)
                await db.Items.ExecuteDeleteAsync();
            else
                db.AddItem("new");
            if (work == Work.InsertAndCatch)
            {
                await Record.ExceptionAsync(() => db.SaveChangesAsync());
                db.ChangeTracker.Clear();
            }
        };
        await DeliverAsync(app).IsRefused(Advice);
        Assert.Empty(app.Events);
        AssertUntouched(app);
    }

    [Theory]
    [InlineData("middleware that only logs")]
    [InlineData("handler that only logs")]
    [InlineData("raw SQL")]
    [InlineData("Dapper")]
    [InlineData("Dapper on the connection")]
    [InlineData("tenant from the payload")]
    public async Task Nothing_but_setting_or_using_the_tenant_lets_a_handler_pass(string how)
    {
        await using var app = Create(Store.Postgres, configure: t => _ =
                how.StartsWith("middleware") ? t.Use<LogTenant>()
                : how.StartsWith("Dapper") ? t.UseIsolationLevel(System.Data.IsolationLevel.ReadCommitted)
                : t);
        app.Handle = async call =>
        {
            var db = ShopDb.Of(call);
            if (how.StartsWith("handler"))
                app.Log.Enqueue(call.Context.TenantId);
            if (how.EndsWith("logs"))
                (await db.Items.SingleAsync()).Name = "changed";
            else if (how == "raw SQL")
                await db.Database.ExecuteSqlAsync($"DELETE FROM \"Items\" WHERE \"Tenant\" = {db.Tenant}");
            else if (how.StartsWith("Dapper"))
                await (
                    how == "Dapper" ? call.Context.Transaction.Connection! : db.Database.GetDbConnection()
                ).ExecuteAsync("DELETE FROM \"Items\" WHERE \"Tenant\" = @Tenant", new { db.Tenant });
            else
                db.Add(new Item { Tenant = call.Note });
        };
        await DeliverAsync(app).IsRefused(Advice);
        AssertUntouched(app);
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_handler_that_has_its_tenant_passes(bool fallsBack, bool hasTenantFrom)
    {
        foreach (var how in new[] { "middleware", "sets", "looks up", "explicit", "e-mail" })
        {
            await using var app = Create(Store.Sqlite, fallsBack, hasTenantFrom, t =>
                _ = how == "middleware" ? t.Use<RestoreTenant>() : t
            );
            app.Handle = async call =>
            {
                var db = ShopDb.Of(call);
                if (how == "sets")
                    db.Current.Id = call.Context.TenantId;
                if (how == "looks up")
                    db.Current.Id = (
                        await db.Items.IgnoreQueryFilters().SingleAsync(each => each.Name == "of acme")
                    ).Tenant;
                if (how == "explicit")
                    db.Add(
                        new Item
                        {
                            Tenant = call.Context.TenantId,
                            Name =
                                $"{await db.Items.IgnoreQueryFilters().CountAsync(each => each.Tenant == call.Context.TenantId)}",
                        }
                    );
                else if (how != "e-mail")
                    db.AddItem($"{await db.Items.CountAsync()}");
            };
            await DeliverAsync(app);
            Assert.Equal(how == "e-mail" ? [] : ["acme|1"], Items(app).Skip(2));
        }
    }

    [Theory, EveryCase]
    public async Task A_handler_may_choose_another_tenant_after_its_own(bool inNewScope)
    {
        await using var app = Create(Store.Sqlite, configure: t => t.Use<RestoreTenant>());
        app.Handle = async call =>
        {
            await using var scope = app.Host.Services.CreateAsyncScope();
            var db = inNewScope ? scope.ServiceProvider.GetRequiredService<ShopDb>() : ShopDb.Of(call);
            db.Current.Id = "globex";
            app.Events.Enqueue($"{await db.Items.CountAsync()}");
        };
        await DeliverAsync(app);
        Assert.Equal(["0"], app.Events);
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_second_context_needs_the_tenant_too(bool fallsBack)
    {
        await using var app = Create(Store.Sqlite, fallsBack, configure: t => t.Use<RestoreTenant>());
        app.Handle = async call =>
        {
            await using ShopDb second = new(
                call.Context.Services.GetRequiredService<DbContextOptions<ShopDb>>(),
                new(),
                ShopDb.Of(call).Fallback
            );
            app.Events.Enqueue($"{await second.Items.CountAsync()}");
        };
        await DeliverAsync(app).IsRefused("inject the ShopDb of the scope");
        Assert.Empty(app.Events);
    }

    [Fact, Trait("Tier", "core")]
    public async Task A_pooled_context_does_not_pass_with_the_tenant_of_its_last_user()
    {
        await using App app = new(Store.Sqlite)
        {
            Pooled = true,
            Purchasing = t => t.TenantFrom(db => db.Tenant).Use<LogTenant>(),
            Register = services => services.AddTrilhaTesting(),
            Handle = call => Task.FromResult(call.Context.Services.GetRequiredService<PurchasingDb>().Add(new Order())),
        };
        var sender = app.Get<BudgetDb>();
        sender.Enqueue(new Reserved("a"), new AggregateKey("a", "1"), new() { TenantId = "acme" });
        await sender.SaveChangesAsync();
        using (var request = app.Host.Services.CreateScope())
            request.ServiceProvider.GetRequiredService<PurchasingDb>().Tenant = "globex";
        await app.Tester.DeliverAsync().IsRefused(Advice);
        Assert.Empty(app.Orders);
    }

    [Theory, EveryCase]
    public async Task A_handler_s_message_gets_its_tenant_and_not_the_fallback(bool fallsBack)
    {
        await using var app = Create(Store.Sqlite, fallsBack);
        app.Handle = call =>
        {
            if (call.Note == "acme")
                ShopDb.Of(call).Enqueue(new Approved("next"), new AggregateKey("item", "2"));
            return Task.CompletedTask;
        };
        await DeliverAsync(app);
        Assert.Equal(["acme", "acme"], app.Calls.Select(call => call.Context.TenantId));
    }

    [Fact]
    public async Task TenantFrom_may_itself_query()
    {
        await using var app = Create(Store.Sqlite, configure: t =>
            t.TenantFrom(db => db.Items.Select(each => each.Tenant).First())
        );
        app.Handle = call =>
        {
            var db = ShopDb.Of(call);
            db.Current.Id = call.Context.TenantId;
            return Task.FromResult(db.AddItem($"{db.Items.Count()}"));
        };
        await DeliverAsync(app);
        Assert.Equal("acme|1", Items(app)[^1]);
    }

    [Fact]
    public async Task The_default_tenant_needs_no_middleware()
    {
        await using var app = Create(Store.Sqlite);
        app.Handle = call => Task.FromResult(ShopDb.Of(call).AddItem("new"));
        await DeliverAsync(app, "default");
        Assert.Equal("main|new", Items(app)[^1]);
    }

    [Theory, EveryCase]
    public async Task AfterCommit_needs_the_tenant_too(bool restores, bool reads)
    {
        App? running = null;
        await using var app = running = Create(Store.Sqlite, configure: t =>
            t.CollectFrom<Entity>(entity => entity.Events, entity => entity.Events!.Clear())
                .AfterCommit<Unrouted>(
                    async (_, context) =>
                    {
                        var db = context.Services.GetRequiredService<ShopDb>();
                        if (restores)
                            db.Current.Id = context.TenantId;
                        if (reads)
                            running!.Events.Enqueue((await db.Items.OrderBy(each => each.Id).FirstAsync()).Name);
                        db.AddItem("after");
                        await db.SaveChangesAsync();
                    }
                )
        );
        var request = app.Get<ShopDb>();
        request.Current.Id = "acme";
        request.AddItem("first").Raise(new Unrouted("a"));
        await request.SaveChangesAsync();
        Assert.Equal(restores ? ["acme|first", "acme|after"] : ["acme|first"], Items(app).Skip(2));
        Assert.Equal(restores && reads ? ["of acme"] : [], app.Events);
        Assert.Equal(!restores, app.Logged("Id = context.TenantId;"));
    }

    [Theory, EveryCase]
    public async Task A_transport_needs_the_tenant_only_for_a_tenant_s_rows(bool isFiltered)
    {
        await using var app = Create(Store.Sqlite, configure: t =>
            t.Message<Exported>("shipped", to: "carrier").Transport<Scripted>("carrier")
        );
        app.Handle = async call =>
        {
            call.Context.ToCloudEvent();
            var items = ShopDb.Of(call).Items;
            app.Events.Enqueue($"{await (isFiltered ? items : items.IgnoreQueryFilters()).CountAsync()}");
        };
        var delivery = DeliverAsync(app, message: new Exported("a"));
        await (isFiltered ? delivery.IsRefused(Advice) : delivery);
        Assert.Equal(isFiltered ? [] : ["2"], app.Events);
    }

    [Fact]
    public async Task An_inbox_guard_asks_for_a_retry()
    {
        await using var app = Create(Store.Sqlite, register: services => services.AddTrilhaInboxGuard("shop"));
        app.Handle = call => Task.FromResult(ShopDb.Of(call).AddItem("new"));
        MessageContext message = new()
        {
            MessageId = Guid.NewGuid(),
            Name = "sold",
            Origin = "shop",
            TenantId = "acme",
            Aggregate = new("item", "1"),
            Sequence = 1,
            Payload = """{"note":"a"}"""u8.ToArray(),
        };
        var result = await app
            .Host.Services.GetRequiredKeyedService<IInboxGuard>("shop")
            .ReceiveAsync(message.ToCloudEvent());
        Assert.Equal(InboxAction.Retry, result.Action);
        Assert.True(app.Logged(Advice));
        AssertUntouched(app);
    }

    [Fact]
    public async Task A_module_that_has_no_tenants_handles_a_tenant_s_message()
    {
        await using var app = App.Uninstalled(Store.Postgres);
        app.Purchasing = t => t.TenantFrom(_ => "main");
        app.Register = services => services.AddTrilhaTesting();
        StatsDb.AddTo(app);
        app.Handle = async call => (await StatsDb.Of(call).Stats.SingleAsync()).Count++;
        var db = app.Install<StatsDb>();
        db.Seed();
        db.Enqueue(new Approved("a"), new AggregateKey("stat", "1"), new() { TenantId = "acme" });
        await db.SaveChangesAsync();
        await app.Tester.DeliverAsync();
        Assert.Equal(1, db.Stats.Single().Count);
    }

    private static App Create(
        Store store,
        bool fallsBack = true,
        bool hasTenantFrom = true,
        Action<TrilhaBuilder<ShopDb>>? configure = null,
        Action<IServiceCollection>? register = null
    )
    {
        Fallback fallback = new(fallsBack ? "main" : null);
        var app = App.Uninstalled(store);
        // Where the consumer has no TenantFrom, only the producer declares one.
        app.Purchasing = t => t.TenantFrom(_ => fallback.Tenant);
        app.Register =
            register
            + (
                services =>
                    services
                        .AddTrilhaTesting()
                        .AddSingleton(fallback)
                        .AddDbContext<ShopDb>(options =>
                            _ =
                                store == Store.Sqlite
                                    ? options.UseSqlite(app.Database.ConnectionString)
                                    : options.UseNpgsql(app.Database.ConnectionString)
                        )
                        .AddTrilha<ShopDb>("shop", t =>
                        {
                            t.Message<Approved>("sold").Handle<Approved, Scripted>();
                            if (hasTenantFrom)
                                t.TenantFrom(db => db.Tenant);
                            configure?.Invoke(t);
                        })
            );
        app.Install<ShopDb>();
        app.Database.Query(
            """INSERT INTO "Items" ("Tenant", "Name") VALUES ('main', 'of main'), ('acme', 'of acme')"""
        );
        return app;
    }

    private static async Task DeliverAsync(App app, string tenant = "acme", object? message = null)
    {
        var db = app.Get<ShopDb>();
        db.Enqueue(message ?? new Approved(tenant), new AggregateKey("item", "1"), new() { TenantId = tenant });
        await db.SaveChangesAsync();
        await app.Tester.DeliverAsync();
    }

    private static List<string> Items(App app) =>
        app.Database.Query("""SELECT "Tenant", "Name" FROM "Items" ORDER BY "Id" """);

    private static void AssertUntouched(App app)
    {
        Assert.Equal(["main|of main", "acme|of acme"], Items(app));
        Assert.Empty(app.Database.Query("SELECT 1 FROM outbox_shop.inbox_message"));
    }

    private sealed record Fallback(string? Tenant);

    private sealed class Item : Entity
    {
        public int Id { get; set; }
        public string? Tenant { get; set; }
        public string Name { get; set; } = "";
    }

    private sealed class ShopDb(DbContextOptions<ShopDb> options, CurrentTenant current, Fallback fallback)
        : DbContext(options)
    {
        public CurrentTenant Current => current;
        public Fallback Fallback => fallback;
        public string? Tenant => current.Id ?? fallback.Tenant;
        public DbSet<Item> Items => Set<Item>();

        public static ShopDb Of(Call call) => call.Context.Services.GetRequiredService<ShopDb>();

        public Item AddItem(string name) => Add(new Item { Tenant = Tenant, Name = name }).Entity;

        protected override void OnModelCreating(ModelBuilder modelBuilder) =>
            modelBuilder.Entity<Item>().HasQueryFilter(each => each.Tenant == Tenant);
    }

    private sealed class RestoreTenant(CurrentTenant tenant) : IMessageMiddleware
    {
        public Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken)
        {
            tenant.Id = context.TenantId;
            return next();
        }
    }

    private sealed class LogTenant(App app) : IMessageMiddleware
    {
        public Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken)
        {
            app.Log.Enqueue(context.TenantId);
            return next();
        }
    }
}
