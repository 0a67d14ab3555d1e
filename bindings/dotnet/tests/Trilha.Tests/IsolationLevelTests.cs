using System.Data;
using System.Data.Common;
using Dapper;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha.Tests;

/// <summary>The handlers that must name their isolation level, and what becomes of their messages.</summary>
public class IsolationLevelTests
{
    private const string Code = "ISOLATION_LEVEL_REQUIRED";
    private const string Line = "`isolationLevel: IsolationLevel.ReadCommitted` to Handle<Approved, Scripted>";
    private const string Lock = "SELECT FROM reservations FOR UPDATE";

    public enum Member
    {
        Transaction,
        GetDbConnection,
        GetDbTransaction,
    }

    public enum Escape
    {
        EarlierConnection,
        InterceptedLevel,
        NestedLevel,
        SeparateCommitBehindInterceptor,
    }

    [Theory, EveryCase]
    public async Task A_handler_that_its_snapshot_would_mislead_must_name_a_level(Escape escape, bool isNamed)
    {
        await using App app = new(Store.Postgres)
        {
            Level = isNamed ? IsolationLevel.ReadCommitted : IsolationLevel.Unspecified,
            Budget = t => _ = escape == Escape.EarlierConnection ? t.Use<TakesConnection>() : t,
            Register = services => services.AddTrilhaTesting(),
        };
        if (escape is Escape.InterceptedLevel or Escape.SeparateCommitBehindInterceptor)
            app.Options = options =>
                options.AddInterceptors(
                    new BeginsAt(escape == Escape.InterceptedLevel ? IsolationLevel.ReadCommitted : null)
                );
        app.Handle = async call =>
        {
            if (escape == Escape.NestedLevel)
                (await call.Db.Database.BeginTransactionAsync(IsolationLevel.ReadCommitted)).Commit();
            if (escape == Escape.SeparateCommitBehindInterceptor)
            {
                var second = app.Db();
                second.AllowSeparateTransaction();
                await second.Save(new Order());
            }
            call.Reserve();
        };
        await app.SendAsync(new Approved("a"));
        await (isNamed ? app.Tester.DeliverAsync() : app.Tester.DeliverAsync().FailsWith(Code));
        Assert.Equal(isNamed ? ["a"] : [], app.Reservations);
        Assert.All(app.Failures, failure => Assert.Contains(Line, failure.Message));
    }

    [Theory, EveryCase]
    public async Task A_handler_that_takes_the_connection_must_name_a_level(Member member, bool isNamed)
    {
        await using var app = await SendAsync(isNamed ? IsolationLevel.RepeatableRead : IsolationLevel.Unspecified);
        app.Handle = async call =>
        {
            var database = call.Db.Database;
            await Record.ExceptionAsync(() =>
                (
                    member == Member.Transaction ? call.Context.Transaction.Connection!
                    : member == Member.GetDbConnection ? database.GetDbConnection()
                    : database.CurrentTransaction!.GetDbTransaction().Connection!
                ).ExecuteAsync("INSERT INTO reservations (note) VALUES ('dapper')")
            );
            await Task.Yield();
            call.Reserve();
        };
        await (isNamed ? app.Tester.DeliverAsync() : app.Tester.DeliverAsync().FailsWith(Code));
        Assert.Equal(isNamed ? ["dapper", "a"] : [], app.Reservations);
        Assert.All(app.Failures, failure => Assert.Contains($"{member}", failure.Message));
    }

    [Fact]
    public async Task The_facade_s_other_calls_need_no_level()
    {
        await using App app = new(Store.Postgres, audited: true)
        {
            Budget = t => t.WithAudit(),
            Register = services => services.AddTrilhaTesting(),
        };
        app.Handle = async call =>
        {
            var database = call.Db.Database;
            database.SetCommandTimeout(database.GetConnectionString()!.Length);
            await database.OpenConnectionAsync();
            await using var inner = await database.BeginTransactionAsync();
            await inner.CreateSavepointAsync("mine");
            await database.ExecuteSqlAsync($"INSERT INTO reservations (note) VALUES ({call.Note})");
            await call.Context.Services.GetRequiredService<TrilhaAudit>().QueryAsync("default", new());
            await inner.CommitAsync();
            await database.CloseConnectionAsync();
        };
        await app.SendAsync(new Approved("a"));
        await app.Tester.DeliverAsync();
        Assert.Equal(["a"], app.Reservations);
    }

