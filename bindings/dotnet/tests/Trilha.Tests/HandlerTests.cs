using System.Data;
using System.Data.Common;
using System.Diagnostics;
using Dapper;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Npgsql;

namespace Trilha.Tests;

public class HandlerTests
{
    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task Effect_inbox_row_and_next_message_commit_together(Store store, bool retries)
    {
        await using App app = new(store) { Retries = retries };
        app.Handle = call =>
        {
            if (call.Context.Destination == "budget")
                call.Reserve().Raise(new Reserved("next"));
            return Task.CompletedTask;
        };
        await app.StartRelayAsync();
        using var request = new Activity("request").Start();
        var db = app.Db();
        db.Enqueue(new Approved("a"), new AggregateKey("order", "1"), new() { TenantId = "acme", CompanyId = "south" });
        await db.SaveChangesAsync();
        await app.UntilAsync(() => app.Calls.Count == 2 && !app.Events.IsEmpty);

        var (first, next) = (app.Calls.First().Context, app.Calls.Last().Context);
        Assert.Equal(
            ("acme", "south", first.CorrelationId, first.MessageId, "budget"),
            (next.TenantId, next.CompanyId, next.CorrelationId, next.CausationId, next.Origin)
        );
        Assert.Contains(
            request.TraceId.ToHexString(),
            app.Database.Query("SELECT traceparent FROM outbox_budget.outbox_message").Single()
        );
        Assert.Equal([$"{first.MessageId}"], app.Database.Query("SELECT message_id FROM outbox_budget.inbox_message"));
        Assert.Equal(["a"], app.Reservations);
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task Only_the_module_that_failed_repeats_and_later_messages_wait(Store store)
    {
        await using App app = new(store);
        app.Handle = async call =>
        {
            if (call.Context.Destination != "budget")
                return;
            await call.Db.Save(call.Reserve());
            if (call is { Note: "a", Context.Attempt: < 3 })
                throw new TimeoutException();
        };
        await app.StartRelayAsync();
        await app.SendAsync(new Announced("a"));
        await app.SendAsync(new Announced("b"));
        await app.DeliveredAsync();
        Assert.Equal(["a", "b"], app.Reservations);
        Assert.Equal(
            ["aaab", "ab"],
            app.Calls.GroupBy(call => call.Context.Destination, call => call.Note)
                .OrderBy(group => group.Key)
                .Select(group => string.Concat(group))
        );
    }

    [Fact]
    public async Task A_handler_that_is_blocked_until_its_command_times_out_commits_nothing()
    {
        await using App app = new(Store.Postgres);
        app.Handle = async call =>
        {
            await call.Db.Save(call.Reserve());
            if (call.Context.Attempt > 1)
                return;
            call.Db.Database.SetCommandTimeout(1);
            await call.Db.Database.ExecuteSqlRawAsync("SELECT pg_sleep(60)");
        };
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("a"));
        await app.DeliveredAsync();
        Assert.Equal(2, app.Calls.Count);
        Assert.Equal(["a"], app.Reservations);
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_message_that_is_sent_again_has_no_second_effect(Store store, bool ordered)
    {
        await using App app = new(store) { Budget = t => _ = ordered ? t.UseOrderedInbox() : t };
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("a"));
        await app.SendAsync(new Approved("b"));
        await app.DeliveredAsync();
        TestDatabase.Run(
            $"{TestDatabase.Folder("Build")}/trilha",
            "outbox",
            "resend",
            "--store",
            app.Database.ConnectionString,
            "--schema",
            "outbox_purchasing",
            "--destination",
            "budget",
            "--since",
            "1h",
            "--reason",
            "test",
            "--yes"
        );
        await app.UntilAsync(() => app.Database.Query("SELECT 1 FROM outbox_budget.inbox_repeat").Count == 2);
        Assert.Equal(["a", "b"], app.Reservations);
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task Each_delivery_has_a_new_scope_with_its_tenant(Store store)
    {
        await using App app = new(store) { Budget = t => t.Use<SetTenant>().Use<RequireTenant>() };
        List<(string Seen, CurrentTenant Scope)> deliveries = [];
        app.Handle = async call =>
        {
            deliveries.Add(
                (
                    string.Concat(await call.Db.Reservations.Select(each => each.Note).ToListAsync()),
                    call.Context.Services.GetRequiredService<CurrentTenant>()
                )
            );
            call.Reserve();
            if (call is { Note: "3", Context.Attempt: 1 })
                throw new TimeoutException();
        };
        await app.StartRelayAsync();
        foreach (var (note, tenant) in new[] { ("1", "a"), ("2", "b"), ("3", "b"), ("4", "a") })
        {
            await app.SendAsync(new Approved(note), tenant: tenant);
            await app.DeliveredAsync();
        }
        Assert.Equal(["", "", "2", "2", "1"], deliveries.Select(each => each.Seen));
        Assert.Equal(5, deliveries.Select(each => each.Scope).Distinct().Count(scope => scope.IsDisposed));
    }

    [Theory, EveryCase]
    public async Task Middleware_cannot_acknowledge_a_message_that_was_not_handled(bool callsNext)
    {
        await using App app = new(Store.Sqlite)
        {
            Budget = t => t.Use<Swallow>(),
            Handle = _ => throw new TimeoutException(),
        };
        await FailsAsync(app, callsNext ? "timed out" : "did not call next()", note: $"{callsNext}");
    }

    [Theory, EveryCase]
    public async Task A_transaction_of_the_handler_joins_that_of_the_inbox(Store store, bool throughFacade)
    {
        await using App app = new(store) { Retries = true, Level = IsolationLevel.RepeatableRead };
        app.Handle = call =>
            call.Db.Database.CreateExecutionStrategy()
                .ExecuteAsync(async () =>
                {
                    await using (
                        var transaction = await call.Db.Database.BeginTransactionAsync(IsolationLevel.ReadCommitted)
                    )
                    {
                        await call.Db.Save(call.Reserve());
                        await (throughFacade ? call.Db.Database.CommitTransactionAsync() : transaction.CommitAsync());
                    }
                    if (call.Context.Attempt == 1)
                        throw new TimeoutException();
                });
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("a"));
        await app.DeliveredAsync();
        Assert.Equal(["a"], app.Reservations);
        Assert.IsType<TimeoutException>(Assert.Single(app.Failures));
    }

