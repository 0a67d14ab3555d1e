namespace Trilha.Specification.Tests;

public enum Mode
{
    /// <summary>Without Trilha. A failure here is the fixture's or the provider's.</summary>
    Plain,

    /// <summary>With Trilha's services, and no message.</summary>
    Idle,

    /// <summary>With a message in every save.</summary>
    Messages,
}

/// <summary>One of the six ways in which each suite runs.</summary>
public abstract class Setup(Store store, Mode mode) : RelationalTestStoreFactory
{
    public Store Store => store;
    public Mode Mode => mode;
    public bool IsPostgres => store == Store.Postgres;
    public bool HasMessages => mode == Mode.Messages;

    public override TestStore Create(string storeName) => SuiteStore.Create(this);

    public override TestStore GetOrCreate(string storeName) => Create(storeName);

    public override IServiceCollection AddProviderServices(IServiceCollection serviceCollection)
    {
        var services = IsPostgres
            ? serviceCollection.AddEntityFrameworkNpgsql()
            : serviceCollection.AddEntityFrameworkSqlite();
        return mode == Mode.Plain ? services : services.AddEntityFrameworkTrilha();
    }
}
