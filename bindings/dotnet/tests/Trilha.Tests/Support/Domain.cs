using System.ComponentModel.DataAnnotations;
using System.ComponentModel.DataAnnotations.Schema;

namespace Trilha.Tests;

public interface INote
{
    string Note { get; }
}

public record Approved(string Note) : INote;

public record Announced(string Note) : INote;

public record Reserved(string Note) : INote;

public record Exported(string Note) : INote;

public record Unrouted(string Note) : INote;

public record Started(Order Order);

public abstract class Entity
{
    [NotMapped]
    public List<object>? Events { get; private set; }

    public void Raise(object raised) => (Events ??= []).Add(raised);
}

public class Order : Entity
{
    public int Id { get; private set; }
    public string Name { get; set; } = "";
    public string? Status { get; private set; }
    public uint Stamp { get; private set; }

    [ConcurrencyCheck]
    public int Version { get; set; }
    public List<Line> Lines { get; } = [];

    public static Order With(object raised)
    {
        Order order = new() { Name = (raised as INote)?.Note ?? "" };
        order.Raise(raised);
        return order;
    }

    public static Order Approved(string name) => With(new Approved(name));
}

public class Line
{
    public int Id { get; private set; }
    public int OrderId { get; private set; }
}

public class Reservation : Entity
{
    public int Id { get; private set; }
    public string Note { get; set; } = "";
    public string? Tenant { get; set; }
}

public sealed class CurrentTenant : IDisposable
{
    public string? Id { get; set; }
    public bool IsDisposed { get; private set; }

    public void Dispose() => IsDisposed = true;
}

public class PurchasingDb(DbContextOptions<PurchasingDb> options) : DbContext(options)
{
    public DbSet<Order> Orders => Set<Order>();
    public string? Tenant { get; set; }
    public Action<PurchasingDb>? BeforeSave { get; set; }
    public bool AcceptsChanges { get; set; } = true;

    public override Task<int> SaveChangesAsync(CancellationToken cancellationToken = default)
    {
        BeforeSave?.Invoke(this);
        return base.SaveChangesAsync(AcceptsChanges, cancellationToken);
    }

    protected override void OnModelCreating(ModelBuilder modelBuilder)
    {
        var order = modelBuilder.Entity<Order>().ToTable("orders");
        order.Property(each => each.Status).HasDefaultValue("draft");
        order.Property(each => each.Name).HasColumnName("name");
        order.Property(each => each.Version).HasColumnName("version");
        if (Database.IsNpgsql())
            order.Property(each => each.Stamp).IsRowVersion();
        else
            order.Property(each => each.Stamp).HasComputedColumnSql("version + 7");
    }
}

public class BudgetDb(DbContextOptions<BudgetDb> options, CurrentTenant current) : DbContext(options)
{
    private readonly string? tenant = current.Id;

    public DbSet<Reservation> Reservations => Set<Reservation>();

    protected override void OnModelCreating(ModelBuilder modelBuilder)
    {
        var reservation = modelBuilder
            .Entity<Reservation>()
            .ToTable("reservations")
            .HasQueryFilter(each => each.Tenant == tenant);
        reservation.Property(each => each.Id).HasColumnName("id");
        reservation.Property(each => each.Note).HasColumnName("note");
    }
}
