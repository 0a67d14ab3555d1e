using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Query;
using Xunit.Abstractions;

namespace Trilha.Tests;

public class AllocationTests(ITestOutputHelper output)
{
    private const int Entities = 1000;

    [Theory, EveryCase]
    public async Task A_save_without_messages_allocates_little_for_each_tracked_entity(
        bool inTransaction,
        bool hasInterceptor
    )
    {
        await using App app = new(Store.Sqlite) { Options = Intercept };
        DbContextOptionsBuilder<PurchasingDb> options = new();
        Intercept(options.UseSqlite(app.Database.ConnectionString));
        using PurchasingDb plain = new(options.Options);
        var (ours, theirs) = (BytesForEachEntity(app.Db(), inTransaction), BytesForEachEntity(plain, inTransaction));
        output.WriteLine($"{ours} bytes for each entity, and {theirs} without Trilha");
        Assert.InRange(ours, 0, theirs + 64);

        void Intercept(DbContextOptionsBuilder builder)
        {
            if (hasInterceptor)
                builder.AddInterceptors(new Idle());
        }
    }

    [Theory, EveryCase, Trait("Platform", "Linux")]
    public async Task The_same_holds_for_queried_entities_and_an_interceptor_that_reads_them(bool hasInterceptor)
    {
        const int Rows = 2000;
        await using App app = new(Store.Postgres) { Options = Intercept };
        app.Database.Query($"INSERT INTO orders (name, version) SELECT 'a', 0 FROM generate_series(1, {Rows})");
        DbContextOptionsBuilder<PurchasingDb> options = new();
        Intercept(options.UseNpgsql(app.Database.ConnectionString));
        using PurchasingDb plain = new(options.Options);
        var (ours, theirs) = (BytesForEachRow(app.Db()), BytesForEachRow(plain));
        output.WriteLine($"{ours} bytes for each entity, and {theirs} without Trilha");
        Assert.InRange(ours, 0, theirs + 64);

        static long BytesForEachRow(PurchasingDb db) =>
            LeastBytes(db, db.Orders.ToList()[0], inTransaction: false) / Rows;

        void Intercept(DbContextOptionsBuilder builder)
        {
            if (hasInterceptor)
                builder.AddInterceptors(new Stamps());
        }
    }

    [Fact, Trait("Tier", "core")]
    public async Task Only_a_context_that_compiles_a_query_builds_the_translators()
    {
        await using App app = new(Store.Sqlite)
        {
            Options = options => options.ReplaceService<IMethodCallTranslatorProvider, CountedTranslators>(),
        };
        Assert.Empty(app.Db().Orders.ToList());
        var built = CountedTranslators.Built;

        var db = app.Db();
        db.Add(Order.Approved("a"));
        db.SaveChanges();
        Assert.Single(db.Orders.ToList());
        Assert.Equal(built, CountedTranslators.Built);

        Assert.Equal(1, db.Orders.Count());
        Assert.Equal(built + 1, CountedTranslators.Built);
    }

    private static long BytesForEachEntity(PurchasingDb db, bool inTransaction)
    {
        var changed = db.Add(new Order()).Entity;
        var alone = LeastBytes(db, changed, inTransaction);
        for (var id = 1; id <= Entities; id++)
        {
            var entry = db.Entry(Order.Approved("a"));
            entry.Entity.Events!.Clear();
            entry.Property(order => order.Id).CurrentValue = Entities + id;
            entry.State = EntityState.Unchanged;
        }
        return (LeastBytes(db, changed, inTransaction) - alone) / Entities;
    }

    private static long LeastBytes(PurchasingDb db, Order changed, bool inTransaction)
    {
        return Enumerable.Range(0, 3).Min(_ => BytesOfSave());

        long BytesOfSave()
        {
            changed.Version++;
            var before = GC.GetAllocatedBytesForCurrentThread();
            using var transaction = inTransaction ? db.Database.BeginTransaction() : null;
            db.SaveChanges();
            transaction?.Commit();
            return GC.GetAllocatedBytesForCurrentThread() - before;
        }
    }

    private sealed class CountedTranslators : RelationalMethodCallTranslatorProvider
    {
        public CountedTranslators(RelationalMethodCallTranslatorProviderDependencies dependencies)
            : base(dependencies) => Built++;

        public static int Built { get; private set; }
    }

    private sealed class Idle : SaveChangesInterceptor;

    private sealed class Stamps : SaveChangesInterceptor
    {
        public override InterceptionResult<int> SavingChanges(
            DbContextEventData eventData,
            InterceptionResult<int> result
        )
        {
            foreach (var entry in eventData.Context!.ChangeTracker.Entries<Order>())
            {
                if (entry.State == EntityState.Modified)
                    entry.Entity.Name = "stamped";
            }
            return result;
        }
    }
}
