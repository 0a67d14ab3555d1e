using Microsoft.Data.Sqlite;
using Npgsql;

namespace Trilha.Tests;

[Trait("Platform", "Linux")]
public class ErasureTests
{
    private const string Type = """
        {"tipo": "complained", "versao": "1.0.0", "descricao": "A complaint.", "schema": {"type": "object", "properties": {
          "who": {"type": "string", "x-redacao": {"selar": {"titular": "/who"}}},
          "note": {"type": "string", "x-redacao": "manter"}}}}
        """;

    public enum Obstacle
    {
        NoDuties,
        NoLog,
        NoKeyringFile,
    }

    public enum Ledger
    {
        BesideTheKeyring,
        Named,
        WithoutKeyring,
    }

    [Theory, EveryCase]
    public async Task The_relay_repeats_an_erasure_that_the_database_has_lost(Store store, Ledger ledger)
    {
        var folder = Directory.CreateTempSubdirectory().FullName;
        var keyring = $"file:{folder}/keys";
        await using App original = new(store, audited: true) { Purchasing = Declare, Settings = ";Pooling=False" };
        await SendComplaintsAsync(original, folder);
        using var copy = Copy(original.Database);
        EraseAna(original.Database, folder);

        await using App app = new(copy) { Purchasing = Declare };
        await app.StartRelayAsync(options =>
        {
            options.Keyring = ledger == Ledger.WithoutKeyring ? null : keyring;
            options.ErasureLedger =
                ledger == Ledger.BesideTheKeyring && store == Store.Sqlite ? null : LedgerIn(folder);
        });
        var applies = ledger != Ledger.WithoutKeyring;
        await app.UntilAsync(() => app.Logged(applies ? "relay.copy_held" : "relay.store_away"));
        Assert.Empty(app.Calls);
        Assert.Equal(applies, app.Logged("seal.ledger_applied"));
        Assert.Equal(!applies, app.Logged("relay.keyring_unusable"));

        RunWithKeys(copy, folder, "restore", "acknowledge", "--reason", "test");
        await app.DeliveredAsync();
        Assert.Equal(
            [new(null, "first"), new("bia", "second")],
            app.Calls.Select(call => call.Context.Read<Complained>())
        );
    }

    [Theory, EveryCase]
    public async Task A_relay_that_cannot_apply_the_ledger_sends_nothing(Obstacle obstacle)
    {
        var folder = Directory.CreateTempSubdirectory().FullName;
        await using App original = new(Store.Postgres, audited: true)
        {
            Purchasing = Declare,
            Settings = ";Pooling=False",
        };
        await SendComplaintsAsync(original, folder);
        using var copy = Copy(original.Database);
        EraseAna(original.Database, folder);

        await using App app = new(copy) { Purchasing = t => t.Message<Complained>("complained", to: "erp") };
        if (obstacle == Obstacle.NoDuties)
            app.Settings = CreateRelayLogin(copy);
        if (obstacle == Obstacle.NoLog)
            copy.Query("DROP SCHEMA core CASCADE");
        if (obstacle == Obstacle.NoKeyringFile)
            File.Delete($"{folder}/keys");
        await app.StartRelayAsync(options => UseKeys(options, folder));
        await app.UntilAsync(() => app.Logged("relay.store_away"));
        Assert.Empty(app.Calls);
        Assert.False(app.Logged("relay.copy_held"));
    }

    [Fact]
    public async Task An_erasure_holds_on_a_promoted_standby_that_never_got_it()
    {
        var folder = Directory.CreateTempSubdirectory().FullName;
        var servers = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());
        Replica("start", servers, "--owner", $"{Environment.ProcessId}");
        try
        {
            await using App original = new(Node("a")) { Purchasing = Declare };
            TestDatabase.Create(original.Host.Services);
            await SendComplaintsAsync(original, folder);
            original.Database.Query("ALTER SYSTEM SET synchronous_standby_names = ''");
            original.Database.Query("SELECT pg_reload_conf()");
            Replica("promote", servers, "b");
            EraseAna(original.Database, folder);
            Replica("kill", servers, "a");

            await using var source = NpgsqlDataSource.Create(Node("b").ConnectionString);
            await using App app = new(Node("b"))
            {
                Purchasing = Declare,
                Provider = options => options.UseNpgsql(source),
            };
            Assert.Contains("ana", app.Stored("payload")[0]);
            await app.StartRelayAsync(options => UseKeys(options, folder));
            await app.DeliveredAsync();
            Assert.Equal([null, "bia"], app.Calls.Select(call => call.Context.Read<Complained>().Who));
        }
        finally
        {
            Replica("stop", servers);
        }

        TestDatabase Node(string name) =>
            new(Store.Postgres, TestDatabase.FromUrl(File.ReadAllText($"{servers}/{name}/url")));

