using Guide;
using MediatR;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Trilha.Tests;

/// <summary>Runs the code of the .NET pages, as scripts/guide-snippets has compiled it.</summary>
[Trait("Platform", "Linux")]
public class GuideTests
{
    [Theory, EveryCase]
    public async Task The_code_of_the_guides_logs_no_warning(Store store)
    {
        using var database = TestDatabase.Missing(store);
        await using App log = new(database);
        Witness witness = new();
        using var host = await BuildAsync(database, log, witness);
        await host.StartAsync();

        await RequestAsync(host, code => code.guide_dotnet_2());
        await RequestAsync(host, code => code.guide_dotnet_3());
        await RequestAsync(host, code => code.guide_dotnet_4());
        await RequestAsync(host, async code =>
        {
            database.Query($"UPDATE \"Orders\" SET \"Version\" = 7 WHERE \"Id\" = {code.id}");
            await code.reference_dotnet_3();
        });
        await RequestAsync(host, async code =>
        {
            await code.guide_dotnet_features_2();
            code.db.Enqueue(new OrderPlaced(code.id, 1), code.order);
            await code.db.SaveChangesAsync();
        });
        await RequestAsync(host, code => code.guide_dotnet_recipes_5());

        var reserved = "SELECT CAST(\"Reserved\" AS integer) FROM \"Budgets\"";
        await log.UntilAsync(() => database.Query(reserved) is ["40"] && witness.Seen.Count == 11);
        await log.UntilAsync(() => log.Log.Count(line => line.Contains("without a handler in this process.")) == 2);
        await host.StopAsync();
        Assert.Equal(
            [("approved by ", 1), ("approved by ana", 3), ("posted", 1), ("snapshot", 6)],
            witness.Seen.CountBy(each => each).Select(each => (each.Key, each.Value)).Order()
        );
        Assert.DoesNotContain(log.Log, line => !line.StartsWith("Information") && !line.StartsWith("Debug"));
    }

    [Fact]
    public async Task A_handler_that_holds_the_lock_of_SQLite_through_one_heartbeat_logs_no_warning()
    {
        await using App app = new(Store.Sqlite) { Handle = call => Task.Delay(TimeSpan.FromSeconds(7), call.Token) };
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("a"));
        await app.DeliveredAsync();
        Assert.DoesNotContain(app.Log, line => line.StartsWith("Warning"));
    }

    private static async Task<IHost> BuildAsync(TestDatabase database, App log, Witness witness)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Logging.AddProvider(log).SetMinimumLevel(LogLevel.None).AddFilter("Trilha", LogLevel.Debug);
        Snippets code = new() { services = builder.Services, connectionString = database.ConnectionString };
        await code.guide_dotnet_1();
        await code.guide_dotnet_7();
        await code.guide_dotnet_recipes_4();
        builder
            .Services.AddSingleton(witness)
            .AddSingleton<ErpClient>(witness)
            .AddScoped<IPublisher, Mediator>()
            .AddScoped<Guide.CurrentTenant>()
            .AddScoped<CurrentUser>()
            .AddScoped<StampUser>()
            .AddDbContext<Guide.PurchasingDb>(
                (scope, options) => Use(options).AddInterceptors(scope.GetRequiredService<StampUser>())
            )
            .AddDbContext<Guide.BudgetDb>(options => Use(options))
            .AddTrilha<Guide.PurchasingDb>("purchasing", t =>
            {
                code.t = t.WithAudit()
                    .Message<OrderOverdue>("purchasing.order.overdue")
                    .Message<OrderSnapshot>("purchasing.order.snapshot");
                code.guide_dotnet_adoption_3().GetAwaiter().GetResult();
            })
            .AddTrilha<Guide.BudgetDb>("budget", t =>
                t.Use<RestoreTenant>()
                    .Use<RestoreUser>()
                    .Handle<OrderApproved, Observer>()
                    .Handle<OrderOverdue, Observer>()
                    .Handle<OrderSnapshot, Observer>()
            );
        var host = builder.Build();
        using var scope = host.Services.CreateScope();
        await scope.ServiceProvider.GetRequiredService<Guide.PurchasingDb>().Database.EnsureCreatedAsync();
        var budget = scope.ServiceProvider.GetRequiredService<Guide.BudgetDb>();
        await budget.GetService<IRelationalDatabaseCreator>().CreateTablesAsync();
        await budget.Save(new Budget());
        return host;

        DbContextOptionsBuilder Use(DbContextOptionsBuilder options) =>
            database.Store == Store.Sqlite
                ? options.UseSqlite(database.ConnectionString)
                : options.UseNpgsql(database.ConnectionString);
    }

    // Each request has a new order of 10.
    private static async Task RequestAsync(IHost host, Func<Snippets, Task> run)
    {
        await using var scope = host.Services.CreateAsyncScope();
        var (db, order) = (
            scope.ServiceProvider.GetRequiredService<Guide.PurchasingDb>(),
            new Guide.Order { Total = 10 }
        );
        var user = scope.ServiceProvider.GetRequiredService<CurrentUser>().Id = "ana";
        await db.Save(order);
        await run(
            new()
            {
                db = db,
                order = order,
                id = order.Id,
                userId = user,
            }
        );
    }

    private sealed class Witness : ErpClient
    {
        public System.Collections.Concurrent.ConcurrentQueue<string> Seen { get; } = [];

        public override async Task PostAsync(OrderPlaced order, Guid idempotencyKey, CancellationToken ct) =>
            Seen.Enqueue("posted");
    }

    // It notes after the other handler's save, because a lost race repeats both.
    private sealed class Observer(Witness witness, CurrentUser user, Guide.BudgetDb db) : IMessageHandler<object>
    {
        public async Task HandleAsync(object message, MessageContext context, CancellationToken cancellationToken)
        {
            await db.SaveChangesAsync(cancellationToken);
            witness.Seen.Enqueue(message is OrderApproved ? $"approved by {user.Id}" : "snapshot");
        }
    }
}
