using System.Data.Common;
using System.Diagnostics;
using System.Reflection;
using Dapper;
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Npgsql;

namespace Trilha.Tests;

public enum Store
{
    Sqlite,
    Postgres,
}

/// <summary>A database of one test, on the private server or in a temporary folder.</summary>
public sealed record TestDatabase(Store Store, string ConnectionString) : IDisposable
{
    // Each of these gives Query a pool of its own.
    private const string SqliteReader = ";Mode=ReadWrite",
        PostgresObserver = ";Enlist=false";

    private static readonly Lock CompletingModels = new();

    public static string Server =>
        FromUrl(
            Environment.GetEnvironmentVariable("TRILHA_TEST_POSTGRES_URL")
                ?? throw new InvalidOperationException(
                    "Run the tests with `make test T=dotnet-core`, which starts PostgreSQL."
                )
        );

    private string Name =>
        Store == Store.Sqlite
            ? new SqliteConnectionStringBuilder(ConnectionString).DataSource
            : new NpgsqlConnectionStringBuilder(ConnectionString).Database!;

    public static string FromUrl(string url)
    {
        Uri parts = new(url.Trim());
        var login = parts.UserInfo.Split(':');
        return $"Host={parts.Host};Port={parts.Port};Username={login[0]};Password={login[1]};Database={parts.AbsolutePath[1..]};SSL Mode=Disable;GSS Encryption Mode=Disable";
    }

    /// <summary>Names a database that does not exist yet.</summary>
    public static TestDatabase Missing(Store store) =>
        new(
            store,
            store == Store.Sqlite
                ? $"Data Source={Directory.CreateTempSubdirectory("trilha joão ").FullName}/app.db"
                : new NpgsqlConnectionStringBuilder(Server) { Database = $"dotnet_{Guid.NewGuid():N}" }.ConnectionString
        );

    public static TestDatabase Empty(Store store)
    {
        var database = Missing(store);
        if (store == Store.Postgres)
            OnServer($"CREATE DATABASE {database.Name}");
        return database;
    }

    /// <summary>Copies a database that has both modules of <see cref="App"/>.</summary>
    public static TestDatabase Installed(Store store, bool audited = false)
    {
        var copy = Missing(store);
        Templates.OfApp(store, audited).CopyTo(copy);
        return copy;
    }

    public static void Create(IServiceProvider services)
    {
        using var scope = services.CreateScope();
        scope.ServiceProvider.GetRequiredService<PurchasingDb>().Database.EnsureCreated();
        scope.ServiceProvider.GetRequiredService<BudgetDb>().GetService<IRelationalDatabaseCreator>().CreateTables();
        CompleteModel(scope.ServiceProvider.GetRequiredService<PurchasingDb>());
        CompleteModel(scope.ServiceProvider.GetRequiredService<BudgetDb>());
    }

    /// <summary>EF Core completes a model at its first use. Of the tests that waited for a template, one could then fail with "must be finalized".</summary>
    public static void CompleteModel(DbContext db)
    {
        lock (CompletingModels)
            db.Model.GetRelationalModel();
    }

    /// <summary>The checkout's folder ("Root") or that of the C build ("Build").</summary>
    public static string Folder(string key) =>
        Environment.GetEnvironmentVariable($"TRILHA_TEST_{key}") // under Wine they are elsewhere
        ?? typeof(App).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>().Single(each => each.Key == key).Value!;

    public static string Run(string program, params string[] arguments)
    {
        using var process = Process.Start(new ProcessStartInfo(program, arguments) { RedirectStandardOutput = true })!;
        var output = process.StandardOutput.ReadToEnd();
        process.WaitForExit();
        Assert.True(process.ExitCode == 0, $"{program} failed: {output}");
        return output;
    }

    public DbConnection Connect() =>
        Store == Store.Sqlite
            ? new SqliteConnection(ConnectionString + ";Pooling=False")
            : new NpgsqlConnection(ConnectionString + PostgresObserver);

    /// <summary>Runs SQL in which `outbox_NAME.` stands for an outbox's schema or prefix.</summary>
    public List<string> Query(string sql)
    {
        // A new SQLite connection parses the outboxes' schemas, which costs far more than a query.
        using var connection =
            Store == Store.Sqlite && sql.StartsWith("SELECT ")
                ? new SqliteConnection(ConnectionString + SqliteReader)
                : Connect();
        var own =
            Store == Store.Sqlite ? System.Text.RegularExpressions.Regex.Replace(sql, @"(outbox_\w+)\.", "$1_") : sql;
        return [.. connection.Query(own).Select(row => string.Join('|', ((IDictionary<string, object>)row).Values))];
    }

    public void CopyTo(TestDatabase missing)
    {
        if (Store == Store.Sqlite)
            File.Copy(Name, missing.Name);
        else
            OnServer($"CREATE DATABASE {missing.Name} TEMPLATE {Name} STRATEGY FILE_COPY"); // the default also writes it to the WAL
    }

    /// <summary>Closes the idle connections of <see cref="Query"/>, before a file is deleted or after a server has restarted.</summary>
    public void ClearQueryPool() => ClearPool(Store == Store.Sqlite ? SqliteReader : PostgresObserver);

    /// <summary>Closes the idle connections that have these settings. ClearAllPools would also close those of other tests, which may be counting round trips.</summary>
    public void ClearPool(string settings = "")
    {
        if (Store == Store.Sqlite)
            SqliteConnection.ClearPool(new(ConnectionString + settings));
        else
            NpgsqlConnection.ClearPool(new(ConnectionString + settings));
    }

    public void Dispose()
    {
        ClearQueryPool();
        if (OperatingSystem.IsWindows() && Store == Store.Sqlite)
            return; // pooled connections keep the file open, so it goes with the Wine prefix
        if (Store == Store.Sqlite)
            Directory.Delete(Path.GetDirectoryName(Name)!, recursive: true);
        else
            OnServer($"DROP DATABASE IF EXISTS {Name} WITH (FORCE)");
    }

    private static void OnServer(string sql) =>
        new TestDatabase(Store.Postgres, Server + ";Command Timeout=300").Query(sql);
}
