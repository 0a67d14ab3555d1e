using Microsoft.Data.Sqlite;
using Npgsql;

namespace Trilha.Tests;

[Trait("Suite", "setups")]
public class ErasureTests
{
    private const string Type = """
        {"tipo": "complained", "versao": "1.0.0", "descricao": "A complaint.", "schema": {"type": "object", "properties": {
          "who": {"type": "string", "x-redacao": {"selar": {"titular": "/who"}}},
          "note": {"type": "string", "x-redacao": "manter"}}}}
        """;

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
        await original.Get<TrilhaOutbox>().InstallAsync();
        File.WriteAllText($"{folder}/type.json", Type);
        Run("keyring", "add", $"{folder}/keys");
        Run("registry", "apply", $"{folder}/type.json", "--store", original.Database.ConnectionString);
        await original.SendAsync(new Complained("ana", "first"));
        await original.SendAsync(new Complained("bia", "second"));
        using var copy = Copy(original.Database);
        Run(
            "subject",
            "erase",
            "ana",
            "--tenant",
            "default",
            "--reason",
            "request",
            "--yes",
            "--keyring",
            keyring,
            "--store",
            original.Database.ConnectionString
        );
        if (ledger != Ledger.BesideTheKeyring)
            File.Move($"{folder}/keys.erasures", $"{folder}/ledger");

        await using App app = new(copy) { Purchasing = Declare };
        await app.StartRelayAsync(options =>
        {
            options.Keyring = ledger == Ledger.WithoutKeyring ? null : keyring;
            options.ErasureLedger = ledger == Ledger.BesideTheKeyring ? null : $"{folder}/ledger";
        });
        await app.DeliveredAsync();
        var applies = ledger != Ledger.WithoutKeyring;
        Assert.Equal(
            [new(applies ? null : "ana", "first"), new("bia", "second")],
            app.Calls.Select(call => call.Context.Read<Complained>())
        );
        Assert.Equal(!applies, app.Logged("relay.keyring_unusable"));
        await app.UntilAsync(() => app.Logged(applies ? "seal.ledger_applied" : "seal.ledger_not_applied"));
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

    private static void Run(params string[] arguments) =>
        TestDatabase.Run(TestDatabase.Folder("Build") + "/trilha", arguments);

    // A copy has another identity, as a promoted standby has.
    private static TestDatabase Copy(TestDatabase original)
    {
        var copy = TestDatabase.Missing(original.Store);
        if (original.Store == Store.Sqlite)
            Run("backup", FileOf(copy), "--store", $"sqlite:{FileOf(original)}");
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
