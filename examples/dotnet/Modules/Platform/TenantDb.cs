using Microsoft.EntityFrameworkCore.Metadata.Builders;

namespace Purchasing;

/// <summary>A context that sees only the rows of the tenant for which it was created.</summary>
public abstract class TenantDb(DbContextOptions options) : DbContext(options)
{
    public string? TenantId { get; } = Caller.Current?.TenantId;

    protected EntityTypeBuilder<T> Table<T>(ModelBuilder model, string name)
        where T : Entity
    {
        model.Entity<T>().Property(entity => entity.Id).ValueGeneratedNever();
        return model.Entity<T>().ToTable(name).HasQueryFilter(entity => entity.TenantId == TenantId);
    }
}
