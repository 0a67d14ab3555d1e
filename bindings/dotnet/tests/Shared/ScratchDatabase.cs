using System.Data.Common;
using Microsoft.Data.Sqlite;
using Npgsql;

namespace Trilha;

public enum Store
{
    Sqlite,
    Postgres,
}

/// <summary>A database on the tests' private server, or a file in a temporary folder.</summary>
public sealed record ScratchDatabase(Store Store, string Name, string ConnectionString) : IDisposable
{
    public static ScratchDatabase Create(Store store, ScratchDatabase? template = null)
    {
        if (store == Store.Sqlite)
        {
            var file = Path.Combine(Directory.CreateTempSubdirectory("trilha").FullName, "app.db");
            if (template is not null)
                File.Copy(template.Name, file);
            return new(store, file, $"Data Source={file}");
        }
        var database = OnServer($"dotnet_{Guid.NewGuid():N}");
        OnServer().Execute($"CREATE DATABASE {database.Name} TEMPLATE {template?.Name ?? "DEFAULT"}");
        return database;
    }

    public ScratchDatabase With(string setting) => this with { ConnectionString = $"{ConnectionString};{setting}" };

    public DbConnection Connect() =>
        Store == Store.Sqlite ? new SqliteConnection(ConnectionString) : new NpgsqlConnection(ConnectionString);

    public DbContextOptionsBuilder Use(DbContextOptionsBuilder options) =>
        Store == Store.Sqlite ? options.UseSqlite(ConnectionString) : options.UseNpgsql(ConnectionString);

    /// <summary>The full name of a table or view of a module's outbox.</summary>
    public string Outbox(string module, string table) => $"outbox_{module}{(Store == Store.Sqlite ? '_' : '.')}{table}";

    /// <summary>Returns the first value of the result, if there is one.</summary>
    public object? Execute(string sql)
    {
        using var connection = Connect();
        connection.Open();
        using var command = connection.CreateCommand();
        command.CommandText = sql;
        command.CommandTimeout = 300;
        return command.ExecuteScalar();
    }

    public void Dispose()
    {
        if (Store == Store.Sqlite)
            Directory.Delete(Path.GetDirectoryName(Name)!, recursive: true);
        else
            OnServer().Execute($"DROP DATABASE {Name} WITH (FORCE)");
    }

    private static ScratchDatabase OnServer(string? name = null)
    {
        Uri url = new(
            Environment.GetEnvironmentVariable("TRILHA_TEST_POSTGRES_URL")
                ?? throw new InvalidOperationException("Run the tests with `make test`, which starts PostgreSQL.")
        );
        var login = url.UserInfo.Split(':');
        name ??= url.AbsolutePath[1..];
        return new(
            Store.Postgres,
            name,
            $"Host={url.Host};Port={url.Port};Username={login[0]};Password={login[1]};Database={name};SSL Mode=Disable;GSS Encryption Mode=Disable"
        );
    }
}
