using System.Data.Common;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.EntityFrameworkCore.Migrations.Operations;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Trilha.Tests;

/// <summary>Code that is ahead of its database, or behind it.</summary>
public class ReadinessTests
{
    private const string NewRoute = "order.approved to \"erp\"";
    private static readonly AggregateKey Key = new("order", "1");

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_route_that_was_never_installed_refuses_only_its_message(Store store, bool inTransaction)
    {
        using var database = TestDatabase.Installed(store);
        await using var app = WithNewRoute(database);
        await AssertHealthAsync(app, HealthStatus.Unhealthy, NewRoute);
        var db = app.Db();
        using (var transaction = inTransaction ? db.Database.BeginTransaction() : null)
        {
            var error = await Assert.ThrowsAsync<TrilhaException>(() =>
                db.Save(Order.Approved("lost"), async: inTransaction)
            );
            Assert.Equal("NO_ROUTE", error.Code);
            Assert.Contains(NewRoute, error.Message);
            db.ChangeTracker.Clear();
            await db.Save(Order.With(new Exported("a")));
            transaction?.Commit();
        }
        app.AssertSaved("a");
        db.Enqueue(new Approved("delayed"), Key, new() { DueAt = DateTimeOffset.UtcNow.AddDays(1) });
        await db.SaveChangesAsync().FailsWith("NO_ROUTE");

        ChangeRoute(database, "add", "order.*");
        await app.Db().Save(Order.Approved("b"));
        Assert.Equal(3, app.Statuses.Count);
        await AssertHealthAsync(app, HealthStatus.Healthy);
        Assert.False(app.Logged("does not have that route"));
    }

    [Theory, EveryCase]
    public async Task A_removed_route_only_warns_even_in_a_process_that_never_saw_it(Store store)
    {
        using var database = TestDatabase.Installed(store);
        ChangeRoute(database, "add", "order.approved");
        ChangeRoute(database, "remove", "order.approved");
        await using var app = WithNewRoute(database);
        await app.Db().Save(Order.Approved("a"));
        Assert.True(app.Logged("Warning: Module purchasing sends order.approved to erp"));
        await AssertHealthAsync(app, HealthStatus.Healthy);
        Assert.Single(app.Log, line => line.Contains("does not have that route"));
        Assert.Single(app.Statuses);
    }

    [Theory, EveryCase]
    public async Task A_message_that_has_lost_all_its_routes_is_named_with_the_command(Store store)
    {
        await using App app = new(store);
        ChangeRoute(app.Database, "remove", "order.exported");
        var db = app.Db();
        db.Enqueue(new Approved("a"), Key);
        db.Enqueue(new Exported("b"), Key);
        var error = await Assert.ThrowsAsync<TrilhaException>(() => db.SaveChangesAsync());
        Assert.Equal("NO_ROUTE", error.Code);
        Assert.Contains(
            "dotnet trilha outbox route order.exported DESTINATION --schema outbox_purchasing",
            error.Message
        );
        Assert.Empty(app.Messages);
    }

    [Fact]
    public async Task A_login_that_only_produces_checks_its_routes()
    {
        using var database = TestDatabase.Installed(Store.Postgres, audited: true);
        var role = $"producer_{Guid.NewGuid():N}";
        database.Query(
            $"CREATE ROLE {role} LOGIN PASSWORD 'p'; SELECT outbox_purchasing.outbox_grant('{role}', 'producer')::text, outbox_budget.outbox_grant('{role}', 'producer')::text"
        );
        await using var app = WithNewRoute(database);
        app.Purchasing += t => t.WithAudit();
        app.Settings = $";Username={role};Password=p";
        await app.SendAsync(new Approved("a")).FailsWith("NO_ROUTE");
        await AssertHealthAsync(app, HealthStatus.Unhealthy, NewRoute);
        ChangeRoute(database, "add", "*");
        await AssertHealthAsync(app, HealthStatus.Healthy);
    }

    [Fact]
    public async Task A_login_that_cannot_check_its_routes_stores_nothing()
    {
        using var database = TestDatabase.Installed(Store.Postgres);
        var role = $"producer_{Guid.NewGuid():N}";
        database.Query(
            $"CREATE ROLE {role} LOGIN PASSWORD 'p'; SELECT outbox_purchasing.outbox_grant('{role}', 'producer')::text; "
                + $"REVOKE EXECUTE ON FUNCTION outbox_purchasing.outbox_route_states FROM {role}"
        );
        await using var app = WithNewRoute(database);
        app.Settings = $";Username={role};Password=p";
        var error = await Assert.ThrowsAsync<TrilhaException>(() => app.SendAsync(new Approved("a")));
        Assert.Contains("lacks a right", error.Message);
        Assert.Empty(app.Messages);
    }

