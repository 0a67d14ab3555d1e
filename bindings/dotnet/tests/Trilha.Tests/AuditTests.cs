using System.Net;
using System.Net.Http.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Trilha.Tests;

public class AuditTests
{
    private const string Granted = NexioAuditActions.Granted;

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task An_entry_shares_the_fate_of_its_save(Store store, bool async)
    {
        await using var app = Audited(store);
        var db = app.Db();
        Order order = new();
        db.Audit(
            AuditEntry
                .Builder("Order", () => order.Id)
                .WithChangeType(EntityChangeType.Created)
                .WithAction(Granted)
                .WithUser(7)
                .WithMetadata("Quorum", "2/3 'ação'")
                .Build()
        );
        await db.Save(order, async);
        using (db.Database.BeginTransaction())
        {
            db.Audit(Entry("rolled back"));
            await db.Save(async);
        }
        db.Audit(Entry("cleared"));
        db.ChangeTracker.Clear();
        db.Audit(Entry("without a row"));
        await db.Save(async);
        db.Audit(AuditEntry.Builder("Order", () => 0).WithAction(Granted).Build());
        await Assert.ThrowsAsync<ArgumentException>(() => db.Save(new Order(), async));

        var rows = await Query(app);
        Assert.Equal(["without a row", "1"], rows.Select(row => row.EntityId));
        Assert.Equal(
            ("Order", EntityChangeType.Created, Granted, "7", "2/3 'ação'"),
            (
                rows[1].Entity,
                rows[1].ChangeType,
                rows[1].Action,
                rows[1].User,
                rows[1].Metadata.GetProperty("Quorum").GetString()
            )
        );
        Assert.Single(app.Orders);
        Assert.Contains(
            "without a row",
            TestDatabase.Run(
                $"{TestDatabase.Folder("Build")}/trilha",
                "audit",
                "list",
                "--json",
                "--store",
                app.Database.ConnectionString
            )
        );
    }

    [Theory, EveryCase]
    public async Task Work_that_is_repeated_after_a_conflict_is_audited_once(Store store)
    {
        await using var app = Audited(store);
        var (db, order) = (app.Db(), new Order());
        await db.Save(order);
        for (var conflicts = 0; conflicts < 3; conflicts++)
        {
            app.Database.Query("UPDATE orders SET version = version + 1");
            await Assert.ThrowsAsync<DbUpdateConcurrencyException>(Approve);
            db.Entry(order).Reload();
        }
        await Approve();
        Assert.Single(await Query(app));

        Task Approve()
        {
            order.Name = "approved";
            db.Audit(Entry("1"));
            return db.SaveChangesAsync();
        }
    }

    [Theory, EveryCase]
    public async Task An_entry_that_may_record_a_failed_attempt_is_neither_stored_nor_dropped_in_silence(
        bool rowIsDeleted,
        bool detaches
    )
    {
        await using var app = Audited(Store.Sqlite);
        var (db, order) = (app.Db(), new Order());
        await db.Save(order);
        app.Database.Query(rowIsDeleted ? "DELETE FROM orders" : "UPDATE orders SET version = 1");
        order.Name = "approved";
        db.Audit(AuditEntry.Builder("Request", "1").WithAction(Granted).Build());
        await Assert.ThrowsAsync<DbUpdateConcurrencyException>(() => db.SaveChangesAsync());
        if (detaches)
            db.Entry(order).State = EntityState.Detached;
        else
            db.Entry(order).Reload();
        await db.SaveChangesAsync().FailsWith("TRANSACTION_NOT_REPEATABLE");
        db.Audit(Entry("next"));
        await db.Save(new Order()).FailsWith("TRANSACTION_NOT_REPEATABLE");
        db.ChangeTracker.Clear();
        await db.Save(new Order { Name = "other" });
        Assert.Empty(await Query(app));
    }

