using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;

namespace Trilha.Tests;

[Trait("Platform", "Linux")]
public class InMemoryTests
{
    private static readonly AggregateKey Key = new("order", "1");

    [Fact]
    public async Task A_unit_test_saves_without_services()
    {
        await using var log = InMemory("Production");
        using LoggerFactory loggers = new([log]);
        await using PurchasingDb db = new(OwnOptions().UseLoggerFactory(loggers).Options);
        Order order = new();
        db.Add(order);
        db.Enqueue(new Approved("a"), order);
        db.Enqueue(new Approved("b"), order, new() { DueAt = DateTimeOffset.UtcNow.AddDays(1), DelayKey = "b" });
        Assert.Equal(1, await db.SaveChangesAsync());
        Assert.True(await db.CancelDelayedAsync("b"));
        Assert.False(await db.CancelDelayedAsync("b"));
        Assert.True(log.Logged("nothing is durable and no handler runs"));
    }

    [Fact]
    public async Task A_unit_test_from_before_the_adoption_still_saves()
    {
        await using var log = InMemory("Production");
        using LoggerFactory loggers = new([log]);
        var options = new DbContextOptionsBuilder<PurchasingDb>().UseInMemoryDatabase($"{Guid.NewGuid()}");
        await using PurchasingDb db = new(options.UseLoggerFactory(loggers).Options);
        db.Enqueue(new Approved("a"), db.Add(new Order()).Entity);
        Assert.Equal(1, await db.SaveChangesAsync());
        var wasWaiting = await db.ExecuteInTransactionAsync(async token =>
        {
            db.Add(new Order { Name = "second" });
            await db.EnqueueNowAsync(new Approved("b"), Key, cancellationToken: token);
            return await db.CancelDelayedAsync("b", cancellationToken: token);
        });
        Assert.False(wasWaiting);
        Assert.Equal(2, db.Orders.Count());
        Assert.Single(log.Log, line => line.Contains("its messages are dropped"));
    }

    [Fact]
    public async Task An_application_or_a_real_database_without_a_module_cannot_enqueue()
    {
        await using var services = new ServiceCollection()
            .AddDbContext<PurchasingDb>(options => options.UseInMemoryDatabase("forgotten"))
            .BuildServiceProvider();
        await using PurchasingDb real = new(new DbContextOptionsBuilder<PurchasingDb>().UseSqlite().Options);
        foreach (var db in new[] { services.GetRequiredService<PurchasingDb>(), real })
        {
            var error = Assert.Throws<InvalidOperationException>(() => db.Enqueue(new Approved("a"), Key));
            Assert.Contains("have no Trilha", error.Message);
        }
    }

    [Fact]
    public async Task A_context_that_needs_a_tenant_starts_with_a_warning_and_refuses_messages()
    {
        await using App app = new(Store.Sqlite);
        app.Provider = options =>
            _ =
                options.Options.ContextType == typeof(BudgetDb)
                    ? options.UseInMemoryDatabase("tenants")
                    : options.UseSqlite(app.Database.ConnectionString);
        var inRequest = false;
        app.Register = services =>
            services.AddScoped(_ =>
                inRequest ? new CurrentTenant() : throw new InvalidOperationException("No tenant.")
            );
        await app.Host.StartAsync();
        Assert.True(app.Logged("Warning: Module budget cannot send messages"));
        inRequest = true;
        Assert.Throws<NotSupportedException>(() => app.Get<BudgetDb>().Enqueue(new Reserved("a"), Key));
    }

