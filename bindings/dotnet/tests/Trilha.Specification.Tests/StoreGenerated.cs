using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha.Specification.Tests;

public abstract class StoreGenerated<TSetup>(StoreGenerated<TSetup>.Data fixture)
    : StoreGeneratedTestBase<StoreGenerated<TSetup>.Data>(fixture)
    where TSetup : Setup, new()
{
    protected override void UseTransaction(DatabaseFacade facade, IDbContextTransaction transaction) =>
        facade.UseTransaction(transaction.GetDbTransaction());

    public sealed class Data : StoreGeneratedFixtureBase
    {
        protected override string StoreName => "StoreGenerated";
        protected override ITestStoreFactory TestStoreFactory => new TSetup();

        public override DbContextOptionsBuilder AddOptions(DbContextOptionsBuilder builder) =>
            base.AddOptions(builder)
                .ConfigureWarnings(warnings => warnings.Ignore(RelationalEventId.BoolWithDefaultWarning));

        protected override void OnModelCreating(ModelBuilder modelBuilder, DbContext context)
        {
            base.OnModelCreating(modelBuilder, context);
            Type[] withDefaults =
            [
                typeof(Gumball),
                typeof(Anais),
                typeof(NonStoreGenDependent),
                typeof(WithBackingFields),
                typeof(WithNoBackingFields),
                typeof(WithNullableBackingFields),
                typeof(WithObjectBackingFields),
            ];
            foreach (
                var property in withDefaults.SelectMany(type => modelBuilder.Entity(type).Metadata.GetProperties())
            )
            {
                if (ExpectedDefault(property) is { } value)
                    property.SetDefaultValue(value);
            }
            if (context.Database.IsNpgsql())
                modelBuilder
                    .Entity<CompositePrincipal>()
                    .Property(principal => principal.Id)
                    .UseIdentityByDefaultColumn();
        }

        // The suite asserts these values, and leaves it to the fixture to have the database generate them.
        private static object? ExpectedDefault(IReadOnlyProperty property) =>
            property.Name.Replace("Always", "") switch
            {
                "Identity" => "Banana Joe",
                "IdentityReadOnlyBeforeSave" => "Doughnut Sheriff",
                "IdentityReadOnlyAfterSave" => "Anton",
                "Computed" => "Alan",
                "ComputedReadOnlyBeforeSave" => "Carmen",
                "ComputedReadOnlyAfterSave" => "Tina Rex",
                "HasTemp" => 777,
                "NullableAsNonNullable" or "NonNullableAsNullable" => 1,
                var name when name.StartsWith("On") => "Rabbit",
                var name when name.EndsWith("TrueDefault") => true,
                var name when name.EndsWith("FalseDefault") => false,
                var name when name.EndsWith("NonZeroDefault") => -1,
                var name when name.EndsWith("ZeroDefault") => 0,
                _ => null,
            };
    }
}