    [Fact]
    public async Task A_row_is_not_added_again_without_the_entry_that_rolled_back_with_it()
    {
        await using var app = Audited(Store.Sqlite);
        var (db, order) = (app.Db(), new Order());
        db.Audit(Entry("1"));
        using (db.Database.BeginTransaction())
            await db.Save(order);
        await db.Save(order).FailsWith("TRANSACTION_NOT_REPEATABLE");
        db.Audit(Entry("1"));
        await db.SaveChangesAsync();
        Assert.Single(await Query(app));
    }

    [Theory, EveryCase]
    public async Task A_handler_of_another_module_audits_once_in_the_tenant_of_its_message(Store store)
    {
        await using var app = Audited(store);
        app.Level = System.Data.IsolationLevel.RepeatableRead;
        app.Handle = async call =>
        {
            await call
                .Context.Services.GetRequiredService<TrilhaAudit>()
                .WriteAsync(call.Context.Transaction, Entry("at once"));
            call.Db.Audit(Entry("with the save"));
            if (app.Calls.Count == 1)
                throw new InvalidOperationException();
        };
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("a"), tenant: "acme");
        await app.DeliveredAsync();
        Assert.Equal(["with the save", "at once"], (await Query(app, "acme")).Select(row => row.EntityId));
        Assert.Empty(await Query(app));
    }

    [Theory, EveryCase]
    public async Task A_missing_trail_fails_the_save_and_names_the_call_that_adds_it(Store store)
    {
        await using App app = new(store)
        {
            Purchasing = t => t.WithAudit(),
            Register = services => services.AddTrilhaTesting().AddHealthChecks().AddTrilha(),
        };
        var db = app.Db();
        db.Audit(Entry("1"));
        Assert.Contains("WithAudit()", (await Assert.ThrowsAsync<TrilhaException>(() => db.Save(new Order()))).Message);
        await Query(app).FailsWith("STORE_NOT_INITIALIZED");
        Assert.Empty(app.Orders);
        var health = app.Get<HealthCheckService>();
        Assert.Equal(HealthStatus.Unhealthy, (await health.CheckHealthAsync()).Status);
        for (var run = 0; run < 2; run++)
            await app.Get<TrilhaOutbox>().InstallAsync();
        await app.UntilAsync(async () => (await health.CheckHealthAsync()).Status == HealthStatus.Healthy);
        await db.SaveChangesAsync();
        Assert.Single(await Query(app));

        var tables = app.Database.Query(
            store == Store.Sqlite
                ? "SELECT name FROM sqlite_schema WHERE type = 'table' AND name GLOB 'core_*'"
                : "SELECT tablename FROM pg_tables WHERE schemaname = 'core'"
        );
        Assert.Empty(tables.Except((await app.Tester.GetTablesAsync()).Select(table => table.Name)));
    }

    [Theory, EveryCase]
    public async Task The_query_shows_a_tenant_only_its_own_rows(Store store)
    {
        await using var app = Audited(store);
        app.Register = Web.AddUsers;
        app.Map = web =>
            web.MapGroup("")
                .AllowAnonymous()
                .MapTrilhaAuditLogs("auditor", http => http.User.FindFirst("tenant")?.Value);
        await app.Host.StartAsync();
        var db = app.Db();
        foreach (
            var (id, tenant, action) in new[]
            {
                (1, "acme", Granted),
                (2, "globex", Granted),
                (3, "acme", "nexio.approval.revoked"),
                (4, "acme", Granted),
            }
        )
        {
            db.Audit(
                AuditEntry
                    .Builder("Order", id)
                    .WithAction(action)
                    .WithTenant(tenant)
                    .WithUser($"u{id}")
                    .WithMetadata("tenant_id", "acme")
                    .Build()
            );
        }
        await db.SaveChangesAsync();

        Assert.Equal(HttpStatusCode.Unauthorized, await Status(""));
        app.Client.DefaultRequestHeaders.Add("role", "auditor");
        Assert.Equal(HttpStatusCode.Forbidden, await Status(""));
        app.Client.DefaultRequestHeaders.Add("tenant", "acme");
        var first = await Page("limit=2");
        var at = first.Items[0].CreatedAt.ToOffset(TimeSpan.FromHours(3));
        (string, string)[] cases =
        [
            ("action=&limit=", "431"),
            ($"action={Granted}&from=2026-09-01", "41"),
            ("entityId=2", ""),
            ("entity=Order&user=u3", "3"),
            ("action=' OR 1=1 --", ""),
            ("to=2026-09-01T00:00:00Z", ""),
            ($"before={first.Next}", "1"),
            ($"entityId=4&from={at:O}&to={at:O}", "4"),
            ($"from={at.AddTicks(1):O}", ""),
            ($"entityId=4&to={at.AddTicks(-1):O}", ""),
        ];
        foreach (var (query, ids) in cases)
            Assert.Equal((query, ids), (query, string.Concat((await Page(query)).Items.Select(row => row.EntityId))));
        Assert.Null((await Page("limit=3")).Next);
        foreach (
            var wrong in new[]
            {
                "tenant=globex",
                "from=01/09/2026",
                "from=2026-09-01T08:00:00",
                "limit=501",
                "before=x",
                "user=%00",
                "user=a&user=b",
            }
        )
            Assert.Equal(HttpStatusCode.BadRequest, await Status(wrong));

        async Task<HttpStatusCode> Status(string query) =>
            (await app.Client.GetAsync($"/api/v1/audit-logs?{query}")).StatusCode;
        async Task<AuditPage> Page(string query) =>
            (await app.Client.GetFromJsonAsync<AuditPage>($"/api/v1/audit-logs?{query}"))!;
    }

    [Fact]
    public void The_convention_check_names_every_wrong_action()
    {
        AuditConvention.Check(typeof(AuditTests).Assembly);
        var faults = Assert
            .Throws<InvalidOperationException>(() => AuditConvention.Check(typeof(Wrong), typeof(NexioAuditActions)))
            .Message;
        Assert.Equal(
            ["Wrong.Present", "Wrong.NotPast", "Wrong.Upper", "Wrong.Short", "Wrong.Reserved", "Nested.Long"],
            faults.Split('\n')[1..].Select(line => line.Split(':')[0])
        );
        Assert.Contains(
            "no audit actions",
            Assert.Throws<InvalidOperationException>(() => AuditConvention.Check(typeof(AuditEntry).Assembly)).Message
        );
        Assert.Throws<ArgumentException>(() => AuditEntry.Builder("Order", 1).WithAction(Wrong.Present));
        Assert.Throws<ArgumentException>(() => AuditEntry.Builder("Order", new Order().Id));
        Assert.Throws<InvalidOperationException>(AuditEntry.Builder("Order", 1).Build);
        Assert.Throws<InvalidOperationException>(
            AuditEntry.Builder("Order", 1).WithAction(Granted).WithMetadata("a", "\0").Build
        );
    }

    private static App Audited(Store store) => new(store, audited: true) { Purchasing = t => t.WithAudit() };

    private static AuditEntry Entry(string id) => AuditEntry.Builder("Order", id).WithAction(Granted).Build();

    internal static async Task<IReadOnlyList<AuditRecord>> Query(App app, string tenant = "default") =>
        (await app.Get<TrilhaAudit>().QueryAsync(tenant, new())).Items;

    public static class NexioAuditActions
    {
        public const string Granted = "nexio.approval.granted",
            Issued = "gryd-files.download-url.issued",
            First = "a.b.arisen",
            Last = "a.b.wrung",
            Phrase = "a.b.rolled-back";
    }

    public static class Wrong
    {
        public const string Present = "nexio.approval.grant",
            NotPast = "a.b.exceed",
            Upper = "A.b.sent",
            Short = "a.sent",
            Reserved = "trilha.b.sent";

        public static class Nested
        {
            public static string Long => $"a.b.{new string('x', 75)}ed";
        }
    }
}
