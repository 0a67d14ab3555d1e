using System.Linq.Expressions;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Query;

namespace Trilha;

/// <summary>Recognizes the query behind Reload() and GetDatabaseValues(), which EF Core reports in no other way.</summary>
/// <param name="Key">The key whose values are the query's parameters. Null for an owned entity, which is read through its owner.</param>
internal sealed record ReloadQuery(IKey? Key)
{
    public static ReloadQuery? Match(Expression query)
    {
        if (query.Type != typeof(object[]))
            return null;
        var projections = 0;
        while (query is MethodCallExpression { Arguments: [var source, ..] } call)
        {
            if (call.Method.Name is nameof(Queryable.Select) or nameof(Queryable.SelectMany))
                projections++;
            query = source;
        }
        return new(projections == 1 ? (query as EntityQueryRootExpression)?.EntityType.FindPrimaryKey() : null);
    }
}
