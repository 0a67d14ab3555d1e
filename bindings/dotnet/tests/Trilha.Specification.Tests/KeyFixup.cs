using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha.Specification.Tests;

/// <summary>PostgreSQL generates the keys. SQLite cannot number a part of a composite key, so there the suite's own values are stored.</summary>
public abstract class KeyFixup<TSetup>(KeyFixup<TSetup>.Data fixture)
    : StoreGeneratedFixupRelationalTestBase<KeyFixup<TSetup>.Data>(fixture)
    where TSetup : Setup, new()
{
    protected override bool EnforcesFKs => true;

    protected override void UseTransaction(DatabaseFacade facade, IDbContextTransaction transaction) =>
        facade.UseTransaction(transaction.GetDbTransaction());

    protected override void MarkIdsTemporary(DbContext context, object dependent, object principal) =>
        MarkTemporary(context, [dependent, principal], property => property.IsPrimaryKey() || property.IsForeignKey());

    protected override void MarkIdsTemporary(DbContext context, object game, object level, object item) =>
        MarkTemporary(context, [game, item], property => property.Name == "Id");

    private static void MarkTemporary(DbContext context, object[] entities, Func<IProperty, bool> isGenerated)
    {
        if (!context.Database.IsNpgsql())
            return;
        foreach (
            var property in entities
                .SelectMany(entity => context.Entry(entity).Properties)
                .Where(property => isGenerated(property.Metadata))
        )
            property.IsTemporary = true;
    }

    public sealed class Data : StoreGeneratedFixupRelationalFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => new TSetup();

        protected override void OnModelCreating(ModelBuilder modelBuilder, DbContext context)
        {
            base.OnModelCreating(modelBuilder, context);
            if (!context.Database.IsNpgsql())
                return;
            var composite = modelBuilder
                .Model.GetEntityTypes()
                .SelectMany(type => type.GetProperties())
                .Where(property => property.Name is "Id1" or "Id2");
            foreach (var key in composite.Append(modelBuilder.Entity<Game>().Property(game => game.Id).Metadata))
            {
                key.ValueGenerated = ValueGenerated.OnAdd;
                if (key.ClrType == typeof(Guid))
                    key.SetDefaultValueSql("gen_random_uuid()");
            }
        }
    }
}