    [Theory, EveryCase]
    public async Task A_lock_that_an_interceptor_adds_is_refused_before_it_is_sent(bool async)
    {
        await using var app = await SendAsync(options: options => options.AddInterceptors(new AddsLock()));
        app.Database.Query("CREATE SEQUENCE sent");
        app.Handle = async call =>
        {
            var query = call.Db.Database.SqlQuery<long>($"SELECT nextval('sent')");
            _ = async ? await query.ToListAsync() : query.ToList();
        };
        await app.Tester.DeliverAsync().FailsWith(Code);
        Assert.Equal(["False"], app.Database.Query("SELECT is_called FROM sent"));
    }

    [Fact]
    public async Task A_new_trigger_that_locks_refuses_the_save_within_a_minute()
    {
        StillClock clock = new();
        await using App app = new(Store.Postgres)
        {
            Register = services => services.AddSingleton<TimeProvider>(clock).AddTrilhaTesting(),
        };
        await DeliverAsync("before");
        app.Database.Query(
            """
            CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NEW; END $$;
            CREATE TRIGGER hold BEFORE INSERT ON reservations FOR EACH ROW EXECUTE FUNCTION hold()
            """
        );
        clock.Advance(59_999);
        await DeliverAsync("meanwhile");
        clock.Advance(1);
        await DeliverAsync("after").FailsWith(Code);
        Assert.Equal(["before", "meanwhile"], app.Reservations);
        Assert.Contains("Scripted takes a lock (INTO reservations)", Assert.Single(app.Failures).Message);

        async Task DeliverAsync(string note)
        {
            await app.SendAsync(new Approved(note));
            await app.Tester.DeliverAsync();
        }
    }

    [Fact, Trait("Tier", "core")]
    public async Task Refused_messages_wait_for_the_build_that_has_the_line()
    {
        await using App app = new(Store.Postgres)
        {
            Handle = LockAndReserveAsync,
            Budget = t => t.Use<RejectsFailures>(),
            Register = services => services.AddTrilhaTesting(keepRelay: true),
        };
        await app.StartRelayAsync(options => options.MaxAttempts = 1);
        await app.SendAsync(new Approved("a"), "1");
        await app.SendAsync(new Approved("b"), "2");
        await app.Tester.DeliverAsync().FailsWith(Code);
        await app.UntilAsync(() => app.Failures.Count == 2);
        await app.Host.StopAsync();
        Assert.Contains(Line, Assert.Single(app.Log, line => line.StartsWith("Error: budget")));
        Assert.Equal(2, app.Calls.Count);

        await using App corrected = new(app.Database)
        {
            Handle = LockAndReserveAsync,
            Level = IsolationLevel.ReadCommitted,
        };
        await corrected.StartRelayAsync();
        await corrected.DeliveredAsync();
        Assert.Equal(["a", "b"], app.Reservations.Order());
        Assert.Equal([1, 1], corrected.Calls.Select(call => call.Context.Attempt));
    }

    [Fact]
    public async Task A_broker_s_repeat_of_a_refused_message_calls_no_handler()
    {
        await using App app = new(Store.Postgres)
        {
            Handle = LockAndReserveAsync,
            Register = services => services.AddTrilhaInboxGuard("budget"),
        };
        var body = new MessageContext
        {
            MessageId = Guid.NewGuid(),
            Name = "order.approved",
            Origin = "legacy",
            Aggregate = new("order", "1"),
            Payload = """{"note": "a"}"""u8.ToArray(),
        }.ToCloudEvent();
        for (var sends = 0; sends < 2; sends++)
        {
            var result = await app.Get<IInboxGuard>().ReceiveAsync(body);
            Assert.Equal((InboxAction.Retry, Code), (result.Action, result.Code));
        }
        Assert.Single(app.Calls);
    }

