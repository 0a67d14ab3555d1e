using System.Collections.Concurrent;
using System.Data.Common;

namespace Trilha;

/// <summary>An outbox in which this process has committed messages.</summary>
/// <param name="Schema">Its schema.</param>
/// <param name="Template">An unopened copy of the producer's connection, if its driver can make one. It has the password, which the string may lack.</param>
/// <param name="ConnectionString">The producer's.</param>
/// <param name="Factory">Of the producer's driver.</param>
internal sealed record UsedDatabase(
    string Schema,
    ICloneable? Template,
    string ConnectionString,
    DbProviderFactory? Factory
)
{
    /// <summary>Set once health has nothing more to say about it.</summary>
    public bool IsAccountedFor { get; set; }

    /// <summary>Why its messages wait, by the last check that had a result.</summary>
    public string? Fault { get; set; }

    public DbConnection CreateConnection()
    {
        if (Template is not null)
            return (DbConnection)Template.Clone();
        var connection = Factory?.CreateConnection() ?? throw new NotSupportedException("The driver has no factory.");
        connection.ConnectionString = ConnectionString;
        return connection;
    }
}

/// <summary>Remembers where messages were saved, because a tenant's database may be one that no relay knows.</summary>
internal sealed class UsedDatabases
{
    private readonly ConcurrentDictionary<(string Schema, string Server, string Database), UsedDatabase> all = new();

    public List<UsedDatabase> Unaccounted => [.. all.Values.Where(each => !each.IsAccountedFor)];

    public void Note(string schema, DbConnection connection) =>
        all.GetOrAdd(
            (schema, connection.DataSource, connection.Database),
            static (key, used) =>
                new(key.Schema, CopyOf(used), used.ConnectionString, DbProviderFactories.GetFactory(used)),
            connection
        );

    // The transaction has committed, so a wrapper that cannot be cloned must not fail the save.
    private static ICloneable? CopyOf(DbConnection connection)
    {
        try
        {
            return (connection as ICloneable)?.Clone() as ICloneable;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return null;
        }
    }
}
