using System.Transactions;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Trilha.Specification.Tests;

/// <summary>The only suite with differences. Most are cases that expect a part of a failed save to be stored, which would leave rows without their messages.</summary>
public abstract class Transactions<TSetup>(Transactions<TSetup>.Data fixture)
    : TransactionTestBase<Transactions<TSetup>.Data>(fixture)
    where TSetup : Setup, new()
{
    private static readonly TSetup Setup = new();

    protected override bool SnapshotSupported => Setup.IsPostgres;
    protected override bool AmbientTransactionsSupported => Setup.IsPostgres;
    protected override bool DirtyReadsOccur => !Setup.IsPostgres;

    private SuiteStore Store => (SuiteStore)TestStore;

    public override Task SaveChanges_can_be_used_with_AutoTransactionBehavior_Never(bool async) =>
        WithoutTransaction(() => base.SaveChanges_can_be_used_with_AutoTransactionBehavior_Never(async));

    // SQLite cannot enlist, so with Never this save has no transaction.
    public override Task SaveChanges_uses_enlisted_transaction(
        bool async,
        AutoTransactionBehavior autoTransactionBehavior
    ) =>
        !Setup.IsPostgres && autoTransactionBehavior == AutoTransactionBehavior.Never
            ? WithoutTransaction(() => base.SaveChanges_uses_enlisted_transaction(async, autoTransactionBehavior))
            : base.SaveChanges_uses_enlisted_transaction(async, autoTransactionBehavior);

    // SQLite ignores the scope, and EF Core then commits each row by itself. A save with messages stays atomic.
    public override Task SaveChanges_uses_ambient_transaction(
        bool async,
        AutoTransactionBehavior autoTransactionBehavior
    ) =>
        Setup.IsPostgres || !Setup.HasMessages
            ? base.SaveChanges_uses_ambient_transaction(async, autoTransactionBehavior)
            : AssertAdds([], async () =>
            {
                using TransactionScope scope = new(TransactionScopeAsyncFlowOption.Enabled);
                await using var context = CreateContext();
                context.Database.AutoTransactionBehavior = autoTransactionBehavior;
                await FailHalfway(context, async);
            });

    // A save with messages always has a savepoint. Without one, PostgreSQL aborts the whole transaction.
    public override Task SaveChanges_can_be_used_with_no_savepoint(bool async) =>
        !Setup.IsPostgres && !Setup.HasMessages
            ? base.SaveChanges_can_be_used_with_no_savepoint(async)
            : AssertAdds(Setup.HasMessages ? [10] : [], async () =>
            {
                await using var context = CreateContext();
                context.Database.AutoSavepointsEnabled = false;
                await using var transaction = await context.Database.BeginTransactionAsync();
                await Save(context, async, new TransactionCustomer { Id = 10 });
                await FailHalfway(context, async);
                Assert.False(context.Database.AutoSavepointsEnabled);
                await transaction.CommitAsync();
            });

    // The case catches an SQL error and commits. PostgreSQL has aborted by then: Npgsql reports success, and Trilha throws.
    public override Task Savepoint_can_be_released(bool async) =>
        !Setup.IsPostgres ? base.Savepoint_can_be_released(async) : AssertAdds([], async () =>
            {
                var error = await Record.ExceptionAsync(() => base.Savepoint_can_be_released(async));
                if (Setup.HasMessages)
                    Assert.Equal("TRANSACTION_ABORTED", Assert.IsType<TrilhaException>(error).Code);
                else
                    Assert.IsType<Xunit.Sdk.EqualException>(error); // the count of rows after the commit
            });

    public override void SaveChanges_allows_nested_ambient_transactions() =>
        AssertScopesCommit(2, base.SaveChanges_allows_nested_ambient_transactions);

    public override void SaveChanges_allows_independent_ambient_transaction_commits() =>
        AssertScopesCommit(1, base.SaveChanges_allows_independent_ambient_transaction_commits);

    protected override DbContext CreateContextWithConnectionString() =>
        new(Fixture.AddOptions(Store.WithOwnConnection()).UseInternalServiceProvider(Fixture.ServiceProvider).Options);

    private static async Task Save(DbContext context, bool async, params object[] added)
    {
        context.AddRange(added);
        _ = async ? await context.SaveChangesAsync() : context.SaveChanges();
    }

    private static Task FailHalfway(DbContext context, bool async) =>
        Assert.ThrowsAsync<DbUpdateException>(() =>
            Save(context, async, new TransactionCustomer { Id = 11 }, new TransactionOrder { Id = Orders[0].Id })
        );

    /// <summary>With messages the save is refused, where the case expects the database's error.</summary>
    private Task WithoutTransaction(Func<Task> original) => !Setup.HasMessages ? original() : AssertAdds([], async () =>
            {
                var unexpected = await Assert.ThrowsAsync<Xunit.Sdk.ThrowsException>(original);
                Assert.Contains(
                    "AutoTransactionBehavior is Never",
                    Assert.IsType<InvalidOperationException>(unexpected.InnerException).Message
                );
            });

    /// <summary>Asserts that the work commits exactly these customers, with a message for each.</summary>
    private async Task AssertAdds(int[] ids, Func<Task> work)
    {
        var before = Store.Messages.Committed;
        await work();
        await using var context = CreateContext();
        Assert.Equal(
            Customers.Select(customer => customer.Id).Concat(ids),
            context.Set<TransactionCustomer>().Select(customer => customer.Id).AsEnumerable().Order()
        );
        Assert.Equal(before + ids.Length, Store.Messages.Committed);
    }

    private void AssertScopesCommit(int saves, Action original)
    {
        var before = Store.Messages.Committed;
        original();
        Assert.Equal(AmbientTransactionsSupported && Setup.HasMessages ? saves : 0, Store.Messages.Committed - before);
    }

    public sealed class Data : TransactionFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => Setup;

        public override DbContextOptionsBuilder AddOptions(DbContextOptionsBuilder builder) =>
            Setup.IsPostgres
                ? base.AddOptions(builder).UseNpgsql(npgsql => npgsql.MaxBatchSize(1)) // a batch is atomic even without a transaction
                : base.AddOptions(builder)
                    .ConfigureWarnings(warnings => warnings.Log(RelationalEventId.AmbientTransactionWarning));

        protected override void Clean(DbContext context) =>
            context.Database.ExecuteSqlRaw("""DELETE FROM "Customers"; DELETE FROM "Orders";""");
    }
}
