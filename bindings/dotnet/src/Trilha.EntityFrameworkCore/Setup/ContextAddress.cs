using System.Data.Common;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha;

/// <summary>Finds where a relational context connects, and as whom.</summary>
internal static class ContextAddress
{
    public static DatabaseAddress Of(DbContext context)
    {
        var dialect = ContextLink.DialectOf(context.Database.ProviderName);
        var source = DataSourceOf(context.GetService<IRelationalConnection>());
        return new(dialect, ConnectionStringOf(context, source)) { DataSource = source };
    }

    // The packages reference no provider, so the property is found by its type.
    private static DbDataSource? DataSourceOf(IRelationalConnection connection) =>
        connection
            .GetType()
            .GetProperties()
            .FirstOrDefault(property => property.PropertyType.IsAssignableTo(typeof(DbDataSource)))
            ?.GetValue(connection) as DbDataSource;

    private static string? ConnectionStringOf(DbContext context, DbDataSource? source)
    {
        // With ConfigureDataSource, only the options keep the password.
        var configured = RelationalOptionsExtension.Extract(context.GetService<IDbContextOptions>()).ConnectionString;
        if (
            string.IsNullOrWhiteSpace(configured)
            || configured.TrimStart().StartsWith("name", StringComparison.OrdinalIgnoreCase)
        )
            return context.Database.GetConnectionString();
        return source is null ? configured : FollowDataSource(configured, source);
    }

    // ConfigureDataSource can change the string, as when it takes the user from a token. Its other settings may be ones that the relay refuses.
    private static string FollowDataSource(string configured, DbDataSource source)
    {
        using var connection = source.CreateConnection();
        var factory = DbProviderFactories.GetFactory(connection);
        if (
            factory?.CreateConnectionStringBuilder() is not { } own
            || factory.CreateConnectionStringBuilder() is not { } actual
        )
            return configured;
        own.ConnectionString = configured;
        actual.ConnectionString = source.ConnectionString;

        List<string> keywords = ["Host", "Port", "Database"];
        // A password in the string belongs to the string's user.
        if (!own.ShouldSerialize("Password") || !own.ShouldSerialize("Username"))
            keywords.Add("Username");
        var changed = keywords.FindAll(keyword => !Equals(own[keyword], actual[keyword]));
        foreach (var keyword in changed)
            own[keyword] = actual[keyword];
        return changed.Count == 0 ? configured : own.ConnectionString;
    }
}
