using System.Data.Common;
using System.Diagnostics;
using Dapper;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha.Tests;

/// <summary>When a handler's snapshot begins, if its inbox row comes first, and what that costs.</summary>
public class SnapshotTests
{
    private const string SetStep = "SET LOCAL app.step = 'kept'";

    public enum Wait
    {
        None,
        Awaits,
        Blocks,
    }

    public enum First
    {
        Query,
        Savepoint,
        InnerTransaction,
        Save,
    }

    public enum Hook
    {
        TransactionInterceptor,
        CommandInterceptor,
        LoggingCallback,
        ConnectionOfMiddleware,
    }

    [Theory, EveryCase]
    public async Task Only_a_handler_that_waits_before_its_first_statement_takes_another_round_trip(
        Wait wait,
        bool isPooled
    )
    {
        StillClock clock = new();
        using PostgresProxy proxy = new(TestDatabase.Server);
        await using App app = new(Store.Postgres)
        {
            Pooled = isPooled,
            Settings = proxy.Settings + ";Maximum Pool Size=1",
            Register = services => services.AddSingleton<TimeProvider>(clock).AddTrilhaInboxGuard("purchasing"),
        };
        await app.Host.StartAsync();
        var seen = 0;
        app.Handle = async call =>
        {
            if (wait == Wait.Awaits)
                await Task.Yield();
            app.Database.Query("INSERT INTO orders (name, version) VALUES ('outside', 0)");
            clock.Advance(wait == Wait.Blocks ? 3 : 0);
            seen = await call.Context.Services.GetRequiredService<PurchasingDb>().Orders.CountAsync();
        };
        await ReceiveAsync();
        Assert.Equal(wait == Wait.None ? 3 : 4, await proxy.CountAsync(ReceiveAsync));
        Assert.Equal(wait == Wait.None ? 1 : 2, seen);
        Assert.Equal(2, app.Database.Query("SELECT 1 FROM outbox_purchasing.inbox_message").Count);

        Task ReceiveAsync() =>
            app.Get<IInboxGuard>()
                .ReceiveAsync(
                    new MessageContext
                    {
                        MessageId = Guid.NewGuid(),
                        Name = "budget.reserved",
                        Origin = "budget",
                        Aggregate = new("reservation", "1"),
                        Payload = """{"note": "a"}"""u8.ToArray(),
                    }.ToCloudEvent()
                );
    }

