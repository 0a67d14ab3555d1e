using System.Data.Common;
using Npgsql;

namespace Trilha.Tests;

[Trait("Platform", "Linux")]
public class DataSourceTests
{
    public enum Form
    {
        Plain,
        MultiHost,
        PeriodicProvider,
        ConfiguredProvider,
    }

    public enum Registration
    {
        Service,
        KeyedService,
        WithoutGetPassword,
        None,
    }

    private static string Password => new NpgsqlConnectionStringBuilder(TestDatabase.Server).Password!;

    [Theory, EveryCase]
    public async Task The_relay_logs_in_as_the_context_does(Form form)
    {
        await using App app = new(Store.Postgres);
        var bare = new NpgsqlConnectionStringBuilder(app.Database.ConnectionString)
        {
            Password = null,
        }.ConnectionString;
        await using var source = form switch
        {
            Form.MultiHost => new NpgsqlDataSourceBuilder(app.Database.ConnectionString)
                .BuildMultiHost()
                .WithTargetSession(TargetSessionAttributes.Primary),
            Form.PeriodicProvider => new NpgsqlDataSourceBuilder(bare)
                .UsePeriodicPasswordProvider((_, _) => new(Password), TimeSpan.FromHours(1), TimeSpan.FromHours(1))
                .Build(),
            _ => NpgsqlDataSource.Create(app.Database.ConnectionString),
        };
        app.Provider = options =>
            _ =
                form == Form.ConfiguredProvider
                    ? options.UseNpgsql(bare, npgsql =>
                        npgsql.ConfigureDataSource(own =>
                            own.UsePasswordProvider(_ => Password, (_, _) => new(Password))
                        )
                    )
                    : options.UseNpgsql(source);
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("a"));
        await app.DeliveredAsync();
        Assert.Equal(["a"], app.Reservations);
    }

    [Theory]
    [InlineData("Username")]
    [InlineData("Username,Password")]
    [InlineData("Database")]
    public async Task The_relay_follows_what_ConfigureDataSource_adds_to_the_string(string keywords)
    {
        await using App app = new(Store.Postgres);
        // EF Core caches a data source by its string.
        NpgsqlConnectionStringBuilder partial = new(app.Database.ConnectionString)
        {
            ApplicationName = $"{Guid.NewGuid()}",
        };
        foreach (var keyword in keywords.Split(','))
            partial.Remove(keyword);
        app.Provider = options =>
            options.UseNpgsql(partial.ConnectionString, npgsql =>
                npgsql.ConfigureDataSource(own =>
                    own.ConnectionStringBuilder.ConnectionString = app.Database.ConnectionString
                )
            );
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("a"));
        await app.DeliveredAsync();
        Assert.Equal(["a"], app.Reservations);
    }

    [Fact]
    public async Task The_relay_asks_again_after_a_refused_login()
    {
        await using App app = new(Store.Postgres);
        var token = "expired-token";
        NpgsqlDataSourceBuilder builder = new(app.Database.ConnectionString)
        {
            ConnectionStringBuilder = { Password = null },
        };
        await using var source = builder.UsePasswordProvider(_ => token, (_, _) => new(token)).Build();
        app.Provider = options => options.UseNpgsql(source);
        await app.StartRelayAsync();
        await app.UntilAsync(() => app.Logged("STORE_UNAVAILABLE"));
        token = Password;
        await app.SendAsync(new Approved("a"));
        await app.DeliveredAsync();
        Assert.False(app.Logged("expired-token") || app.Logged("PasswordProvider"));
    }

    [Fact]
    public async Task An_operator_without_a_relay_logs_in_too()
    {
        await using App app = new(Store.Postgres) { Register = services => services.AddTrilhaOperator() };
        await using var source = NpgsqlDataSource.Create(app.Database.ConnectionString);
        app.Provider = options => options.UseNpgsql(source);
        await app.SendAsync(new Approved("a"));
        Assert.Single(
            await app.Get<TrilhaOperator>().ForAllTenants("purchasing").ListLanesAsync(MessageStatus.Pending)
        );
    }

    [Theory, EveryCase]
    public async Task A_module_without_a_context_has_its_data_source_found_or_gets_advice(Registration registration)
    {
        using var database = TestDatabase.Empty(Store.Postgres);
        await using var source = NpgsqlDataSource.Create(database.ConnectionString);
        await using App app = new(Store.Sqlite);
        app.Register = services =>
        {
            services.AddTrilha("sales", _ => source.CreateConnection(), t => t.Message<Exported>("sold", to: "erp"));
            if (registration == Registration.Service)
                services.AddSingleton(source);
            if (registration == Registration.KeyedService)
                services.AddKeyedSingleton("sales", source);
            if (registration == Registration.WithoutGetPassword)
                services.AddSingleton<DbDataSource>(new PublicMembersOnly(source));
        };
        await app.StartRelayAsync();
        // Only a relay that has logged in finds that the database is empty.
        var expected = registration is Registration.None or Registration.WithoutGetPassword
            ? "set RelayOptions.PasswordProvider"
            : "OUTBOX_NOT_INSTALLED";
        await app.UntilAsync(() => app.Logged(expected));
    }

    private sealed class PublicMembersOnly(NpgsqlDataSource source) : DbDataSource
    {
        public override string ConnectionString => source.ConnectionString;

        protected override DbConnection CreateDbConnection() => source.CreateConnection();
    }
}
