using System.Diagnostics.CodeAnalysis;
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
    private readonly List<Expression> keys = [];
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
            keys.AddRange(filters.Where(filter => filter.NamesTenant).SelectMany(filter => filter.Keys));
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
        return new(
            pool is not null,
            model.hasFilter,
            model.namesTenant,
            model.keys.SelectMany(key => Flatten(FilterValue.Read(key, context).FirstOrDefault()))
        );
    }

    /// <param name="link">The context that runs a statement.</param>
    /// <param name="query">The statement's query, if it has one. It has the values of its filters once it has begun.</param>
    /// <param name="root">The entity that the query begins with.</param>
    public static void CheckStatement(ContextLink link, QueryContext? query, IEntityType? root)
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
                    .SelectMany(each => Flatten(each.Value))
            );
        }
        // A second context, such as a cache's, needs no tenant for a table that all tenants share.
        if (!(check.IsRestored && Of(link.Context).IsShared(root)))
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

    private bool IsShared(IEntityType? entity) =>
        hasFilter && entity is not null && owners.GetValueOrDefault(entity) is [];

    private static IEnumerable<object?> Flatten(object? value) =>
        value is System.Collections.IEnumerable several and not string
            ? several.Cast<object?>().DefaultIfEmpty()
            : [value];

    private static bool IsContext(Expression? node) => node?.Type.IsAssignableTo(typeof(DbContext)) == true;

    private static bool SaysTenant(string name) => name.Contains("tenant", StringComparison.OrdinalIgnoreCase);

    // Filters also take switches and times from their context, as for soft deletion.
    public static bool MayBeKey(Type type) =>
        (Nullable.GetUnderlyingType(type) ?? type) is { IsEnum: false } plain
        && plain != typeof(bool)
        && plain != typeof(DateTime)
        && plain != typeof(DateTimeOffset)
        && plain != typeof(DateOnly);

    /// <summary>The names in one query filter.</summary>
    private sealed class Filter : ExpressionVisitor
    {
        private bool isInValue;

        public Filter(Expression? filter) => Visit(filter);

        public HashSet<string> Names { get; } = [];

        /// <summary>The values that it takes from the context, and that may be keys.</summary>
        public List<Expression> Keys { get; } = [];

        public bool NamesTenant => Names.Any(SaysTenant);

        public bool MayBeOfTenant =>
            Keys.Count > 0
            && (NamesTenant || !Names.Any(name => name.Contains("user", StringComparison.OrdinalIgnoreCase)));

        // Only the end of a chain counts: in `Clock.UtcNow`, the clock is no key.
        [return: NotNullIfNotNull(nameof(node))]
        public override Expression? Visit(Expression? node)
        {
            if (isInValue || !IsOfContext(node))
                return base.Visit(node);
            if (MayBeKey(node.Type))
                Keys.Add(node);
            isInValue = true;
            base.Visit(node);
            isInValue = false;
            return node;
        }

        protected override Expression VisitMember(MemberExpression node)
        {
            Names.Add(node.Member.Name);
            return base.VisitMember(node);
        }

        protected override Expression VisitMethodCall(MethodCallExpression node)
        {
            Names.Add(
                node is { Method.Name: nameof(EF.Property), Arguments: [_, ConstantExpression { Value: string name }] }
                    ? name
                    : node.Method.Name
            );
            return base.VisitMethodCall(node);
        }

        private static bool IsOfContext([NotNullWhen(true)] Expression? node) =>
            node switch
            {
                MemberExpression { Expression: var source } => IsContext(source) || IsOfContext(source),
                MethodCallExpression { Object: var source } call => (IsContext(source) || IsOfContext(source))
                    && call.Arguments.All(argument => argument is ConstantExpression),
                _ => false,
            };
    }
}
