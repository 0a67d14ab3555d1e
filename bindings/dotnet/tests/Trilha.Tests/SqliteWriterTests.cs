using System.Data.Common;
using System.Diagnostics;
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Trilha.Tests;

public class SqliteWriterTests
{
    private const int Backlog = 8;

    public enum Write
    {
        Row,
        Message,
        Transaction,
        UnitOfWork,
    }

    [Theory, EveryCase]
    public async Task No_handler_overtakes_a_writer_that_waits_for_the_file(Write write, bool async)
    {
        await using App app = new(Store.Sqlite) { Options = options => options.AddInterceptors(Opening.Instance) };
        var (writers, overtakes, sinceHandler) = (new List<Task>(), 0, new Stopwatch());
        app.Handle = async call =>
        {
            if (call.Note != "backlog")
                return;
            var saved = await call.Db.Database.SqlQuery<int>($"SELECT count(*) AS Value FROM orders").SingleAsync();
            // A handler waits only so long for a writer that gets no CPU time.
            if (
                saved < writers.Count
                && writers[..^1].TrueForAll(each => each.IsCompleted)
                && sinceHandler.ElapsedMilliseconds < 150
            )
                overtakes++;
            TaskCompletionSource waiting = new(TaskCreationOptions.RunContinuationsAsynchronously);
            writers.Add(InRequest(() => WriteAsync(app.Db(), write, async), () => waiting.TrySetResult()));
            await waiting.Task;
            sinceHandler.Restart();
        };
        await app.StartRelayAsync();
        await DrainAsync(app);
        await Task.WhenAll(writers);

        Assert.Equal((Backlog, 0), (app.Orders.Count, overtakes));
    }

    [Fact]
    public async Task A_save_that_hangs_without_the_lock_keeps_neither_handlers_nor_saves_out()
    {
        await using App app = new(Store.Sqlite) { Options = options => options.AddInterceptors(Opening.Instance) };
        await app.StartRelayAsync();
        using ManualResetEventSlim hangs = new(),
            goesOn = new();
        var db = app.Db();
        var save = InRequest(
            () => db.Save(new Order()),
            () =>
            {
                hangs.Set();
                goesOn.Wait();
            }
        );
        await app.UntilAsync(() => hangs.IsSet);
        await DrainAsync(app);
        goesOn.Set();
        await save;

        Assert.Equal((1, Backlog), (app.Orders.Count, app.Reservations.Count));
    }

    [Theory, EveryCase]
    public async Task A_second_context_inside_a_forgotten_transaction_times_out_and_leaves_the_file_usable(bool async)
    {
        await using App app = new(Store.Sqlite);
        await app.StartRelayAsync();
        var (first, second) = (app.Db(), app.Db());
        second.Database.SetCommandTimeout(1);
        await first.Database.BeginTransactionAsync();
        var error = await Assert.ThrowsAnyAsync<Exception>(() => second.Save(new Order(), async));
        Assert.Equal(5, Assert.IsType<SqliteException>(error.GetBaseException()).SqliteErrorCode);
        await first.DisposeAsync();

        await DrainAsync(app);
        Assert.Equal(Backlog, app.Reservations.Count);
    }

    [Fact]
    public async Task A_connection_that_Trilha_does_not_know_writes_during_an_endless_backlog()
    {
        await using App app = new(Store.Sqlite);
        Task? outsider = null;
        app.Handle = async call =>
        {
            outsider ??= InRequest(() =>
                Task.FromResult(app.Database.Query("INSERT INTO reservations (note) VALUES ('raw')"))
            );
            AggregateKey next = new("order", $"{app.Calls.Count}");
            if (call.Context.Destination == "budget")
                call.Db.Enqueue(new Reserved("more"), next);
            else
                call.Context.Services.GetRequiredService<PurchasingDb>().Enqueue(new Approved("more"), next);
            await Task.Delay(50);
        };
        await app.StartRelayAsync();
        await DrainAsync(app, until: () => outsider?.IsCompleted == true);
        await outsider!;

        Assert.Equal(["raw"], app.Reservations);
        Assert.Empty(app.Failures);
    }

    [Fact]
    public async Task Handlers_pause_at_times_that_all_processes_of_a_machine_share()
    {
        const int PeriodMs = 450;
        await using App app = new(Store.Sqlite);
        List<(long Start, long End)> runs = [];
        app.Handle = async call =>
        {
            var start = Now();
            var next = start - (start % PeriodMs) + PeriodMs;
            // After a warm-up, one handler earns a pause that ends shortly before a shared time. The next runs until then.
            var end = runs.Count switch
            {
                1 => next + PeriodMs + 200,
                2 => next,
                _ => start,
            };
            while (Now() < end)
                await Task.Delay(5);
            runs.Add((start, Now()));
        };
        await app.StartRelayAsync();
        await DrainAsync(app);

        Assert.InRange(runs[3].Start - runs[2].End, 150, long.MaxValue);

        static long Now() => (long)Stopwatch.GetElapsedTime(0).TotalMilliseconds;
    }