    [Theory]
    [InlineData(Store.Postgres, "stricter", "UseIsolationLevel")]
    [InlineData(Store.Postgres, "rollback", "TRANSACTION_DOOMED")]
    [InlineData(Store.Sqlite, "rollback", "TRANSACTION_DOOMED")]
    [InlineData(Store.Sqlite, "left open", "TRANSACTION_DOOMED")]
    [InlineData(Store.Postgres, "caught error", "TRANSACTION_ABORTED")]
    [InlineData(Store.Postgres, "caught error, then a change", "TRANSACTION_ABORTED")]
    [InlineData(Store.Postgres, "caught disconnection", "TRANSACTION_ENDED")]
    [InlineData(Store.Postgres, "direct rollback", "TRANSACTION_ENDED")]
    [InlineData(Store.Sqlite, "direct rollback", "TRANSACTION_ENDED")]
    public async Task A_handler_that_spoils_its_transaction_is_not_acknowledged(Store store, string how, string error)
    {
        await using App app = new(store)
        {
            Level = how == "direct rollback" ? IsolationLevel.ReadCommitted : IsolationLevel.Unspecified,
        };
        app.Handle = async call =>
        {
            var database = call.Db.Database;
            await call.Db.Save(call.Reserve());
            if (how == "stricter")
                database.BeginTransaction(IsolationLevel.Serializable);
            if (how == "rollback")
                database.BeginTransaction().Rollback();
            if (how == "left open")
                database.BeginTransaction();
            if (how == "direct rollback")
                call.Context.Transaction.Rollback();
            if (how.StartsWith("caught error"))
                Assert.Throws<PostgresException>(() => database.ExecuteSqlRaw("SELECT 1 / 0"));
            if (how == "caught disconnection")
            {
                Assert.Throws<PostgresException>(() =>
                    database.ExecuteSqlRaw("SELECT pg_terminate_backend(pg_backend_pid())")
                );
                Record.Exception(database.OpenConnection);
                Record.Exception(() => database.ExecuteSqlRaw("INSERT INTO reservations (note) VALUES ('alone')"));
            }
            if (how != "caught error")
                call.Reserve();
        };
        await FailsAsync(app, error);
    }

