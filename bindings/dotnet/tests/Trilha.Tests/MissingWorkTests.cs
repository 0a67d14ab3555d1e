using System.Data.Common;

namespace Trilha.Tests;

/// <summary>A message is not done while its handler's work is missing.</summary>
public class MissingWorkTests
{
    public enum Change
    {
        None,
        Added,
        Modified,
        Enqueued,
        Cleared,
    }

    [Theory, EveryCase]
    public async Task A_second_context_that_is_disposed_unsaved_fails_the_attempt(Change change, bool pooled)
    {
        await using App app = new(Store.Sqlite) { Pooled = pooled, Register = services => services.AddTrilhaTesting() };
        app.Handle = async call =>
        {
            call.Reserve();
            await using var scope = app.Host.Services.CreateAsyncScope();
            var second = scope.ServiceProvider.GetRequiredService<PurchasingDb>();
            var order = await second.Orders.SingleAsync();
            if (change == Change.Added)
                second.Add(new Order());
            if (change is Change.Modified or Change.Cleared)
                order.Name = "lost";
            if (change == Change.Enqueued)
                second.Enqueue(new Approved("lost"), new AggregateKey("order", "2"));
            if (change == Change.Cleared)
                second.ChangeTracker.Clear();
        };
        await app.Db().Save(Order.Approved("a"));
        var passes = change is Change.None or Change.Cleared;
        var delivery = app.Tester.DeliverAsync();
        await (passes ? delivery : delivery.IsRefused("left unsaved changes in a PurchasingDb"));
        Assert.Equal(passes ? ["a"] : [], app.Reservations);
        Assert.False(app.Logged("looking for them failed"));
    }

    [Theory, EveryCase]
    public async Task A_factory_s_context_that_is_left_unsaved_fails_the_attempt(
        Store store,
        bool disposes,
        bool isSeparate
    )
    {
        await using var app = await SendAsync(store, call =>
        {
            var second = Second(call);
            if (isSeparate)
                second.AllowSeparateTransaction();
            second.Add(new Reservation());
            if (disposes)
                second.Dispose();
            return Task.CompletedTask;
        });
        await app.Tester.DeliverAsync().IsRefused("instead of a factory");
        AssertNotDone(app);
    }

    [Fact]
    public async Task A_context_from_a_pool_that_only_adds_a_row_and_stays_open_fails_the_attempt()
    {
        await using App app = new(Store.Sqlite) { Pooled = true, Register = services => services.AddTrilhaTesting() };
        using (var request = app.Host.Services.CreateScope())
            await request.ServiceProvider.GetRequiredService<PurchasingDb>().Save(Order.Approved("a"));
        app.Handle = call => Task.FromResult(call.Context.Services.GetRequiredService<PurchasingDb>().Add(new Order()));
        await app.Tester.DeliverAsync().IsRefused("left unsaved changes in a PurchasingDb");
        AssertNotDone(app);
    }

    [Fact]
    public async Task A_separate_save_that_failed_is_the_handler_s_to_give_up()
    {
        await using var app = await SendAsync(Store.Postgres, async call =>
        {
            await using var second = Second(call);
            second.AllowSeparateTransaction();
            await Assert.ThrowsAsync<DbUpdateException>(() => second.Save(new Reservation { Note = null! }));
            call.Reserve();
        });
        await app.Tester.DeliverAsync();
        Assert.Equal(["a"], app.Reservations);
    }

    [Theory, EveryCase]
    public async Task A_refused_write_fails_the_attempt_even_if_it_is_caught(bool isRaw)
    {
        await using var app = await SendAsync(Store.Postgres, async call =>
        {
            await using var second = Second(call);
            await Record.ExceptionAsync(() =>
                isRaw
                    ? second.Database.ExecuteSqlRawAsync("INSERT INTO reservations (note) VALUES ('a')")
                    : second.Reservations.ExecuteDeleteAsync()
            );
        });
        await app.Tester.DeliverAsync().IsRefused("writes outside its transaction");
        AssertNotDone(app);
    }

    [Fact]
    public async Task A_module_without_a_context_cannot_leave_one_unsaved()
    {
        await using App app = new(Store.Sqlite) { Handle = call => Task.FromResult(call.Reserve()) };
        app.Purchasing = t => t.Message<Unrouted>("plain", to: "plain");
        app.Register = services =>
            services
                .AddTrilhaTesting()
                .AddTrilha(
                    "plain",
                    _ => app.Database.Connect(),
                    (TrilhaBuilder<DbConnection> t) => t.Handle<Unrouted, Scripted>()
                );
        await app.Get<TrilhaOutbox>().InstallAsync();
        await app.SendAsync(new Unrouted("a"));
        await app.Tester.DeliverAsync().IsRefused("left unsaved changes in a BudgetDb");
    }

    [Theory, EveryCase]
    public async Task An_async_void_call_is_part_of_its_handler(Store store, bool throws)
    {
        TaskCompletionSource returned = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var app = await SendAsync(store, async call =>
        {
            await Task.Yield();
            List<int> lines = [1];
            lines.ForEach(async _ =>
            {
                await returned.Task;
                await call.Db.Reservations.CountAsync();
                call.Reserve();
                if (throws)
                    throw new InvalidOperationException("no budget");
            });
            returned.SetResult();
        });
        var delivery = app.Tester.DeliverAsync();
        await (throws ? delivery.IsRefused("no budget") : delivery);
        Assert.Equal(throws ? [] : ["a"], app.Reservations);
    }

    [Fact]
    public async Task A_statement_that_is_not_awaited_fails_the_attempt()
    {
        await using var app = await SendAsync(Store.Postgres, call =>
        {
            _ = call.Db.Database.ExecuteSqlRawAsync("INSERT INTO reservations (note) SELECT 'a' FROM pg_sleep(2)");
            return Task.CompletedTask;
        });
        await app.Tester.DeliverAsync().WaitAsync(TimeSpan.FromMinutes(1)).IsRefused("Await every call");
        AssertNotDone(app);
    }

    private static BudgetDb Second(Call call) =>
        call.Context.Services.GetRequiredService<IDbContextFactory<BudgetDb>>().CreateDbContext();

    private static async Task<App> SendAsync(Store store, Func<Call, Task> handle)
    {
        App app = new(store) { Register = services => services.AddTrilhaTesting(), Handle = handle };
        await app.SendAsync(new Approved("a"));
        return app;
    }

    private static void AssertNotDone(App app)
    {
        Assert.Empty(app.Reservations);
        Assert.Empty(app.Database.Query("SELECT 1 FROM outbox_budget.inbox_message"));
    }
}
