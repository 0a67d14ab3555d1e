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
        // Trilha detects changes before an interceptor too, which could clear the events of an entity that is not yet tracked.
        var detections = hasInterceptor ? 2 : 1;
        Assert.InRange(ours, 0, (detections * theirs) + 64);

        void Intercept(DbContextOptionsBuilder builder)
        {
            if (hasInterceptor)
                builder.AddInterceptors(new Idle());
        }
    }

    private static long BytesForEachEntity(PurchasingDb db, bool inTransaction)
    {
        var changed = db.Add(new Order()).Entity;
        var alone = LeastBytes();
        for (var id = 1; id <= Entities; id++)
        {
            var entry = db.Entry(Order.Approved("a"));
            entry.Entity.Events!.Clear();
            entry.Property(order => order.Id).CurrentValue = Entities + id;
            entry.State = EntityState.Unchanged;
        }
        return (LeastBytes() - alone) / Entities;

        long LeastBytes() => Enumerable.Range(0, 3).Min(_ => BytesOfSave());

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

    private sealed class Idle : Microsoft.EntityFrameworkCore.Diagnostics.SaveChangesInterceptor;
}