    [Theory, EveryCase]
    public async Task Any_first_statement_sees_what_an_outside_call_wrote(First first, bool isOrdered)
    {
        await using App app = new(Store.Postgres) { Budget = t => _ = isOrdered ? t.UseOrderedInbox() : t };
        app.Database.Query(
            "CREATE TABLE notes (note text PRIMARY KEY); ALTER TABLE reservations ADD FOREIGN KEY (note) REFERENCES notes"
        );
        app.Handle = async call =>
        {
            await Task.Yield();
            app.Database.Query("INSERT INTO notes VALUES ('a')");
            var database = call.Db.Database;
            if (first == First.Savepoint)
                await database.CurrentTransaction!.CreateSavepointAsync("mine");
            await using (first == First.InnerTransaction ? await database.BeginTransactionAsync() : null)
            {
                if (first != First.Save)
                    Assert.Single(await database.SqlQuery<string>($"SELECT note FROM notes").ToListAsync());
            }
            if (first == First.Savepoint)
                await database.CurrentTransaction!.RollbackToSavepointAsync("mine");
            call.Reserve();
        };
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("a"));
        await app.UntilAsync(() => app.Reservations is ["a"] || !app.Failures.IsEmpty);
        Assert.Empty(app.Failures);
        Assert.Single(app.Calls);
    }

    [Theory, EveryCase]
    public async Task A_hook_s_statement_is_neither_undone_nor_repeated(Hook hook)
    {
        await using App app = new(Store.Postgres) { Register = services => services.AddTrilhaTesting() };
        if (hook == Hook.ConnectionOfMiddleware)
            (app.Budget, app.Level) = (t => t.Use<KeepsConnection>(), System.Data.IsolationLevel.RepeatableRead);
        else if (hook == Hook.LoggingCallback)
            app.Options = options =>
                options.LogTo(
                    (id, _) => id == RelationalEventId.CommandExecuting,
                    data =>
                    {
                        if (((CommandEventData)data).Command is var command && command.CommandText.Contains("app.step"))
                            Set(app, command.Connection!);
                    }
                );
        else
            app.Options = options =>
                options.AddInterceptors(
                    hook == Hook.TransactionInterceptor ? new SetsAtBegin(app) : new SetsAtCommand(app)
                );
        app.Handle = async call =>
        {
            if (KeepsConnection.Kept.Value is { } kept)
                Set(app, kept);
            await Task.Yield();
            if (hook == Hook.LoggingCallback)
                call.Db.Add(new Reservation { Note = await ReadStepAsync(call.Db) });
            else
                await call.Db.Database.ExecuteSqlAsync(
                    $"INSERT INTO reservations (note) VALUES (current_setting('app.step'))"
                );
        };
        await app.SendAsync(new Approved("a"));
        app.Events.Clear();
        await app.Tester.DeliverAsync();
        Assert.Equal(["kept"], app.Reservations);
        Assert.Equal([SetStep], app.Events);
    }

    [Fact]
    public async Task A_diagnostic_observer_s_statement_is_not_undone()
    {
        await using App app = new(Store.Postgres) { Register = services => services.AddTrilhaTesting() };
        app.Handle = async call =>
        {
            var listener = (DiagnosticListener)call.Db.GetService<DiagnosticSource>();
            using var subscription = listener.Subscribe(new SetsAtEvent(app, call.Db));
            await Task.Delay(1100); // EF Core looks for new observers once a second
            app.Events.Enqueue(await ReadStepAsync(call.Db));
        };
        await app.SendAsync(new Approved("a"));
        app.Events.Clear();
        await app.Tester.DeliverAsync();
        Assert.Equal([SetStep, "kept"], app.Events);
    }

    [Fact]
    public async Task An_asynchronous_query_keeps_no_thread_while_the_transaction_begins_again()
    {
        await using App app = new(Store.Postgres) { Register = services => services.AddTrilhaTesting() };
        app.Handle = async call =>
        {
            // This session gets its lock at the rollback, and the new beginning waits for it.
            await using Npgsql.NpgsqlConnection other = new(app.Database.ConnectionString);
            await other.OpenAsync();
            var locking = other.ExecuteAsync("BEGIN; LOCK outbox_budget.inbox_message");
            await app.UntilAsync(() =>
                app.Database.Query(
                    "SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'relation'"
                )
                    is [_]
            );
            await Task.Yield();
            var counting = call.Db.Reservations.CountAsync();
            await locking;
            await other.ExecuteAsync("COMMIT");
            await counting;
            call.Reserve();
        };
        await app.SendAsync(new Approved("a"));
        await app.Tester.DeliverAsync();
        Assert.Equal(["a"], app.Reservations);
        Assert.Single(app.Calls);
    }

    [Fact]
    public async Task A_handler_goes_on_after_it_has_cancelled_its_first_query()
    {
        await using App app = new(Store.Postgres) { Register = services => services.AddTrilhaTesting() };
        app.Handle = async call =>
        {
            await Task.Yield();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
                call.Db.Reservations.CountAsync(new CancellationToken(canceled: true))
            );
            call.Reserve();
        };
        await app.SendAsync(new Approved("a"));
        await app.Tester.DeliverAsync();
        Assert.Equal(["a"], app.Reservations);
        Assert.Single(app.Calls);
    }

    [Fact]
    public async Task A_write_on_the_transaction_stays_after_a_first_query_whose_parameter_failed()
    {
        await using App app = new(Store.Postgres)
        {
            Register = services => services.AddTrilhaTesting(),
            Level = System.Data.IsolationLevel.RepeatableRead,
        };
        app.Handle = async call =>
        {
            await Task.Yield();
            await Assert.ThrowsAnyAsync<Exception>(() =>
                call
                    .Db.Database.SqlQueryRaw<int>("SELECT {0}", new Microsoft.Data.Sqlite.SqliteParameter("foreign", 1))
                    .ToListAsync()
            );
            var transaction = call.Db.Database.CurrentTransaction!.GetDbTransaction();
            await transaction.Connection!.ExecuteAsync("INSERT INTO reservations (note) VALUES ('a')");
            await call.Db.Reservations.CountAsync();
        };
        await app.SendAsync(new Approved("a"));
        await app.Tester.DeliverAsync();
        Assert.Equal(["a"], app.Reservations);
    }

    [Theory, EveryCase]
    public async Task Setting_up_the_context_leaves_the_snapshot_behind_an_outside_call(bool setsDataSource)
    {
        await using App app = new(Store.Postgres) { Budget = t => t.Use<SetsUpContext>() };
        await using var source = Npgsql.NpgsqlDataSource.Create(app.Database.ConnectionString);
        app.Provider = options => options.UseNpgsql(source);
        app.Register = services =>
            services
                .AddTrilhaTesting()
                .AddSingleton<Action<BudgetDb>>(db =>
                {
                    db.Database.SetCommandTimeout(60);
                    db.Database.GetConnectionString();
                    if (setsDataSource)
                        db.Database.SetDbDataSource(source);
                });
        app.Handle = async call =>
        {
            await Task.Yield();
            app.Database.Query("INSERT INTO reservations (note) VALUES ('outside')");
            app.Events.Enqueue($"{await call.Db.Reservations.CountAsync()} {call.Db.Database.GetCommandTimeout()}");
        };
        await app.SendAsync(new Approved("a"));
        app.Events.Clear();
        await app.Tester.DeliverAsync();
        Assert.Equal(["1 60"], app.Events);
    }

    [Fact]
    public async Task Of_two_calls_that_overlap_at_the_new_beginning_only_one_commits()
    {
        await using App app = new(Store.Postgres) { Register = services => services.AddTrilhaTesting() };
        Task<List<string>>? other = null;
        app.Handle = async call =>
        {
            other = Task.Run(() => LateInboxRowTests.AcceptElsewhere(app, call));
            await Task.Yield();
            await app.UntilAsync(() =>
                app.Database.Query(
                    "SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'transactionid'"
                )
                    is [_]
            );
            call.Reserve();
        };
        await app.SendAsync(new Approved("a"));
        await app.Tester.DeliverAsync();
        Assert.Equal(await other! is ["new"] ? [] : ["a"], app.Reservations);
        Assert.Single(app.Calls);
    }

    [Fact]
    public async Task A_handler_that_enqueues_for_its_aggregate_is_called_once_while_another_destination_settles()
    {
        const int Backlog = 6;
        await using App app = new(Store.Postgres);
        await using App replica = new(app.Database)
        {
            Handle = call => app.UntilAsync(() => app.Events.Contains(call.Note)),
        };
        replica.AddRelay(options => Serve(options, "budget"));
        // With one slot, the later messages could send their inbox rows with COMMIT.
        app.AddRelay(options =>
        {
            options.MaxConcurrency = 1;
            Serve(options, "purchasing", "erp");
        });
        var db = app.Db();
        for (var key = 0; key < Backlog; key++)
            db.Enqueue(new Announced($"{key}"), new AggregateKey("order", $"{key}"));
        await db.SaveChangesAsync();
        app.Handle = async call =>
        {
            if (call.Context.Destination != "purchasing")
                return;
            var own = call.Context.Services.GetRequiredService<PurchasingDb>();
            await own.Orders.CountAsync();
            app.Events.Enqueue(call.Note);
            await app.UntilAsync(() =>
                app.Database.Query(
                    $"SELECT status FROM outbox_purchasing.producer_outbox WHERE destination = 'budget' AND aggregate_key = '{call.Note}'"
                )
                    is ["Dispatched"]
            );
            own.Enqueue(new Exported("next"), call.Context.Aggregate);
        };
        await replica.Host.StartAsync();
        await app.Host.StartAsync();
        await app.UntilAsync(() => app.Statuses.Count(each => each == "Dispatched") == 3 * Backlog);
        Assert.Equal(Backlog, app.Calls.Count(call => call.Context.Destination == "purchasing"));

        // Each of a process's destinations needs an outbox, and the budget's stays empty.
        void Serve(RelayOptions options, params string[] destinations)
        {
            options.Sources.Add(
                new("outbox_purchasing", app.Database.ConnectionString) { Destinations = destinations }
            );
            options.Sources.Add(
                new("outbox_budget", app.Database.ConnectionString) { Destinations = ["purchasing", "budget", "erp"] }
            );
        }
    }

    [Fact]
    public async Task Overlapping_handlers_that_audit_are_called_once()
    {
        await using App app = new(Store.Postgres, audited: true) { Purchasing = t => t.WithAudit() };
        app.Handle = async call =>
        {
            await call.Db.Reservations.CountAsync();
            app.Events.Enqueue(call.Note);
            await app.UntilAsync(() => app.Events.Count >= 3);
            call.Db.Audit(AuditEntry.Builder("Order", call.Note).WithAction("budget.order.seen").Build());
        };
        await app.StartRelayAsync();
        foreach (var key in new[] { "1", "2", "3" })
            await app.SendAsync(new Approved(key), key);
        await app.DeliveredAsync();
        Assert.Equal((3, 3), (app.Calls.Count, (await AuditTests.Query(app)).Count));
    }

    private static Task<string> ReadStepAsync(DbContext db) =>
        db.Database.SqlQuery<string>($"SELECT current_setting('app.step') AS \"Value\"").SingleAsync();

    private static void Set(App app, DbConnection connection)
    {
        connection.Execute(SetStep);
        app.Events.Enqueue(SetStep);
    }

    private sealed class SetsAtEvent(App app, DbContext db) : IObserver<KeyValuePair<string, object?>>
    {
        public void OnNext(KeyValuePair<string, object?> value)
        {
            if (
                value.Key == RelationalEventId.CommandExecuting.Name
                && value.Value is CommandEventData data
                && data.Context == db
            )
                Set(app, data.Command.Connection!);
        }

        public void OnCompleted() { }

        public void OnError(Exception error) { }
    }

    private sealed class SetsAtBegin(App app) : DbTransactionInterceptor
    {
        public override ValueTask<DbTransaction> TransactionStartedAsync(
            DbConnection connection,
            TransactionEndEventData eventData,
            DbTransaction result,
            CancellationToken cancellationToken = default
        )
        {
            Set(app, connection);
            return new(result);
        }
    }

    private sealed class SetsAtCommand(App app) : DbCommandInterceptor
    {
        public override InterceptionResult<DbCommand> CommandCreating(
            CommandCorrelatedEventData eventData,
            InterceptionResult<DbCommand> result
        )
        {
            Set(app, eventData.Connection);
            return result;
        }
    }

    private sealed class SetsUpContext(BudgetDb db, Action<BudgetDb> setUp) : IMessageMiddleware
    {
        public Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken)
        {
            setUp(db);
            return next();
        }
    }

    private sealed class KeepsConnection(BudgetDb db) : IMessageMiddleware
    {
        public static readonly AsyncLocal<DbConnection> Kept = new();

        public Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken)
        {
            Kept.Value = db.Database.GetDbConnection();
            return next();
        }
    }
}
