using System.Data.Common;
using Microsoft.EntityFrameworkCore.Storage;

namespace Purchasing;

public static class PurchasingAuditActions
{
    public const string ApprovalGranted = "purchasing.approval.granted",
        RequestReturned = "purchasing.request.returned",
        OrderIssued = "purchasing.order.issued";
}

public sealed class PurchasingDb(DbContextOptions<PurchasingDb> options) : TenantDb(options)
{
    public DbSet<ApprovalRequest> Requests => Set<ApprovalRequest>();
    public DbTransaction Transaction => Database.CurrentTransaction!.GetDbTransaction();

    /// <summary>Loads a request, and makes other commands on it wait until this transaction ends. An update takes that lock on both stores.</summary>
    public async Task<ApprovalRequest> LockRequestAsync(Guid id, CancellationToken cancellationToken)
    {
        var selected = Requests.Where(request => request.Id == id);
        await selected.ExecuteUpdateAsync(
            set => set.SetProperty(request => request.Version, request => request.Version),
            cancellationToken
        );
        return await selected.SingleOrDefaultAsync(cancellationToken)
            ?? throw new DomainException("REQUEST_NOT_FOUND", "There is no such request.");
    }

    protected override void OnModelCreating(ModelBuilder modelBuilder)
    {
        Table<ApprovalRequest>(modelBuilder, "approval_requests")
            .Property(request => request.State)
            .HasConversion<string>();
        Table<PurchaseOrder>(modelBuilder, "purchase_orders").HasIndex(order => order.RequestId).IsUnique();
        Table<OrderVersion>(modelBuilder, "order_versions");
    }
}
