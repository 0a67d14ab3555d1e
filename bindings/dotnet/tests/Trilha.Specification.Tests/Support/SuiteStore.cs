using System.Collections.Concurrent;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.EntityFrameworkCore.Migrations.Operations;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha.Specification.Tests;

/// <summary>One fixture's database, copied from a template that has the outbox.</summary>
public sealed class SuiteStore(Setup setup, ScratchDatabase database)
    : RelationalTestStore(database.Name, shared: false, database.Connect())
{
    private static readonly ConcurrentDictionary<Store, Lazy<ScratchDatabase>> Templates = new();

    public MessageSource Messages { get; } = new(database);

    public static SuiteStore Create(Setup setup)
    {
        var copy = ScratchDatabase.Create(
            setup.Store,
            Templates.GetOrAdd(setup.Store, store => new(() => CreateTemplate(store))).Value
        );
        // SQLite has READ UNCOMMITTED only with a shared cache.
        return new(setup, setup.IsPostgres ? copy : copy.With("Cache=Shared"));
    }

    public override DbContextOptionsBuilder AddProviderOptions(DbContextOptionsBuilder builder) =>
        AddTrilha(
            setup.IsPostgres
                ? builder.UseNpgsql(Connection, npgsql =>
                    npgsql.UseQuerySplittingBehavior(QuerySplittingBehavior.SingleQuery)
                )
                : builder.UseSqlite(Connection, sqlite =>
                    sqlite.UseQuerySplittingBehavior(QuerySplittingBehavior.SingleQuery)
                )
        );

    public DbContextOptionsBuilder WithOwnConnection() => AddTrilha(database.Use(new()));

    public override async ValueTask DisposeAsync()
    {
        await base.DisposeAsync();
        database.Dispose();
    }

    protected override async Task InitializeAsync(
        Func<DbContext> createContext,
        Func<DbContext, Task>? seed,
        Func<DbContext, Task>? clean
    )
    {
        await using var context = createContext();
        var model = context.GetService<IDesignTimeModel>().Model;
        // The SQL operations are Trilha's, and the template has them.
        var tables = context
            .GetService<IMigrationsModelDiffer>()
            .GetDifferences(null, model.GetRelationalModel())
            .Where(operation => operation is not SqlOperation);
        var commands = context.GetService<IMigrationsSqlGenerator>().Generate([.. tables], model);
        database.Execute($"BEGIN; {string.Concat(commands.Select(command => command.CommandText))} COMMIT");

        // A fixture that lost Trilha would pass every case.
        Assert.Equal(setup.Mode != Mode.Plain, context.GetService<IDatabase>().GetType().Namespace == nameof(Trilha));
        await context.SaveChangesAsync();
        Assert.Equal(setup.HasMessages ? 1 : 0, Messages.Committed);

        if (seed is not null)
            await seed(context);
    }

    private static ScratchDatabase CreateTemplate(Store store)
    {
        var template = ScratchDatabase.Create(store).With("Pooling=False");
        AppDomain.CurrentDomain.ProcessExit += (_, _) => template.Dispose();
        using DbContext context = new(new MessageSource(template).UseModule(template.Use(new())).Options);
        context.Database.EnsureCreated();
        return template;
    }

    private DbContextOptionsBuilder AddTrilha(DbContextOptionsBuilder options) =>
        setup.Mode switch
        {
            Mode.Plain => options,
            Mode.Idle => Messages.UseModule(options),
            _ => Messages.UseModule(options).AddInterceptors(Messages),
        };
}