    [Theory, EveryCase]
    public async Task Another_tenant_or_destination_does_not_wait_for_the_end_of_a_backlog(bool ofTenant)
    {
        await using App app = new(Store.Sqlite) { Register = services => services.AddTrilhaRelay() };
        List<string> notes = [];
        // The backlog is slow, so that the other message has been offered before half of it is handled.
        app.Handle = call =>
        {
            notes.Add(call.Note);
            Thread.Sleep(notes.Contains("other") ? 0 : 200);
            return Task.CompletedTask;
        };
        var db = app.Db();
        for (var key = 0; key < Backlog; key++)
            db.Enqueue(new Approved("backlog"), new AggregateKey("backlog", $"{key}"), new() { TenantId = "a" });
        await db.SaveChangesAsync();
        if (ofTenant)
            await app.SendAsync(new Approved("other"), tenant: "b");
        else
            await app.SendAsync(new Announced("other"), tenant: "a");
        await app.Host.StartAsync();
        await app.DeliveredAsync();

        Assert.InRange(notes.IndexOf("other"), 0, Backlog / 2);
    }

    [Theory, EveryCase]
    public async Task The_handlers_of_a_backlog_reuse_threads_and_see_nothing_of_each_other(bool blocks)
    {
        await using App app = new(Store.Sqlite) { Budget = t => _ = blocks ? t.Use<Blocking>() : t };
        AsyncLocal<bool> marked = new();
        List<(Thread Thread, bool IsClean)> runs = [];
        app.Handle = _ =>
        {
            runs.Add((Thread.CurrentThread, !marked.Value && TaskScheduler.Current == TaskScheduler.Default));
            marked.Value = true;
            return Task.CompletedTask;
        };
        await app.StartRelayAsync();
        await DrainAsync(app);

        Assert.All(runs, run => Assert.True(run.IsClean));
        Assert.InRange(runs.DistinctBy(run => run.Thread).Count(), 1, Backlog - 1);
    }

    [Fact]
    public async Task A_request_polls_the_file_for_longer_than_a_handler_on_the_same_connections()
    {
        await using App app = new(Store.Sqlite);
        HashSet<int> ofHandlers = [];
        app.Handle = call => Task.FromResult(ofHandlers.Add(BusyTimeoutOf(call.Db)));
        await app.StartRelayAsync();
        await DrainAsync(app);

        Assert.Equal((18, 500), (Assert.Single(ofHandlers), BusyTimeoutOf(app.Db())));
    }

    [Fact]
    public async Task A_connection_keeps_its_own_busy_timeout()
    {
        await using App app = new(Store.Sqlite);
        await app.Db().Database.ExecuteSqlRawAsync("PRAGMA busy_timeout = 7000");
        Assert.Equal(7000, BusyTimeoutOf(app.Db()));
    }

    private static int BusyTimeoutOf(DbContext db) =>
        db.Database.SqlQuery<int>($"PRAGMA busy_timeout").AsEnumerable().Single();

    private static async Task DrainAsync(App app, Func<bool>? until = null)
    {
        var db = app.Db();
        for (var key = 0; key < Backlog; key++)
            db.Enqueue(new Approved("backlog"), new AggregateKey("backlog", $"{key}"));
        await db.SaveChangesAsync();
        await (until is null ? app.DeliveredAsync() : app.UntilAsync(until));
    }

    private static async Task WriteAsync(PurchasingDb db, Write write, bool async)
    {
        var order = write == Write.Message ? Order.Approved("request") : new Order();
        if (write == Write.UnitOfWork)
        {
            await db.ExecuteInTransactionAsync(_ => db.Save(order, async));
            return;
        }
        using var transaction =
            write != Write.Transaction ? null
            : async ? await db.Database.BeginTransactionAsync()
            : db.Database.BeginTransaction();
        await db.Save(order, async);
        transaction?.Commit();
    }

    /// <summary>Runs it on a thread of its own, outside the caller's delivery.</summary>
    private static Task InRequest(Func<Task> work, Action? onOpening = null)
    {
        using (ExecutionContext.SuppressFlow())
        {
            return Task
                .Factory.StartNew(
                    () =>
                    {
                        Opening.Callback.Value = onOpening;
                        return work();
                    },
                    TaskCreationOptions.LongRunning
                )
                .Unwrap();
        }
    }

    private sealed class Blocking : IMessageMiddleware
    {
        public Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken)
        {
            next().Wait(cancellationToken);
            return Task.CompletedTask;
        }
    }

    private sealed class Opening : DbConnectionInterceptor
    {
        public static readonly Opening Instance = new();
        public static readonly AsyncLocal<Action?> Callback = new();

        public override void ConnectionOpened(DbConnection connection, ConnectionEndEventData eventData) =>
            Callback.Value?.Invoke();

        public override Task ConnectionOpenedAsync(
            DbConnection connection,
            ConnectionEndEventData eventData,
            CancellationToken cancellationToken = default
        )
        {
            ConnectionOpened(connection, eventData);
            return Task.CompletedTask;
        }
    }
}