    [Theory]
    [InlineData(IsolationLevel.Unspecified, IsolationLevel.Unspecified, "repeatable read")]
    [InlineData(IsolationLevel.Serializable, IsolationLevel.Unspecified, "serializable")]
    [InlineData(IsolationLevel.Serializable, IsolationLevel.ReadCommitted, "read committed")]
    public async Task A_handler_s_level_goes_before_its_module_s(
        IsolationLevel ofModule,
        IsolationLevel own,
        string expected
    )
    {
        await using App app = new(Store.Postgres)
        {
            Level = own,
            Budget = t => t.UseIsolationLevel(ofModule),
            Register = services => services.AddTrilhaTesting(),
            Handle = call =>
                call.Db.Database.ExecuteSqlAsync(
                    $"INSERT INTO reservations (note) VALUES (current_setting('transaction_isolation'))"
                ),
        };
        await app.SendAsync(new Approved("a"));
        await app.Tester.DeliverAsync();
        Assert.Equal([expected], app.Reservations);
    }

    [Fact]
    public async Task Handlers_that_share_a_transaction_and_differ_in_their_level_stop_the_start()
    {
        await using App app = new(Store.Sqlite)
        {
            Level = IsolationLevel.ReadCommitted,
            Budget = t => t.Handle<Approved, Idle>(),
        };
        await app
            .Host.StartAsync()
            .IsRefused("Handle<Approved, Scripted> and Handle<Approved, Idle> share a transaction");
    }

    [Theory, EveryCase]
    public async Task A_module_whose_SQL_is_unseen_learns_that_at_its_start(Store store, bool hasContext)
    {
        await using App app = new(store);
        using var shared = app.Database.Connect();
        if (hasContext)
            app.Provider = options => _ = store == Store.Sqlite ? options.UseSqlite(shared) : options.UseNpgsql(shared);
        else
            app.Register = services =>
                services.AddTrilha("plain", _ => app.Database.Connect(), t => t.Handle<Approved, Idle>("plain"));
        await (store == Store.Sqlite ? app.Host.StartAsync() : app.Host.StartAsync().FailsWith(Code));
    }

    private static async Task LockAndReserveAsync(Call call)
    {
        await call.Db.Database.ExecuteSqlRawAsync(Lock);
        call.Reserve();
    }

    private static async Task<App> SendAsync(
        IsolationLevel level = IsolationLevel.Unspecified,
        Action<DbContextOptionsBuilder>? options = null
    )
    {
        App app = new(Store.Postgres)
        {
            Level = level,
            Options = options,
            Register = services => services.AddTrilhaTesting(),
        };
        await app.SendAsync(new Approved("a"));
        return app;
    }

    private sealed class Idle : IMessageHandler<Approved>
    {
        public Task HandleAsync(Approved message, MessageContext context, CancellationToken cancellationToken) =>
            Task.CompletedTask;
    }

    private sealed class RejectsFailures : IMessageMiddleware
    {
        public async Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken)
        {
            if (await Record.ExceptionAsync(next) is not null)
                throw new MessageRejectedException("It has failed.");
        }
    }

    private sealed class TakesConnection(BudgetDb db) : IMessageMiddleware
    {
        public Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken)
        {
            db.Database.GetDbConnection();
            return next();
        }
    }

    private sealed class BeginsAt(IsolationLevel? level) : DbTransactionInterceptor
    {
        public override async ValueTask<InterceptionResult<DbTransaction>> TransactionStartingAsync(
            DbConnection connection,
            TransactionStartingEventData eventData,
            InterceptionResult<DbTransaction> result,
            CancellationToken cancellationToken = default
        ) =>
            InterceptionResult<DbTransaction>.SuppressWithResult(
                await connection.BeginTransactionAsync(level ?? eventData.IsolationLevel, cancellationToken)
            );
    }

    private sealed class AddsLock : DbCommandInterceptor
    {
        public override InterceptionResult<DbDataReader> ReaderExecuting(
            DbCommand command,
            CommandEventData eventData,
            InterceptionResult<DbDataReader> result
        )
        {
            command.CommandText += " FOR UPDATE";
            return result;
        }

        public override ValueTask<InterceptionResult<DbDataReader>> ReaderExecutingAsync(
            DbCommand command,
            CommandEventData eventData,
            InterceptionResult<DbDataReader> result,
            CancellationToken cancellationToken = default
        ) => new(ReaderExecuting(command, eventData, result));
    }
}
