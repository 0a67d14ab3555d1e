using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.EntityFrameworkCore.TestModels.ConcurrencyModel;

namespace Trilha.Specification.Tests;

/// <summary>The row version is xmin on PostgreSQL, and a column that a trigger increments on SQLite.</summary>
public abstract class Concurrency<TSetup>(Concurrency<TSetup>.Data fixture)
    : OptimisticConcurrencyRelationalTestBase<Concurrency<TSetup>.Data, uint>(fixture)
    where TSetup : Setup, new()
{
    private static readonly TSetup Setup = new();

    protected override void UseTransaction(DatabaseFacade facade, IDbContextTransaction transaction) =>
        facade.UseTransaction(transaction.GetDbTransaction());

    public sealed class Data : F1RelationalFixture<uint>
    {
        public override TestHelpers TestHelpers => new ModelServices();

        protected override ITestStoreFactory TestStoreFactory => Setup;

        protected override void BuildModelExternal(ModelBuilder modelBuilder)
        {
            base.BuildModelExternal(modelBuilder);
            foreach (var version in SqliteVersions(modelBuilder.Model).Cast<IMutableProperty>())
                version.SetDefaultValue(1u);
        }

        protected override async Task SeedAsync(F1Context context)
        {
            foreach (
                var table in SqliteVersions(context.Model)
                    .Select(version => version.DeclaringType.GetTableName())
                    .Distinct()
            )
            {
                var trigger =
                    $"CREATE TRIGGER {table}_version AFTER UPDATE ON {table} BEGIN UPDATE {table} SET Version = Version + 1 WHERE rowid = NEW.rowid; END";
                await context.Database.ExecuteSqlRawAsync(trigger);
            }
            await context.Database.EnsureCreatedAsync(); // runs the suite's seeding
        }

        private static IEnumerable<IReadOnlyProperty> SqliteVersions(IReadOnlyModel model) =>
            Setup.IsPostgres
                ? []
                : model
                    .GetEntityTypes()
                    .SelectMany(type => type.GetDeclaredProperties())
                    .Where(property => property.Name == "Version");
    }

    /// <summary>The suite builds its model outside a context, and needs no connection for that.</summary>
    private sealed class ModelServices : RelationalTestHelpers
    {
        public override IServiceCollection AddProviderServices(IServiceCollection services) =>
            Setup.AddProviderServices(services);

        public override DbContextOptionsBuilder UseProviderOptions(DbContextOptionsBuilder optionsBuilder) =>
            Setup.IsPostgres ? optionsBuilder.UseNpgsql() : optionsBuilder.UseSqlite();
    }
}
