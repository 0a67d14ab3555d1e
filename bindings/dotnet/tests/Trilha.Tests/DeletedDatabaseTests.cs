using System.Text.RegularExpressions;
using Microsoft.Data.Sqlite;

namespace Trilha.Tests;

// On PostgreSQL, EnsureDeleted clears every pool of the process. Another test would get a new connection, whose first save takes one more round trip.
[
    Collection(nameof(DeletedDatabaseTests)),
    CollectionDefinition(nameof(DeletedDatabaseTests), DisableParallelization = true)
]
public class DeletedDatabaseTests
{
    [Fact, Trait("Tier", "core"), Trait("Platform", "Linux")]
    public void No_other_class_clears_the_pools_of_the_whole_process() =>
        Assert.Equal(
            [$"{nameof(DeletedDatabaseTests)}.cs"],
            Directory
                .GetFiles(
                    TestDatabase.Folder("Root") + "bindings/dotnet/tests/Trilha.Tests",
                    "*.cs",
                    SearchOption.AllDirectories
                )
                .Where(file => Regex.IsMatch(File.ReadAllText(file), @"\.(EnsureDeleted|ClearAllPools)"))
                .Select(Path.GetFileName)
        );

    [Theory, EveryCase]
    public async Task Delivery_goes_on_when_the_database_is_created_again(Store store, bool keepRelay)
    {
        await using App app = new(store) { Register = services => services.AddTrilhaTesting(keepRelay) };
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("a"));
        await app.Tester.DeliverAsync();
        app.Db().Database.EnsureDeleted();
        TestDatabase.Create(app.Host.Services);
        await app.SendAsync(new Approved("b"));
        await app.Tester.DeliverAsync();
        Assert.Equal(["b"], app.Reservations);
    }

    [Fact]
    public async Task A_SQLite_file_can_be_created_again_without_the_test_support()
    {
        await using App app = new(Store.Sqlite);
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("a"));
        await app.DeliveredAsync();
        app.Database.ClearQueryPool();
        app.Db().Database.EnsureDeleted();
        TestDatabase.Create(app.Host.Services);
        await app.SendAsync(new Approved("b"));
        await app.DeliveredAsync();
        Assert.Equal(["b"], app.Reservations);
    }

    // The other connection stands for a second process, which may open the new database's index at any moment.
    [Fact]
    public async Task The_index_beside_an_empty_SQLite_file_stays_while_another_connection_creates_the_database()
    {
        await using App app = new(Store.Sqlite);
        var database = app.Db().Database;
        var file = database.GetDbConnection().DataSource;
        database.EnsureDeleted();
        using SqliteConnection other = new($"Data Source={file};Pooling=false");
        other.Open();
        using var command = other.CreateCommand();
        command.CommandText = "BEGIN EXCLUSIVE; CREATE TABLE first(x)";
        command.ExecuteNonQuery();
        File.WriteAllText(file + "-shm", "");
        Assert.Equal(0, new FileInfo(file).Length);

        var opening = Task.Run(database.OpenConnection);
        await Task.WhenAny(opening, Task.Delay(500));
        command.CommandText = "COMMIT";
        command.ExecuteNonQuery();
        await opening;
        Assert.True(File.Exists(file + "-shm"));
    }

    // That is what remains when a handler connects after EnsureDeleted has cleared the pool.
    [Fact]
    public async Task A_pooled_connection_to_a_deleted_file_is_not_used_again()
    {
        await using App app = new(Store.Sqlite) { Register = services => services.AddTrilhaTesting(keepRelay: true) };
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("a"));
        await app.Tester.DeliverAsync();
        File.Delete(app.Db().Database.GetDbConnection().DataSource);
        TestDatabase.Create(app.Host.Services);
        await app.SendAsync(new Approved("b"));
        await app.Tester.DeliverAsync();
        Assert.Equal(["b"], app.Reservations);
    }
}