    [Theory, EveryCase]
    public async Task A_write_through_a_second_context_is_refused(Store store, bool bulk)
    {
        await using App app = new(store);
        app.Handle = async call =>
        {
            using var second = call
                .Context.Services.GetRequiredService<IDbContextFactory<BudgetDb>>()
                .CreateDbContext();
            await (bulk ? second.Reservations.ExecuteDeleteAsync() : second.Save(new Reservation()));
        };
        await FailsAsync(app, "Use the BudgetDb of the handler's own scope");
    }

    [Theory, EveryCase]
    public async Task Changes_that_are_left_in_another_context_fail_the_delivery(bool ofAnotherModule)
    {
        await using App app = new(Store.Sqlite) { Register = services => services.AddScoped<DbContext, BudgetDb>() };
        app.Handle = call =>
            Task.FromResult<object>(
                ofAnotherModule
                    ? call.Context.Services.GetRequiredService<PurchasingDb>().Add(new Order())
                    : call.Context.Services.GetRequiredService<DbContext>().Add(new Reservation())
            );
        await FailsAsync(app, "left unsaved changes");
    }

    [Fact]
    public async Task Queries_stay_buffered_under_a_retrying_strategy()
    {
        await using App app = new(Store.Postgres)
        {
            Retries = true,
            Register = services => services.AddTrilhaTesting(),
        };
        app.Handle = async call =>
        {
            foreach (var each in call.Db.Reservations)
                each.Note = $"one of {await call.Db.Reservations.CountAsync()}";
        };
        await app.Get<BudgetDb>().Save(new Reservation());
        await app.SendAsync(new Approved("a"));
        await app.Tester.DeliverAsync();
        Assert.Equal(["one of 1"], app.Reservations);
    }