    [Theory, EveryCase]
    public async Task Development_runs_the_handlers_and_says_that_nothing_is_durable(bool relay)
    {
        await using var app = InMemory("Development");
        app.Register = services => services.AddHealthChecks().AddTrilha();
        app.Handle = call =>
        {
            if (call.Note == "a")
                call.Reserve().Raise(new Reserved("next"));
            return call.Note == "broken" ? throw new TimeoutException() : Task.CompletedTask;
        };
        await (relay ? app.StartRelayAsync(options => options.Purge()) : app.Host.StartAsync());
        Assert.True(app.Logged("Warning: Module purchasing uses the InMemory provider, so nothing is durable"));

        var db = app.Db();
        db.Enqueue(new Approved("tomorrow"), Key, new() { DueAt = DateTimeOffset.UtcNow.AddDays(1) });
        db.Enqueue(new Approved("broken"), Key);
        db.Enqueue(new Approved("a"), Key);
        await db.SaveChangesAsync();
        await app.UntilAsync(() => app.Calls.Count == 3);
        db.Enqueue(new Exported("soon"), Key, new() { DueAt = DateTimeOffset.UtcNow.AddMilliseconds(100) });
        await db.SaveChangesAsync();
        await app.UntilAsync(() => app.Calls.Count == 4);

        Assert.Equal(["broken", "a", "next", "soon"], app.Calls.Select(call => call.Note));
        Assert.Equal("a", app.Get<BudgetDb>().Reservations.IgnoreQueryFilters().Single().Note);
        Assert.IsType<TimeoutException>(Assert.Single(app.Failures));
        Assert.True(app.Logged("is dropped, because its handler failed"));
        Assert.False(app.Logged("they do not run here"));
        Assert.Equal(HealthStatus.Healthy, (await app.Get<HealthCheckService>().CheckHealthAsync()).Status);
    }

    [Fact]
    public async Task A_module_in_memory_and_one_in_a_database_reach_each_other()
    {
        await using App app = new(Store.Sqlite) { Environment = "Development", Budget = t => t.UseOrderedInbox() };
        app.Provider = options =>
            _ =
                options.Options.ContextType == typeof(PurchasingDb)
                    ? options.UseInMemoryDatabase("mixed")
                    : options.UseSqlite(app.Database.ConnectionString);
        app.Handle = call =>
        {
            if (call.Note == "a")
                call.Reserve().Raise(new Reserved("back"));
            return Task.CompletedTask;
        };
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("a"));
        await app.UntilAsync(() => app.Calls.Any(call => call.Note == "back"));
        Assert.Equal(["a"], app.Reservations);
    }

    [Theory]
    [InlineData("Production", "")]
    [InlineData("Staging", "")]
    [InlineData("Production", "own options")]
    [InlineData("Development", "own options")]
    [InlineData("Development", "keepRelay")]
    public async Task Other_set_ups_are_refused(string environment, string variant)
    {
        await using var app = InMemory(environment);
        if (variant == "keepRelay")
            app.Register = services => services.AddTrilhaTesting(keepRelay: true);
        if (variant == "own options")
            app.Register = services => services.AddSingleton(OwnOptions().Options);
        var error = await Assert.ThrowsAsync<NotSupportedException>(() => app.Host.StartAsync());
        Assert.Contains("only in the environment Development", error.Message);
    }

    [Theory]
    [InlineData("Development")]
    [InlineData("Production")]
    public async Task With_test_support_only_the_test_delivers(string environment)
    {
        await using var app = InMemory(environment);
        app.Register = services => services.AddTrilhaTesting();
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("a"));
        await app.Host.StopAsync();
        Assert.Empty(app.Calls);
        await app.Tester.DeliverAsync();
        Assert.Single(app.Calls);
        Assert.False(app.Logged("nothing is durable"));
    }

    internal static App InMemory(string environment)
    {
        var name = $"{Guid.NewGuid()}";
        return new(new TestDatabase(Store.Sqlite, ""))
        {
            Environment = environment,
            Provider = options => options.UseInMemoryDatabase(name),
        };
    }

    private static DbContextOptionsBuilder<PurchasingDb> OwnOptions() =>
        new DbContextOptionsBuilder<PurchasingDb>()
            .UseInMemoryDatabase($"{Guid.NewGuid()}")
            .UseTrilha("purchasing", t => t.Message<Approved>("order.approved"));
}
