using System.Linq.Expressions;
using System.Reflection;
using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Finds where a model keeps tenants, and shows its context's queries and rows to the running <see cref="TenantCheck"/>.</summary>
internal sealed class ContextTenancy
{
    // EF Core gives this prefix to the values that a query filter takes from the context.
    private const string FilterParameter = "ef_filter__";

    private static readonly ConditionalWeakTable<IModel, ContextTenancy> Models = [];

    private readonly Dictionary<IEntityType, List<IProperty>> owners = [];
    private readonly bool hasFilter;
    private readonly bool namesTenant;

    private ContextTenancy(DbContext context)
    {
        foreach (var entity in context.Model.GetEntityTypes())
        {
            var filters = entity
                .GetRootType()
                .GetDeclaredQueryFilters()
                .Select(filter => new Filter(filter.Expression))
                .Where(filter => filter.MayBeOfTenant)
                .ToList();
            hasFilter |= filters.Count > 0;
            namesTenant |= filters.Exists(filter => filter.NamesTenant);
            owners[entity] =
            [
                .. entity
                    .GetProperties()
                    .Where(property =>
                        MayBeKey(property.ClrType)
                        && (
                            property.Name is "Tenant" or "TenantId"
                            || filters.Exists(filter => filter.Names.Contains(property.Name))
                        )
                    ),
            ];
        }
        for (var type = context.GetType(); !hasFilter && type != typeof(DbContext); type = type.BaseType!)
        {
            namesTenant |= type.GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic)
                .Any(field =>
                    MayBeKey(field.FieldType)
                    && !field.FieldType.IsAssignableTo(typeof(IQueryable))
                    && SaysTenant(field.Name + field.FieldType.Name)
                );
        }
    }

    public static TenantTraits TraitsOf(DbContext context)
    {
        var model = Of(context);
        var pool = context.GetService<IDbContextOptions>().FindExtension<CoreOptionsExtension>()?.MaxPoolSize;
        return new(pool is not null, model.hasFilter, model.namesTenant);
    }

    /// <param name="link">The context that runs a statement.</param>
    /// <param name="query">The statement's query, if it has one. It has the values of its filters once it has begun.</param>
    public static void CheckStatement(ContextLink link, QueryContext? query)
    {
        if (TenantCheck.Current is not { } check || link.Module is not { } module)
            return;
        if (query is not null && (module.Tenant is not null || Of(link.Context).hasFilter))
        {
            check.Filter(
                module,
                link.Context,
                query
                    .Parameters.Where(each =>
                        each.Key.StartsWith(FilterParameter, StringComparison.Ordinal)
                        && (each.Value is null || MayBeKey(each.Value.GetType()))
                    )
                    .SelectMany(each =>
                        each.Value is System.Collections.IEnumerable several and not string
                            ? several.Cast<object?>().DefaultIfEmpty()
                            : [each.Value]
                    )
            );
        }
        check.Use(module, link.Context);
    }

    public static void CheckSave(DbContext context, IList<IUpdateEntry> rows)
    {
        if (rows.Count == 0 || TenantCheck.Current is not { } check)
            return;
        var link = ContextLink.Of(context);
        var module = link.Module!;
        var owners = Of(link.Context).owners;
        foreach (var row in rows.Where(row => row.EntityState == EntityState.Added))
        {
            check.Insert(
                module,
                link.Context,
                // The database may fill the column, as from a setting of row security.
                owners[row.EntityType].Where(property => !row.IsStoreGenerated(property)).Select(row.GetCurrentValue),
                row.EntityType.GetProperties().Select(row.GetCurrentValue)
            );
        }
        check.Use(module, link.Context);
    }

    private static ContextTenancy Of(DbContext context) =>
        Models.TryGetValue(context.Model, out var known) ? known : Models.GetValue(context.Model, _ => new(context));

    private static bool SaysTenant(string name) => name.Contains("tenant", StringComparison.OrdinalIgnoreCase);

    // Filters also take switches and times from their context, as for soft deletion.
    private static bool MayBeKey(Type type) =>
        (Nullable.GetUnderlyingType(type) ?? type) is { IsEnum: false } plain
        && plain != typeof(bool)
        && plain != typeof(DateTime)
        && plain != typeof(DateTimeOffset)
        && plain != typeof(DateOnly);

    /// <summary>The names in one query filter.</summary>
    private sealed class Filter : ExpressionVisitor
    {
        private bool takesKeyFromContext;

        public Filter(Expression? filter) => Visit(filter);

        public HashSet<string> Names { get; } = [];

        public bool NamesTenant => Names.Any(SaysTenant);

        public bool MayBeOfTenant =>
            takesKeyFromContext
            && (NamesTenant || !Names.Any(name => name.Contains("user", StringComparison.OrdinalIgnoreCase)));

        protected override Expression VisitMember(MemberExpression node)
        {
            Names.Add(node.Member.Name);
            takesKeyFromContext |= IsContext(node.Expression) && MayBeKey(node.Type);
            return base.VisitMember(node);
        }

        protected override Expression VisitMethodCall(MethodCallExpression node)
        {
            Names.Add(
                node is { Method.Name: nameof(EF.Property), Arguments: [_, ConstantExpression { Value: string name }] }
                    ? name
                    : node.Method.Name
            );
            takesKeyFromContext |= IsContext(node.Object) && MayBeKey(node.Type);
            return base.VisitMethodCall(node);
        }

        private static bool IsContext(Expression? node) => node?.Type.IsAssignableTo(typeof(DbContext)) == true;
    }
}