        static void Replica(params string[] arguments) =>
            TestDatabase.Run(TestDatabase.Folder("Root") + "/tools/private-replica", arguments);
    }

    [Theory]
    [InlineData(false, "ERASURE_LEDGER_MISSING")]
    [InlineData(true, "ERASURE_LEDGER_FOREIGN")]
    public async Task A_relay_does_not_start_without_the_ledger_of_its_database(bool named, string code)
    {
        var (folder, elsewhere) = (
            Directory.CreateTempSubdirectory().FullName,
            Directory.CreateTempSubdirectory().FullName
        );
        await using App other = new(Store.Sqlite, audited: true) { Purchasing = Declare };
        await SendComplaintsAsync(other, elsewhere);
        await using App original = new(Store.Postgres, audited: true) { Purchasing = Declare };
        await SendComplaintsAsync(original, folder);

        await using App app = new(original.Database) { Purchasing = Declare };
        var error = await Assert.ThrowsAsync<InvalidOperationException>(() =>
            app.StartRelayAsync(options =>
            {
                options.Keyring = $"file:{folder}/keys";
                options.ErasureLedger = named ? LedgerIn(elsewhere) : null;
            })
        );
        Assert.Equal(code, Assert.IsType<TrilhaException>(error.InnerException).Code);
        Assert.Empty(app.Calls);
    }

    [Fact]
    public async Task A_wrong_keyring_is_reported_at_the_start_and_stops_nothing()
    {
        await using App app = new(Store.Sqlite)
        {
            Register = services => services.AddSettings("{'Relay': {'Keyring': 'file:absent'}}"),
        };
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("a"));
        await app.DeliveredAsync();
        Assert.True(app.Logged("relay.keyring_unusable"));
    }

    private static void Declare(TrilhaBuilder<PurchasingDb> t) =>
        t.WithAudit().Message<Complained>("complained", to: "erp");

    private static async Task SendComplaintsAsync(App app, string folder)
    {
        await app.Get<TrilhaOutbox>().InstallAsync();
        File.WriteAllText($"{folder}/type.json", Type);
        Run("keyring", "add", $"{folder}/keys");
        RunWithKeys(app.Database, folder, "registry", "apply", $"{folder}/type.json");
        await app.SendAsync(new Complained("ana", "first"));
        await app.SendAsync(new Complained("bia", "second"));
    }

    private static string LedgerIn(string folder) => $"{folder}/keys.erasures";

    private static void UseKeys(RelayOptions options, string folder)
    {
        options.Keyring = $"file:{folder}/keys";
        options.ErasureLedger = LedgerIn(folder);
    }

    private static void RunWithKeys(TestDatabase database, string folder, params string[] arguments)
    {
        File.WriteAllText(
            $"{folder}/trilha.yaml",
            $"keyring: file:{folder}/keys\nerasure_ledger: {LedgerIn(folder)}\n"
        );
        Run([.. arguments, "--config", $"{folder}/trilha.yaml", "--store", database.ConnectionString]);
    }

    private static void EraseAna(TestDatabase database, string folder) =>
        RunWithKeys(database, folder, "subject", "erase", "ana", "--tenant", "default", "--reason", "request", "--yes");

    private static string CreateRelayLogin(TestDatabase database)
    {
        var role = $"relay_{Guid.NewGuid():N}";
        database.Query($"CREATE ROLE {role} LOGIN PASSWORD 'secret'");
        foreach (var schema in new[] { "outbox_purchasing", "outbox_budget" })
            Run("outbox", "grant", role, "--duty", "relay", "--schema", schema, "--store", database.ConnectionString);
        return $";Username={role};Password=secret";
    }

    private static void Run(params string[] arguments) =>
        TestDatabase.Run(TestDatabase.Folder("Build") + "/trilha", arguments);

    // A copy has another identity, as a promoted standby has. It also holds its messages until that is acknowledged.
    private static TestDatabase Copy(TestDatabase original)
    {
        var copy = TestDatabase.Missing(original.Store);
        if (original.Store == Store.Sqlite)
            Run("backup", FileOf(copy), "--store", original.ConnectionString);
        else
            new TestDatabase(Store.Postgres, TestDatabase.Server).Query(
                $"CREATE DATABASE {NameOf(copy)} TEMPLATE {NameOf(original)}"
            );
        return copy;

        static string FileOf(TestDatabase database) =>
            new SqliteConnectionStringBuilder(database.ConnectionString).DataSource;

        static string? NameOf(TestDatabase database) =>
            new NpgsqlConnectionStringBuilder(database.ConnectionString).Database;
    }

    public sealed record Complained(string? Who, string Note) : INote;
}
