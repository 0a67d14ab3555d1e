using Microsoft.AspNetCore.Builder;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Trilha.Tests;

/// <summary>Where a message goes, and which module declares it.</summary>
[Trait("Platform", "Linux")]
public class RoutingTests
{
    private const string Name = "order.placed",
        Line = "Message<Placed>(\"order.placed\", to: \"budget\")";

    private static readonly Dictionary<string, (string Destinations, Action<App> SetUp)> SetUps = new()
    {
        ["no handler"] = ("purchasing", _ => { }),
        ["another module"] = ("budget", app => app.Budget = t => t.Handle<Placed, Scripted>()),
        ["its own class"] = ("budget", app => app.Budget = t => t.Handle<Unrouted, Scripted>(Name)),
        ["another version"] = ("purchasing", app => app.Budget = t => t.Handle<Unrouted, Scripted>(Name, "2.0.0")),
        ["three handlers and a transport"] = ("budget,erp,forecast,purchasing", app =>
        {
            app.Purchasing += t => t.Handle<Placed, Scripted>().Message<Placed>(Name, to: "erp");
            app.Budget = t => t.Handle<Placed, Scripted>().HandleAt<Placed, Scripted>("forecast");
        }),
        ["only a transport"] = ("erp", app => app.Purchasing = t => t.Message<Placed>(Name, to: "erp")),
        ["a call without to beside one with it"] = ("erp,purchasing", app =>
            app.Purchasing += t => t.Message<Placed>(Name, to: "erp")
        ),
        ["a retired handler"] = ("budget", app =>
            app.Budget = t => t.Handle<Placed, Scripted>().HandleAt<Placed, Scripted>("forecast", retired: true)
        ),
        ["a moving handler"] = ("forecast", app =>
            app.Budget = t => t.HandleAt<Placed, Scripted>("forecast", movingFrom: "budget")
        ),
        ["an old version without a handler"] = ("budget", app =>
        {
            app.Purchasing += t => t.Message<Unrouted>(Name, version: "2.0.0");
            app.Budget = t => t.Handle<Unrouted, Scripted>();
        }),
        ["a guard"] = ("purchasing", app =>
        {
            app.Budget = t => t.Handle<Placed, Scripted>(Name);
            app.Register = services => services.AddTrilhaInboxGuard("budget");
        }),
        ["an endpoint"] = ("erp", app =>
        {
            app.Purchasing = t => t.Message<Placed>(Name, to: "erp");
            app.Budget = t => t.Handle<Placed, Scripted>(Name);
            app.Map = web => web.MapTrilhaInbox("/", "budget", Web.Secret);
        }),
        ["two modules that declare one class"] = ("purchasing", app =>
        {
            app.Purchasing += t => t.Handle<Placed, Scripted>();
            app.Budget = t => t.Message<Placed>("budget.placed").Handle<Placed, Scripted>();
        }),
    };

    public static TheoryData<string> Cases => [.. SetUps.Keys];

    [Theory, MemberData(nameof(Cases))]
    public async Task A_migration_has_the_routes_of_to_and_of_the_handlers(string setUp)
    {
        using var database = TestDatabase.Missing(Store.Sqlite);
        await using App app = new(database) { Purchasing = t => t.Message<Placed>(Name) };
        SetUps[setUp].SetUp(app);
        Assert.Equal(SetUps[setUp].Destinations, ModelOf(app.Db()).Model[$"Trilha:Route:{Name}"]);
    }

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_subscriber_needs_one_line_and_its_route(Store store)
    {
        await using App app = new(store)
        {
            Purchasing = t => t.Message<Placed>(Name),
            Budget = t => t.Handle<Placed, Scripted>(),
        };
        app.AddRelay();
        // On PostgreSQL, saves after the first send their messages with COMMIT.
        foreach (var note in new[] { "a", "b" })
        {
            var error = await Assert.ThrowsAsync<TrilhaException>(() => app.Db().Save(Order.With(new Placed("lost"))));
            Assert.Equal("NO_ROUTE", error.Code);
            Assert.Contains(Line, error.Message);
            await app.SendAsync(new Exported(note));
        }
        await app.Get<TrilhaOutbox>().InstallAsync();
        await app.Host.StartAsync();
        await app.SendAsync(new Placed("c"));
        await app.DeliveredAsync();
        Assert.Equal(["c"], app.Reservations);
    }

    [Fact]
    public async Task A_process_without_the_handler_is_told_to_name_its_destination()
    {
        await using App app = new(Store.Sqlite) { Purchasing = t => t.Message<Placed>(Name) };
        var error = await Assert.ThrowsAsync<TrilhaException>(() => app.SendAsync(new Placed("a")));
        Assert.Contains("Message<Placed>(\"order.placed\", to: \"DESTINATION\")", error.Message);
    }

    [Fact]
    public async Task A_second_module_that_declares_a_class_cannot_take_the_subscriber_of_the_first()
    {
        await using App app = new(Store.Sqlite)
        {
            Purchasing = t => t.Message<Placed>(Name).Handle<Placed, Scripted>(),
            Budget = t => t.Handle<Placed, Scripted>(),
        };
        app.Register = services =>
            services
                .AddDbContext<StockDb>(options => options.UseSqlite(app.Database.ConnectionString))
                .AddTrilha<StockDb>("stock", t => t.Message<Placed>(Name, to: "budget"));
        await app.Host.StartAsync().IsRefused($"change that module's call to {Line}");
    }

