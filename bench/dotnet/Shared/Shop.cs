namespace Bench;

public interface IAccountMessage
{
    int Account { get; }
}

/// <summary>Its handler reads and updates an account.</summary>
public sealed record Charge(int Account, string Text) : IAccountMessage;

/// <summary>Its handler inserts an <see cref="Effect"/>, whose id shows the order.</summary>
public sealed record Step(int Account, int Number) : IAccountMessage;

public sealed class Order
{
    public Guid Id { get; set; }
    public int Messages { get; set; }

    /// <summary>Always empty. Trilha still has to look, as in an application with domain events.</summary>
    public List<object> Events { get; } = [];
}

public sealed class Account
{
    public int Id { get; set; }
    public int Charges { get; set; }
}

public sealed record Effect(long Id, int Account, int Number, DateTime At);

public sealed class Shop : DbContext
{
    private static readonly bool IsTuned = Side.Mode == "tuned";

    public Shop(DbContextOptions<Shop> options)
        : base(options)
    {
        if (IsTuned)
            Database.AutoSavepointsEnabled = false;
    }

    public DbSet<Order> Orders => Set<Order>();
    public DbSet<Account> Accounts => Set<Account>();
    public DbSet<Effect> Effects => Set<Effect>();

    protected override void OnModelCreating(ModelBuilder modelBuilder) =>
        modelBuilder.Entity<Order>().Ignore(order => order.Events);
}