    [Fact]
    public async Task A_second_context_can_join_the_transaction_or_opt_out_of_it()
    {
        await using App app = new(Store.Postgres) { Level = IsolationLevel.ReadCommitted };
        app.Handle = async call =>
        {
            var (separate, joined, transaction) = (app.Db(), app.Db(), call.Context.Transaction);
            separate.AllowSeparateTransaction();
            await separate.Save(new Order { Name = "separate" });
            joined.Database.SetDbConnection(transaction.Connection);
            joined.Database.UseTransaction(transaction);
            await joined.Save(new Order { Name = "joined" });
            await transaction.Connection!.ExecuteAsync(
                "INSERT INTO reservations (note) VALUES ('dapper')",
                transaction: transaction
            );
            if (call.Context.Attempt == 1)
                throw new TimeoutException();
        };
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("a"));
        await app.DeliveredAsync();
        Assert.Equal(["separate", "separate", "joined"], app.Orders);
        Assert.Equal(["dapper"], app.Reservations);
    }

    [Theory, EveryCase]
    public async Task The_log_has_the_type_and_stack_of_a_failure_but_no_payload(Store store)
    {
        await using App app = new(store) { Handle = FaultyHandler };
        await FailsAsync(app, "CONCEIÇÃO", note: "Conceição 52998224725 ana@example.org");
        var line = app.Log.Single(line => line.Contains("budget failed to handle order.approved"));
        foreach (
            var part in new[]
            {
                "System.FormatException: no budget for",
                "System.IO.InvalidDataException",
                nameof(FaultyHandler),
            }
        )
            Assert.Contains(part, line);
        var everything = string.Concat(
            app.Log.Concat(app.Database.Query("SELECT * FROM outbox_purchasing.outbox_lane"))
        );
        foreach (var secret in new[] { "concei", "52998224725", "982.247", "ana@" })
            Assert.DoesNotContain(secret, everything, StringComparison.OrdinalIgnoreCase);

        static Task FaultyHandler(Call call) =>
            throw new FormatException(
                $"no budget for {call.Note.ToUpperInvariant()}",
                new InvalidDataException($"529.982.247-25 {call.Note[..6]}")
            );
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_message_that_cannot_be_read_is_a_dead_letter_at_once(Store store, bool renamed)
    {
        await using App app = new(store)
        {
            Budget = t =>
                _ = renamed
                    ? t.Handle<Renamed, Nothing>("order.approved")
                    : t.Handle<Retyped, Nothing>("order.approved"),
        };
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("secret"));
        await app.UntilAsync(() => app.Statuses is ["DeadLettered"]);
        Assert.IsType<MessageRejectedException>(Assert.Single(app.Failures));
        Assert.Contains(
            "MESSAGE_UNREADABLE",
            app.Database.Query("SELECT * FROM outbox_purchasing.outbox_lane").Single()
        );
        Assert.Empty(app.Reservations);
        Assert.False(app.Logged("secret"));
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_transport_gets_messages_in_order_and_without_a_transaction(Store store)
    {
        await using App app = new(store);
        app.Handle = call =>
        {
            Assert.Throws<InvalidOperationException>(() => call.Context.Transaction);
            return app.Calls.Count == 1 ? throw new DestinationUnavailableException("down") : Task.CompletedTask;
        };
        await app.StartRelayAsync();
        await app.SendAsync(new Exported("a"));
        await app.SendAsync(new Exported("b"));
        await app.DeliveredAsync();
        Assert.Equal(["a", "a", "b"], app.Calls.Select(call => call.Note));
        Assert.Empty(app.Database.Query("SELECT 1 FROM outbox_purchasing.inbox_message"));
    }

    private static async Task FailsAsync(App app, string error, string note = "a")
    {
        await app.StartRelayAsync(options => options.MaxAttempts = 1);
        await app.SendAsync(new Approved(note));
        await app.UntilAsync(() => app.Statuses is ["DeadLettered" or "Dispatched"]);
        Assert.Equal(["DeadLettered"], app.Statuses);
        Assert.Contains(error, Assert.Single(app.Failures).Message);
        Assert.Empty(app.Reservations);
        Assert.Empty(app.Database.Query("SELECT 1 FROM outbox_budget.inbox_message"));
    }

    private sealed record Renamed(int Total);

    // Under load, requests that wait for the lock block every thread of the pool.
    [Fact]
    public async Task On_SQLite_a_handler_waits_for_no_pool_thread_while_it_holds_the_write_lock()
    {
        TransactionThreads threads = new();
        await using App app = new(Store.Sqlite) { Options = options => options.AddInterceptors(threads) };
        (Thread Thread, bool IsPooled)? handler = null;
        app.Handle = call =>
        {
            handler = (Thread.CurrentThread, Thread.CurrentThread.IsThreadPoolThread);
            Thread.Sleep(200);
            return Task.FromResult(call.Reserve());
        };
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("a"));
        await app.DeliveredAsync();
        Assert.Equal(["a"], app.Reservations);
        Assert.False(handler!.Value.IsPooled);
        Assert.Contains(threads.Committing, new[] { threads.Started, handler.Value.Thread });
    }

    private sealed record Retyped(int Note);

    /// <summary>The threads of the latest transaction of the module budget.</summary>
    private sealed class TransactionThreads : DbTransactionInterceptor
    {
        public Thread? Started { get; private set; }
        public Thread? Committing { get; private set; }

        public override ValueTask<DbTransaction> TransactionStartedAsync(
            DbConnection connection,
            TransactionEndEventData eventData,
            DbTransaction result,
            CancellationToken cancellationToken = default
        )
        {
            if (eventData.Context is BudgetDb)
                Started = Thread.CurrentThread;
            return new(result);
        }

        public override ValueTask<InterceptionResult> TransactionCommittingAsync(
            DbTransaction transaction,
            TransactionEventData eventData,
            InterceptionResult result,
            CancellationToken cancellationToken = default
        )
        {
            if (eventData.Context is BudgetDb)
                Committing = Thread.CurrentThread;
            return new(result);
        }
    }

    private sealed class Nothing : IMessageHandler<object>
    {
        public Task HandleAsync(object message, MessageContext context, CancellationToken cancellationToken) =>
            Task.CompletedTask;
    }

    private sealed class SetTenant(CurrentTenant tenant) : IMessageMiddleware
    {
        public Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken)
        {
            tenant.Id = context.TenantId;
            return next();
        }
    }

    private sealed class RequireTenant(CurrentTenant tenant) : IMessageMiddleware
    {
        private readonly string? atConstruction = tenant.Id;

        public Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken) =>
            atConstruction is null ? throw new MessageRejectedException("no tenant") : next();
    }

    private sealed class Swallow : IMessageMiddleware
    {
        public Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken) =>
            bool.Parse(context.Read<Approved>().Note) ? Task.WhenAny(next()) : Task.CompletedTask;
    }
}
