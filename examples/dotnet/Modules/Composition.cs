using System.Data.Common;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Configuration;
using Npgsql;

namespace Purchasing;

/// <summary>The modules, as the API and the Worker both register them.</summary>
public static class Composition
{
    public const string RequestChangedName = "purchasing.request.changed",
        OrderEffectiveName = "purchasing.order.effective";

    public static IServiceCollection AddPurchasing(this IServiceCollection services, IConfiguration configuration)
    {
        var database = configuration.GetConnectionString("Purchasing")
            ?? throw new InvalidOperationException("Set ConnectionStrings:Purchasing.");
        // Purchasing and the budget share a connection, so that they can share a transaction.
        services.AddScoped(_ => Connect(database));
        services.AddDbContext<PurchasingDb>((scope, options) => Use(options, scope.GetRequiredService<DbConnection>()));
        services
            .AddDbContext<BudgetDb>((scope, options) => Use(options, scope.GetRequiredService<DbConnection>()))
            .AddScoped<BudgetLedger>();
        services.AddDbContext<NotificationsDb>(options =>
            _ = IsSqlite(database) ? options.UseSqlite(database) : options.UseNpgsql(database)
        );

        services.AddMediatR(mediator =>
            mediator
                .RegisterServicesFromAssemblyContaining<Approvals>()
                .AddOpenBehaviors([
                    typeof(TenantScopeBehavior<,>),
                    typeof(PermissionBehavior<,>),
                    typeof(ValidationBehavior<,>),
                    typeof(TransactionBehavior<,>),
                ])
        );

        services.AddTrilha<PurchasingDb>("purchasing", t =>
            t.CollectFrom<AggregateRoot>(root => root.DomainEvents, root => root.ClearDomainEvents())
                .TenantFrom(db => db.TenantId)
                .Message<RequestChanged>(RequestChangedName, to: "notifications")
                .Map<VersionIssued>(e => new OrderEffective(
                    e.Version.PurchaseOrderId,
                    e.Version.Number,
                    e.Version.Supplier,
                    e.Version.Amount
                ))
                .Message<OrderEffective>(OrderEffectiveName, to: "erp")
                .AfterCommit<INotification>(
                    (e, context) => context.Services.GetRequiredService<IPublisher>().Publish(e)
                )
                .WithAudit()
        );
        return services.AddTrilha<NotificationsDb>("notifications", t => t.Use<RestoreCaller>());
    }

    /// <summary>What only the Worker runs.</summary>
    public static IServiceCollection AddDelivery(this IServiceCollection services) =>
        services
            .AddTrilha<NotificationsDb>("notifications", t => t.Handle<RequestChanged, NotifyOfRequest>())
            .AddTrilhaRelay();

    private static bool IsSqlite(string database) =>
        database.StartsWith("Data Source=", StringComparison.OrdinalIgnoreCase);

    private static DbConnection Connect(string database) =>
        IsSqlite(database) ? new SqliteConnection(database) : new NpgsqlConnection(database);

    private static void Use(DbContextOptionsBuilder options, DbConnection connection) =>
        _ = connection is SqliteConnection ? options.UseSqlite(connection) : options.UseNpgsql(connection);
}