    [Fact]
    public async Task An_endpoint_refuses_a_route_that_only_its_handler_has_asked_for()
    {
        await using App app = new(Store.Sqlite)
        {
            Purchasing = t => t.Message<Placed>(Name),
            Budget = t => t.Handle<Placed, Scripted>(),
            Map = web => web.MapTrilhaInbox("/", "budget", Web.Secret),
        };
        Assert.Contains(Line, Assert.Throws<InvalidOperationException>(app.Build).Message);
    }

    [Theory, EveryCase]
    public async Task An_event_that_only_another_module_declares_refuses_its_save(bool listens, bool isMapped)
    {
        await using App app = new(Store.Sqlite)
        {
            Listens = listens,
            Purchasing = t => _ = isMapped ? t.Map<Placed>(_ => null) : t,
            Budget = t => t.Message<Placed>(Name).Handle<Placed, Scripted>(),
        };
        var db = app.Db();
        db.Add(Order.With(new Placed("a")));
        if (isMapped)
            await db.SaveChangesAsync();
        else
        {
            await db.SaveChangesAsync().IsRefused("\"purchasing\" collected Placed, but only the module \"budget\"");
            await db.SaveChangesAsync().IsRefused(Line);
        }
        Assert.Equal(isMapped ? ["a"] : [], app.Orders);
        Assert.Empty(app.Messages);
    }

    [Theory]
    [InlineData("nothing")]
    [InlineData("RenamedFrom")]
    [InlineData("UseSchema")]
    public async Task A_migration_replaces_an_outbox_only_if_the_code_names_the_new_one(string call)
    {
        using var database = TestDatabase.Missing(Store.Sqlite);
        await using App old = new(database),
            renamed = new(database) { BudgetName = "funds" };
        renamed.Budget = t =>
            _ = call switch
            {
                "RenamedFrom" => t.RenamedFrom("budget"),
                "UseSchema" => t.UseSchema("outbox_funds"),
                _ => t,
            };
        var (before, after) = (ModelOf(old.Get<BudgetDb>()), ModelOf(renamed.Get<BudgetDb>()));
        var differ = renamed.Get<BudgetDb>().GetService<IMigrationsModelDiffer>();
        Assert.Equal(call != "RenamedFrom", differ.HasDifferences(before, after));
        differ.GetDifferences(after, before);
        var error = Record.Exception(() => differ.GetDifferences(before, after));
        if (call != "nothing")
            Assert.Null(error);
        else
            Assert.Matches("outbox_budget .*RenamedFrom .*UseSchema\\(\"outbox_funds\"\\)", error!.Message);
    }

    [Theory, EveryCase]
    public async Task Health_reports_the_messages_that_a_renamed_module_has_left_once_nobody_serves_them(Store store)
    {
        await using App old = new(store);
        await old.StartRelayAsync();
        await old.UntilAsync(() => old.Database.Query("SELECT 1 FROM outbox_budget.outbox_worker").Count > 0);
        await using App renamed = new(old.Database) { BudgetName = "funds" };
        renamed.Register = services => services.AddTrilhaOperator().AddHealthChecks().AddTrilha();
        await EnqueueAsync(old, new Reserved("a"), DateTimeOffset.UtcNow.AddDays(30));
        Assert.Empty(await UnservedAsync(renamed));
        await old.Host.StopAsync();
        await renamed.UntilAsync(async () => await UnservedAsync(renamed) is ["outbox_budget"]);
        await using App repaired = new(old.Database) { BudgetName = "funds", Budget = t => t.RenamedFrom("budget") };
        repaired.Register = renamed.Register;
        Assert.Empty(await UnservedAsync(repaired));
    }

    [Theory, EveryCase]
    public async Task Another_application_s_outbox_is_reported_only_if_its_messages_are_due(Store store)
    {
        await using App other = new(store) { Budget = t => t.Message<Placed>(Name, to: "elsewhere") };
        await other.Get<TrilhaOutbox>().InstallAsync();
        await using App app = new(other.Database) { BudgetName = "funds" };
        app.Register = services => services.AddTrilhaOperator().AddHealthChecks().AddTrilha();
        await EnqueueAsync(other, new Placed("later"), DateTimeOffset.UtcNow.AddDays(30));
        Assert.Empty(await UnservedAsync(app));
        await EnqueueAsync(other, new Placed("now"), null);
        await app.UntilAsync(async () => await UnservedAsync(app) is ["outbox_budget"]);
    }

    private static IRelationalModel ModelOf(DbContext db) =>
        db.GetService<IDesignTimeModel>().Model.GetRelationalModel();

    private static Task<int> EnqueueAsync(App app, object message, DateTimeOffset? dueAt)
    {
        var db = app.Get<BudgetDb>();
        db.Enqueue(message, new AggregateKey("reservation", "1"), new() { DueAt = dueAt });
        return db.SaveChangesAsync();
    }

    private static async Task<List<string>> UnservedAsync(App app)
    {
        var report = await app.Get<HealthCheckService>().CheckHealthAsync(check => check.Tags.Contains("delivery"));
        var lines = report.Entries["trilha-delivery"].Description?.Split('\n') ?? [];
        return [.. lines.Where(line => line.Contains("which no worker reads")).Select(line => line.Split(':')[0])];
    }

    public sealed record Placed(string Note) : INote;

    private sealed class StockDb(DbContextOptions<StockDb> options) : DbContext(options);
}
