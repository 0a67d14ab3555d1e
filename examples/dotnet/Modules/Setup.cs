using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;

namespace Purchasing;

/// <summary>Creates a new database with two tenants. An application would use migrations, which this example lacks because it runs on two providers.</summary>
public static class Setup
{
    /// <param name="services">The application's services.</param>
    /// <param name="credential">The Worker's service. On PostgreSQL it is a role, such as its login.</param>
    public static async Task RunAsync(IServiceProvider services, string credential)
    {
        await using var scope = services.CreateAsyncScope();
        if (!await scope.ServiceProvider.GetRequiredService<PurchasingDb>().Database.EnsureCreatedAsync())
            return;
        var budget = scope.ServiceProvider.GetRequiredService<BudgetDb>();
        await budget.GetService<IRelationalDatabaseCreator>().CreateTablesAsync();
        await scope
            .ServiceProvider.GetRequiredService<NotificationsDb>()
            .GetService<IRelationalDatabaseCreator>()
            .CreateTablesAsync();

        var outbox = services.GetRequiredService<TrilhaOperator>().ForAllTenants("purchasing");
        foreach (var tenant in Caller.Tenants)
        {
            Caller.Current = new(tenant, "setup");
            budget.AddRange(
                new BudgetLimit { CostCenter = BudgetLimit.Company, Available = 1500 },
                new BudgetLimit { CostCenter = "office", Available = 1000 },
                new BudgetLimit { CostCenter = "fleet", Available = 1000 }
            );
            await outbox.GrantAsync(
                new(credential, "notifications", tenant, Composition.RequestChangedName),
                "setup",
                "new tenant"
            );
            await outbox.GrantAsync(
                new(credential, "erp", tenant, Composition.OrderEffectiveName),
                "setup",
                "new tenant"
            );
        }
        await budget.SaveChangesAsync();
    }
}
