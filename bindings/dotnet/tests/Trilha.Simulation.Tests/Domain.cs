namespace Trilha.Simulation.Tests;

/// <summary>The message of an entry. Its token is unique to one attempt of one operation.</summary>
public sealed record Posted(string Token);

/// <summary>The message that the handler of <see cref="Posted"/> sends on.</summary>
public sealed record Booked(string Token);

/// <summary>A handler's post-commit event.</summary>
public sealed record Applied(Guid Attempt);

/// <summary>An event whose mapper throws, after the rows of its save are written.</summary>
public sealed record Unmappable;

public abstract class Entity
{
    public int Id { get; private set; }

    internal List<object> Events { get; } = [];
}

public sealed class Account : Entity
{
    public int Version { get; set; }
}

/// <summary>A producer's row. The versions of an account's entries give the order that messages and effects must have.</summary>
public sealed class Entry : Entity
{
    public required Account Account { get; init; }
    public int AccountId { get; private set; }
    public required int Version { get; init; }
    public required string Token { get; init; }
}

/// <summary>A handler's row. No constraint keeps it from being stored twice.</summary>
public sealed class Effect : Entity
{
    public required string Message { get; init; }
    public required string Account { get; init; }
    public required string Token { get; init; }
    public Guid Attempt { get; init; } = Guid.NewGuid();
}

public sealed class BankDb(DbContextOptions<BankDb> options) : DbContext(options)
{
    public const string Module = "bank",
        PostedName = "bank.posted",
        BookedName = "bank.booked";

    /// <summary>How many accounts exist from the start. All clients compete for them.</summary>
    public const int SharedAccounts = 16;

    public DbSet<Account> Accounts => Set<Account>();
    public DbSet<Entry> Entries => Set<Entry>();
    public DbSet<Effect> Effects => Set<Effect>();

    protected override void OnModelCreating(ModelBuilder modelBuilder) =>
        modelBuilder.Entity<Account>().Property(account => account.Version).IsConcurrencyToken();
}
