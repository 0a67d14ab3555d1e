using System.Data.Common;

namespace Purchasing;

/// <summary>The limit of a cost centre, or of the whole company. Amounts are in cents.</summary>
public sealed class BudgetLimit : Entity
{
    public const string Company = "*";

    public required string CostCenter { get; init; }
    public long Available { get; set; }
}

public enum EntryKind
{
    Commitment,
    ObligationDelta,
}

public sealed class BudgetEntry : Entity
{
    public Guid RequestId { get; init; }
    public EntryKind Kind { get; init; }
    public long Amount { get; init; }
}

public sealed class BudgetDb(DbContextOptions<BudgetDb> options) : TenantDb(options)
{
    protected override void OnModelCreating(ModelBuilder modelBuilder)
    {
        Table<BudgetLimit>(modelBuilder, "budget_limits");
        Table<BudgetEntry>(modelBuilder, "budget_entries");
    }
}

/// <summary>The budget's contract with purchasing. Its effect is required, so it is a call in the caller's transaction, and no message.</summary>
public sealed class BudgetLedger(BudgetDb db)
{
    /// <summary>Posts the entry if every limit covers it. Otherwise it changes nothing, and returns the reason.</summary>
    public async Task<string?> TryPostAsync(
        DbTransaction transaction,
        string costCenter,
        BudgetEntry entry,
        CancellationToken cancellationToken
    )
    {
        await using var shared = await db.Database.UseTransactionAsync(transaction, cancellationToken);
        // Every posting locks the company's limit first, so what it reads next cannot change.
        await db.Set<BudgetLimit>()
            .Where(limit => limit.CostCenter == BudgetLimit.Company)
            .ExecuteUpdateAsync(
                set => set.SetProperty(limit => limit.Available, limit => limit.Available),
                cancellationToken
            );
        db.ChangeTracker.Clear();
        var limits = await db.Set<BudgetLimit>()
            .Where(limit => limit.CostCenter == costCenter || limit.CostCenter == BudgetLimit.Company)
            .ToListAsync(cancellationToken);
        if (limits.Count < 2)
            return "the cost centre has no budget";
        if (limits.Find(limit => limit.Available < entry.Amount) is { } exceeded)
        {
            return $"the {(exceeded.CostCenter == costCenter ? "cost centre" : "company")} has only {exceeded.Available} left";
        }
        foreach (var limit in limits)
            limit.Available -= entry.Amount;
        db.Add(entry);
        await db.SaveChangesAsync(cancellationToken);
        return null;
    }
}