    [Fact]
    public async Task The_check_of_a_route_takes_no_round_trip()
    {
        using PostgresProxy proxy = new(TestDatabase.Server);
        await using App app = new(Store.Postgres) { Settings = proxy.Settings };
        await app.SendAsync(new Exported("opens the connection"));
        Assert.Equal(2, await proxy.CountAsync(() => app.Db().Save(Order.Approved("a"))));
    }

    [Theory, EveryCase]
    public async Task An_older_schema_takes_saves_but_is_not_ready_and_a_newer_one_is(Store store)
    {
        using var database = TestDatabase.Empty(store);
        await using var app = WithNewRoute(database);
        MigrationBuilder old = new(app.Db().Database.ProviderName);
        old.InstallTrilha("outbox_purchasing", "0.7.0");
        old.AddTrilhaRoute("outbox_purchasing", "order.approved", "budget");
        old.AddTrilhaRoute("outbox_purchasing", "order.approved", "erp");
        using (var connection = database.Connect())
            Dapper.SqlMapper.Execute(
                connection,
                string.Concat(old.Operations.Cast<SqlOperation>().Select(each => each.Sql))
            );
        await AssertHealthAsync(app, HealthStatus.Unhealthy, "outbox_purchasing is older .* TrilhaOutbox.InstallAsync");
        await app.SendAsync(new Approved("a"));
        Assert.Equal(2, app.Statuses.Count);

        await app.Get<TrilhaOutbox>().InstallAsync();
        database.Query(
            $"INSERT INTO outbox_purchasing.outbox_migration VALUES ('29990101235959_needs_0_3_0', '', {(store == Store.Sqlite ? "0" : "now()")})"
        );
        await AssertHealthAsync(app, HealthStatus.Healthy);
    }

    [Fact]
    public async Task An_unbuilt_index_degrades_readiness_until_the_named_command_builds_it()
    {
        await using App app = new(Store.Postgres) { Register = AddHealth };
        app.Database.Query("DROP INDEX outbox_budget.outbox_delivery_due");
        await AssertHealthAsync(
            app,
            HealthStatus.Degraded,
            "outbox_delivery_due .* outbox install --schema outbox_budget --store "
        );
        TestDatabase.Run(
            $"{TestDatabase.Folder("Build")}/trilha",
            "outbox",
            "install",
            "--store",
            app.Database.ConnectionString,
            "--schema",
            "outbox_budget"
        );
        await AssertHealthAsync(app, HealthStatus.Healthy);
    }

    [Theory, EveryCase]
    public async Task An_interceptor_that_needs_a_tenant_does_not_fail_readiness(Store store, bool beforeOpening)
    {
        await using App app = new(store, audited: true)
        {
            Register = AddHealth,
            Purchasing = t => t.WithAudit(),
            Options = options => options.AddInterceptors(new NeedsTenant(beforeOpening)),
        };
        await AssertHealthAsync(app, HealthStatus.Healthy);
    }

    private static void AddHealth(IServiceCollection services) => services.AddHealthChecks().AddTrilha();

    private static App WithNewRoute(TestDatabase database) =>
        new(database) { Purchasing = t => t.Message<Approved>("order.approved", to: "erp"), Register = AddHealth };

    private static void ChangeRoute(TestDatabase database, string verb, string pattern) =>
        database.Query(
            database.Store == Store.Sqlite
                ? $"INSERT INTO outbox_purchasing.outbox_route_{verb} VALUES ('{pattern}', 'erp')"
                : $"SELECT outbox_purchasing.outbox_route_{verb}('{pattern}', 'erp')::text"
        );

    // It waits, because a check on a busy machine can reach its time limit.
    private static Task AssertHealthAsync(App app, HealthStatus status, string pattern = "") =>
        app.UntilAsync(async () =>
        {
            var check = (await app.Get<HealthCheckService>().CheckHealthAsync()).Entries["trilha"];
            return check.Status == status
                && System.Text.RegularExpressions.Regex.IsMatch(check.Description ?? "", pattern);
        });

    private sealed class NeedsTenant(bool beforeOpening) : DbConnectionInterceptor
    {
        public override ValueTask<InterceptionResult> ConnectionOpeningAsync(
            DbConnection connection,
            ConnectionEventData eventData,
            InterceptionResult result,
            CancellationToken cancellationToken = default
        ) => beforeOpening ? throw new UnauthorizedAccessException() : new(result);

        public override Task ConnectionOpenedAsync(
            DbConnection connection,
            ConnectionEndEventData eventData,
            CancellationToken cancellationToken = default
        ) => throw new UnauthorizedAccessException();
    }
}
