using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Reads the complex collections of an entity's row, which GetDatabaseValues() leaves out.</summary>
internal static class StoredCollections
{
    /// <summary>Returns null if there is no such row.</summary>
    public static async Task<ComplexValues?> ReadAsync(
        IUpdateEntry entry,
        bool async,
        CancellationToken cancellationToken
    )
    {
        var (type, provider) = (entry.EntityType, entry.Context.GetService<IAsyncQueryProvider>());
        var query = provider
            .CreateQuery<object>(new EntityQueryRootExpression(provider, type))
            .AsNoTracking()
            .IgnoreQueryFilters()
            .IgnoreAutoIncludes();
        foreach (var property in type.FindPrimaryKey()!.Properties)
        {
            var (name, value) = (property.Name, entry.GetCurrentValue(property));
            query = query.Where(row => Equals(EF.Property<object>(row, name), value));
        }
        var stored = async
            ? await query.SingleOrDefaultAsync(cancellationToken).ConfigureAwait(false)
            : query.SingleOrDefault();
        return stored is null ? null : ComplexValues.OfCollections(type, stored);
    }
}
