using System.Data;
using Dapper;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Storage;
using Npgsql;

namespace Trilha.Tests;

/// <summary>Handlers whose inbox row is sent with COMMIT.</summary>
/// <remarks>A test drains a backlog with one slot. Its script runs for the first message whose handler holds no lock on the inbox, and for that message's later calls.</remarks>
public sealed class LateInboxRowTests : IDisposable
{
    private const string Late = "late";
    private const int Backlog = 8;
    private const string InboxLocks =
        "SELECT 1 FROM pg_locks WHERE relation = 'outbox_budget.inbox_message'::regclass AND database = (SELECT oid FROM pg_database WHERE datname = current_database())";

    private readonly PostgresProxy proxy = new(TestDatabase.Server);
    private readonly List<bool> wasLate = [];
    private Guid? subject;

    public void Dispose() => proxy.Dispose();

    [Theory, EveryCase]
    public async Task A_backlog_takes_little_more_than_three_round_trips_a_message(bool hasTenants)
    {
        const int Messages = 400;
        await using App producer = new(Store.Postgres);
        await using App app = new(producer.Database)
        {
            Settings = proxy.Settings,
            Budget = t => t.Use<SetsTenant>(),
            Handle = async call =>
            {
                var id = int.Parse(call.Context.Aggregate.Key);
                (await call.Db.Reservations.SingleAsync(each => each.Id == id)).Note += "x";
            },
        };
        app.Database.Query(
            $"INSERT INTO reservations (note, \"Tenant\") SELECT '', {(hasTenants ? "'t' || n % 20" : "'default'")} FROM generate_series(1, {Messages}) n"
        );
        await StartAsync(app, options => options.MaxConcurrency = null);
        await SendAllAsync();
        var roundTrips = await proxy.CountAsync(SendAllAsync);
        Assert.InRange(roundTrips / (double)Messages, 3, 3.4);
        Assert.Equal(["xx"], app.Reservations.Distinct());

        async Task SendAllAsync()
        {
            var db = producer.Db();
            for (var key = 1; key <= Messages; key++)
                db.Enqueue(
                    new Approved("a"),
                    new AggregateKey("order", $"{key}"),
                    new() { TenantId = hasTenants ? $"t{key % 20}" : null }
                );
            await db.SaveChangesAsync();
            await app.DeliveredAsync();
        }
    }

    [Theory]
    [InlineData("")]
    [InlineData(";Max Auto Prepare=3;Auto Prepare Min Usages=1")]
    public async Task A_handler_without_a_statement_still_gets_its_row_and_a_resend_calls_none(string settings)
    {
        await using var app = NewApp(_ => Task.CompletedTask);
        app.Settings += settings;
        await DrainAsync(app);
        Assert.Equal([true], wasLate);
        Assert.Equal(
            Backlog,
            await app.Get<TrilhaOperator>()
                .ForTenant("purchasing", "default")
                .ResendSinceAsync(DateTimeOffset.Now.AddHours(-1), "budget", "ana", "again")
        );
        await app.UntilAsync(() => Repeats(app).Count == Backlog);
        Assert.Equal(Backlog, app.Calls.Count);
    }

    [Theory, Trait("Tier", "core")]
    [InlineData(IsolationLevel.Unspecified, false)]
    [InlineData(IsolationLevel.Unspecified, true)]
    [InlineData(IsolationLevel.ReadCommitted, false)]
    public async Task A_call_that_another_has_overtaken_rolls_back_without_a_failure(IsolationLevel level, bool rejects)
    {
        App? app = null;
        await using var disposing = app = NewApp(async call =>
        {
            call.Reserve().Raise(new Unrouted("event"));
            await call.Db.SaveChangesAsync();
            AcceptElsewhere(app!, call);
            if (rejects)
                throw new MessageRejectedException("It is done already.");
        });
        app.Budget = t => t.UseIsolationLevel(level);
        await DrainAsync(app);
        Assert.Equal([true], wasLate);
        Assert.Empty(app.Reservations);
        Assert.Empty(app.Events);
        Assert.Equal(["duplicate"], Repeats(app));
        AssertNoFailure(app);
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_lost_request_or_answer_gives_one_effect(Cut cut, bool writes, bool raises)
    {
        await using var app = NewApp(async call =>
        {
            if (raises)
                (await call.Db.Reservations.SingleAsync()).Raise(new Unrouted("event"));
            if (writes)
                call.Reserve();
            if (wasLate.Count == 1)
                proxy.CutNext(cut);
        });
        app.Database.Query("INSERT INTO reservations (note) VALUES ('old')");
        await DrainAsync(app);
        Assert.True(proxy.HasCut);
        Assert.Equal(cut == Cut.AfterCommit ? [true] : [true, false], wasLate);
        Assert.Equal(writes ? ["old", Late] : ["old"], app.Reservations);
        Assert.Equal(raises ? ["event"] : [], app.Events);
        Assert.Empty(Repeats(app));
        AssertNoFailure(app);
    }

    [Fact]
    public async Task After_a_lost_answer_a_handlers_own_message_is_delivered_once()
    {
        await using var app = NewApp(call =>
        {
            proxy.CutNext(Cut.AfterCommit);
            call.Reserve().Raise(new Reserved("reply"));
            return Task.CompletedTask;
        });
        await DrainAsync(app);
        await app.UntilAsync(() =>
            app.Database.Query("SELECT status FROM outbox_budget.producer_outbox") is ["Dispatched"]
        );
        Assert.Equal([true], wasLate);
        Assert.Single(app.Calls, call => call.Note == "reply");
        AssertNoFailure(app);
    }

    [Fact]
    public async Task A_lost_answer_runs_no_events_for_the_row_of_another_call()
    {
        App? app = null;
        await using var disposing = app = NewApp(call =>
        {
            proxy.CutNext(Cut.BeforeCommit, () => AcceptElsewhere(app!, call));
            call.Reserve().Raise(new Unrouted("event"));
            return Task.CompletedTask;
        });
        await DrainAsync(app);
        Assert.Equal([true], wasLate);
        Assert.Empty(app.Events);
        Assert.Empty(app.Reservations);
    }

    [Fact]
    public async Task A_connection_that_the_server_has_closed_costs_no_attempt()
    {
        await using var app = NewApp(async call =>
        {
            if (wasLate.Count == 1)
                proxy.CutAll();
            await call.Db.Reservations.CountAsync();
            call.Reserve();
        });
        await DrainAsync(app);
        Assert.Equal([true, false], wasLate);
        Assert.Equal([Late], app.Reservations);
        AssertNoFailure(app);
    }

    [Theory]
    [InlineData("failure", "broken")]
    [InlineData("caught error", "An earlier statement")]
    [InlineData("deferred constraint", "23505")]
    public async Task A_handlers_own_failure_costs_an_attempt_and_its_retry_asks_first(string how, string error)
    {
        await using var app = NewApp(async call =>
        {
            await call.Db.Save(call.Reserve());
            if (call.Context.Attempt > 1)
                return;
            if (how == "failure")
                throw new InvalidOperationException("broken");
            if (how == "caught error")
                Assert.Throws<PostgresException>(() => call.Db.Database.ExecuteSqlRaw("SELECT 1 / 0"));
            else
                call.Reserve();
        });
        app.Database.Query("ALTER TABLE reservations ADD UNIQUE (note) DEFERRABLE INITIALLY DEFERRED");
        await DrainAsync(app);
        Assert.Equal([true, false], wasLate);
        Assert.Contains(error, Assert.Single(app.Failures).Message);
        Assert.Equal([Late], app.Reservations);
    }

    [Theory, EveryCase]
    public async Task A_hung_handler_loses_its_session(bool hasWritten)
    {
        TaskCompletionSource released = new();
        TaskCompletionSource<Exception?> lateWrite = new();
        var process = 0;
        await using var app = NewApp(async call =>
        {
            call.Reserve();
            if (call.Context.Attempt > 1)
                return;
            process = ((NpgsqlConnection)call.Db.Database.GetDbConnection()).ProcessID;
            if (hasWritten)
                await call.Db.SaveChangesAsync();
            await released.Task;
            lateWrite.SetResult(Record.Exception(() => call.Db.Reservations.ExecuteDelete()));
        });
        app.Level = IsolationLevel.RepeatableRead;
        app.Database.Query("ALTER TABLE reservations ADD UNIQUE (note)");
        await DrainAsync(app, options => options.HandlerTimeout = TimeSpan.FromSeconds(1));
        await app.UntilAsync(() => app.Database.Query($"SELECT 1 FROM pg_stat_activity WHERE pid = {process}") is []);
        released.SetResult();
        Assert.NotNull(await lateWrite.Task);
        Assert.True(wasLate[0]);
        Assert.Equal([Late], app.Reservations);
    }

    [Fact]
    public async Task A_hung_handler_that_gave_its_session_back_ends_no_other_users()
    {
        TaskCompletionSource released = new();
        TaskCompletionSource<NpgsqlConnection> taken = new();
        await using var app = NewApp(async call =>
        {
            if (call.Context.Attempt > 1)
                return;
            var own = (NpgsqlConnection)call.Db.Database.GetDbConnection();
            var process = own.ProcessID;
            await own.CloseAsync();
            NpgsqlConnection next;
            while (true)
            {
                next = (NpgsqlConnection)((ICloneable)own).Clone();
                await next.OpenAsync();
                if (next.ProcessID == process)
                    break;
                await next.DisposeAsync();
            }
            await next.BeginTransactionAsync();
            await next.ExecuteAsync("SELECT 1");
            taken.SetResult(next);
            await released.Task;
        });
        app.Level = IsolationLevel.ReadCommitted;
        await DrainAsync(app, options => options.HandlerTimeout = TimeSpan.FromSeconds(1));
        await using var other = await taken.Task;
        await app.UntilAsync(() => app.Logged("still handles"));
        released.SetResult();
        await app.UntilAsync(() => !app.Failures.IsEmpty);
        Assert.True(wasLate[0]);
        Assert.Equal(1, await other.ExecuteScalarAsync<int>("SELECT 1"));
    }

    [Fact]
    public async Task A_handler_that_suddenly_commits_by_itself_leaves_a_dead_letter_and_no_second_effect()
    {
        await using var app = NewApp(async call =>
        {
            await call.Db.Save(call.Reserve());
            await call.Db.Database.CurrentTransaction!.GetDbTransaction().CommitAsync();
        });
        app.Level = IsolationLevel.ReadCommitted;
        await SendBacklogAsync(app);
        await StartAsync(app);
        await app.UntilAsync(() => app.Statuses.Contains("DeadLettered"));
        Assert.Equal([true], wasLate);
        Assert.Contains("may be stored without the inbox's row", Assert.Single(app.Failures).Message);
        Assert.Equal([Late], app.Reservations);
    }

    [Fact]
    public async Task A_transaction_that_may_not_write_the_row_late_is_repeated_without_a_failure()
    {
        await using var app = NewApp(call => call.Db.Database.ExecuteSqlRawAsync("SET TRANSACTION READ ONLY"));
        await DrainAsync(app);
        Assert.Equal([true, false], wasLate);
        AssertNoFailure(app);
    }

    [Theory]
    [InlineData("older schema")]
    [InlineData("restore")]
    [InlineData("ordered")]
    [InlineData("serializable")]
    [InlineData("interceptor")]
    [InlineData("own transaction")]
    [InlineData("no pool")]
    public async Task The_row_comes_first_with(string reason)
    {
        const string Drop = "DROP FUNCTION outbox_budget.inbox_take, outbox_budget.inbox_lacks";
        await using var app = NewApp(_ => Task.CompletedTask);
        var handle = app.Handle;
        app.Handle = call =>
        {
            if (reason == "own transaction")
                _ = call.Context.Transaction;
            if (reason == "restore" && app.Calls.Count == 1)
                app.Database.Query(Drop);
            return handle(call);
        };
        if (reason == "older schema")
            app.Database.Query(Drop);
        if (reason == "own transaction")
            app.Level = IsolationLevel.ReadCommitted;
        if (reason == "ordered")
            app.Budget = t => t.UseOrderedInbox();
        if (reason == "serializable")
            app.Budget = t => t.UseIsolationLevel(IsolationLevel.Serializable);
        if (reason == "interceptor")
            app.Options = options => options.AddInterceptors(new Listens());
        if (reason == "no pool")
            app.Settings += ";Pooling=false";
        await DrainAsync(app);
        Assert.Empty(wasLate);
        Assert.Equal(Backlog, app.Calls.Count);
        AssertNoFailure(app);
    }

    [Fact, Trait("Platform", "Linux")]
    public async Task The_row_comes_first_behind_PgBouncer()
    {
        using OwnServer server = new("--pgbouncer");
        var pooler = TestDatabase.FromUrl(File.ReadAllText($"{server.Folder}/pooler-url"));
        await using var app = NewApp(_ => Task.CompletedTask, server.Database);
        app.Settings = $";Port={new NpgsqlConnectionStringBuilder(pooler).Port};No Reset On Close=true";
        await using (App installer = new(server.Database))
            TestDatabase.Create(installer.Host.Services);
        await DrainAsync(app);
        Assert.Empty(wasLate);
        Assert.Equal(Backlog, app.Calls.Count);
    }

    [Fact, Trait("Platform", "Linux")]
    public async Task The_commit_waits_for_the_standby_even_after_its_connection_is_lost()
    {
        const string Waiters = "SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
        using OwnServer server = new();
        server.Set(("synchronous_commit", "local"));
        using PostgresProxy toServer = new(server.Database.ConnectionString);
        App? app = null;
        await using var disposing = app = NewApp(
            async call =>
            {
                call.Reserve();
                SetStandby("absent");
                // The setting takes effect once the checkpointer has read it.
                var probe = Task.CompletedTask;
                await app!.UntilAsync(() =>
                {
                    if (probe.IsCompleted)
                        probe = Task.Run(() =>
                            server.Database.Query("SET synchronous_commit = on; SELECT lo_create(0)")
                        );
                    return server.Database.Query(Waiters).Count > 0;
                });
            },
            server.Database
        );
        app.Settings = toServer.Settings + ";Application Name=handlers";
        await using (App installer = new(server.Database))
            TestDatabase.Create(installer.Host.Services);
        await SendBacklogAsync(app);
        await StartAsync(app);
        await app.UntilAsync(() => app.Database.Query($"{Waiters} AND application_name = 'handlers'").Count > 0);
        toServer.CutAll();
        await app.UntilAsync(() =>
            app.Database.Query("SELECT 1 FROM pg_stat_activity WHERE query ~ '^SELECT CASE WHEN wait_event'") is [_]
        );
        Assert.Empty(app.Reservations);
        SetStandby("");
        await app.DeliveredAsync();
        Assert.Equal([true], wasLate);
        Assert.Equal([Late], app.Reservations);
        AssertNoFailure(app);

        void SetStandby(string names)
        {
            server.Database.Query($"ALTER SYSTEM SET synchronous_standby_names = '{names}'");
            server.Database.Query("SELECT pg_reload_conf()");
        }
    }

    private static List<string> Repeats(App app) =>
        app.Database.Query("SELECT outcome FROM outbox_budget.inbox_repeat");

    private static void AssertNoFailure(App app)
    {
        Assert.Empty(app.Failures);
        Assert.All(app.Calls, call => Assert.Equal(1, call.Context.Attempt));
    }

    internal static List<string> AcceptElsewhere(App app, Call call) =>
        app.Database.Query(
            $"SELECT outcome FROM outbox_budget.inbox_accept('default', 'budget', '{call.Context.MessageId}', "
                + $"'{Convert.ToHexStringLower(System.Security.Cryptography.SHA256.HashData(call.Context.Payload.Span))}')"
        );

    private static Task StartAsync(App app, Action<RelayOptions>? configure = null) =>
        app.StartRelayAsync(options =>
        {
            options.MaxConcurrency = 1;
            foreach (var schema in new[] { "outbox_purchasing", "outbox_budget" })
                options.Sources.Add(new(schema, app.Database.ConnectionString));
            configure?.Invoke(options);
        });

    private static async Task SendBacklogAsync(App app)
    {
        await using App producer = new(app.Database);
        var db = producer.Db();
        for (var key = 0; key < Backlog; key++)
            db.Enqueue(new Approved(Late), new AggregateKey("order", $"{key}"));
        await db.SaveChangesAsync();
    }

    private static async Task DrainAsync(App app, Action<RelayOptions>? configure = null)
    {
        await SendBacklogAsync(app);
        await StartAsync(app, configure);
        await app.DeliveredAsync();
    }

    private App NewApp(Func<Call, Task> handleLate, TestDatabase? database = null)
    {
        App app = database is null ? new(Store.Postgres) : new(database);
        app.Settings = proxy.Settings;
        app.Handle = call =>
        {
            if (call.Note != Late || (subject is not null && subject != call.Context.MessageId))
                return Task.CompletedTask;
            var isLate = app.Database.Query(InboxLocks) is [];
            if (subject is null && !isLate)
                return Task.CompletedTask;
            subject = call.Context.MessageId;
            wasLate.Add(isLate);
            return handleLate(call);
        };
        return app;
    }

    private sealed class SetsTenant(CurrentTenant current) : IMessageMiddleware
    {
        public Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken)
        {
            current.Id = context.TenantId;
            return next();
        }
    }

    private sealed class Listens : DbTransactionInterceptor;
}
