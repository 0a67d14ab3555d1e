using System.Linq.Expressions;
using System.Reflection;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Query;

namespace Trilha;

/// <summary>Takes a value from one result of a query.</summary>
internal delegate object? ResultGetter(object? result);

/// <summary>What a projection shows of one entity.</summary>
internal sealed class ProjectedEntity(IEntityType type)
{
    public IEntityType Type => type;

    public Dictionary<IProperty, ResultGetter> Values { get; } = [];

    /// <summary>The properties that reach the result only through a calculation, so that their values are unknown.</summary>
    public HashSet<IProperty> Computed { get; } = [];

    /// <summary>The keys that the query compares with a value.</summary>
    public Dictionary<IProperty, Func<QueryContext, object?>> Conditions { get; } = [];
}

/// <summary>Says where the results of one query hold entities and their values. Totals are left out, because they are no row's value.</summary>
internal sealed class ResultShape
{
    private const BindingFlags PublicMembers = BindingFlags.Instance | BindingFlags.Public | BindingFlags.IgnoreCase;

    private static readonly HashSet<string> Totals =
    [
        "All",
        "Any",
        "Average",
        "Contains",
        "Count",
        "LongCount",
        "Max",
        "Min",
        "Sum",
    ];

    // Those whose last function makes the results.
    private static readonly HashSet<string> Selections =
    [
        "FullJoin",
        "GroupJoin",
        "Join",
        "LeftJoin",
        "RightJoin",
        "Select",
        "SelectMany",
    ];

    private readonly IModel model;
    private readonly HashSet<Expression> explained;
    private readonly Dictionary<Expression, ProjectedEntity> projected = new(ExpressionEqualityComparer.Instance);

    public ResultShape(IModel model, Expression query)
        : this(model, query, [])
    {
        foreach (var member in QueryMembers.AllIn(model, query, IsExplained))
            ProjectionOf(member).Computed.UnionWith(member.Properties.Where(each => !each.IsPrimaryKey()));
        // With a second entity of its class, as in a join, a condition could mean either.
        if (projected.Keys.OfType<ParameterExpression>().Count() == 1)
            FindConditions(query);
    }

    private ResultShape(IModel model, Expression query, HashSet<Expression> explained)
    {
        (this.model, this.explained) = (model, explained);
        while (query is MethodCallExpression { Arguments: [var source, ..] } call && IsOperator(call))
        {
            if (Selections.Contains(call.Method.Name))
            {
                if (
                    FunctionsOf(call).LastOrDefault() is { } last
                    && QueryMembers.Unwrap(last) is LambdaExpression selector
                )
                    Describe(selector.Body, result => result);
                return;
            }
            if (Totals.Contains(call.Method.Name) || call.Method.Name == nameof(Queryable.GroupBy))
                return;
            query = source;
        }
        if (((query as EntityQueryRootExpression)?.EntityType ?? QueryMembers.EntityTypeOf(model, query)) is { } type)
            Entities.Add((type, result => result));
    }

    /// <summary>Leaves out those that show only a key, which no update changes.</summary>
    public IEnumerable<ProjectedEntity> Projections =>
        projected.Values.Where(entity =>
            entity.Computed.Count > 0 || entity.Values.Keys.Any(each => !each.IsPrimaryKey())
        );

    /// <summary>Each getter returns an entity, or a collection of them.</summary>
    public List<(IEntityType Type, ResultGetter Get)> Entities { get; } = [];

    /// <summary>Each getter returns one result of a subquery, or a collection of them.</summary>
    public List<(ResultShape Shape, ResultGetter Get, bool IsCollection)> Subqueries { get; } = [];

    public bool HasProjections => Projections.Any() || Subqueries.Exists(each => each.Shape.HasProjections);

    private static bool IsOperator(MethodCallExpression call) =>
        call.Method.DeclaringType is { } type
        && (
            type == typeof(Enumerable)
            || (call is { Object: null, Arguments: [var source, ..] } && source.Type.IsAssignableTo(typeof(IQueryable)))
        );

    private static IEnumerable<Expression> FunctionsOf(MethodCallExpression call) =>
        call.Arguments.Where(each => QueryMembers.Unwrap(each) is LambdaExpression);

    private static ResultGetter? GetterOf(Type type, string? name, ResultGetter holder)
    {
        Func<object, object?>? get = type.GetMember(name ?? "", PublicMembers) switch
        {
            [PropertyInfo { CanRead: true } property] => property.GetValue,
            [FieldInfo field] => field.GetValue,
            _ => null,
        };
        return get is null
            ? null
            : result => holder(result) is { } value && type.IsInstanceOfType(value) ? get(value) : null;
    }

    // Conditions and orders give the handler no value.
    private bool IsExplained(Expression node)
    {
        if (node is not MethodCallExpression call || !IsOperator(call))
            return explained.Contains(node);
        if (Totals.Contains(call.Method.Name))
            return true;
        var makesResults =
            Selections.Contains(call.Method.Name)
            || call is { Method.Name: nameof(Queryable.GroupBy), Arguments.Count: > 2 };
        explained.UnionWith(FunctionsOf(call).SkipLast(makesResults ? 1 : 0));
        return false;
    }

    private ProjectedEntity ProjectionOf(QueryMember member)
    {
        if (!projected.TryGetValue(member.Owner, out var entity))
            projected[member.Owner] = entity = new(member.Type);
        return entity;
    }

    private void Describe(Expression node, ResultGetter? get)
    {
        if (get is null)
            return;
        switch (QueryMembers.Unwrap(node))
        {
            case var _ when QueryMembers.Find(model, node) is { Member: IProperty property } member:
                ProjectionOf(member).Values[property] = get;
                explained.Add(node);
                break;
            case NewExpression created:
                foreach (var (argument, parameter) in created.Arguments.Zip(created.Constructor?.GetParameters() ?? []))
                    Describe(argument, GetterOf(created.Type, parameter.Name, get));
                break;
            case MemberInitExpression filled:
                Describe(filled.NewExpression, get);
                foreach (var assignment in filled.Bindings.OfType<MemberAssignment>())
                    Describe(assignment.Expression, GetterOf(filled.Type, assignment.Member.Name, get));
                break;
            case MethodCallExpression call when IsOperator(call):
                Subqueries.Add((new(model, call, explained), get, ReturnsSeveral(call.Method)));
                break;
            case var _ when QueryMembers.EntityTypeOf(model, node) is { } type:
                Entities.Add((type, get));
                break;
        }

        static bool ReturnsSeveral(MethodInfo method) =>
            method.IsGenericMethod && !method.GetGenericMethodDefinition().ReturnType.IsGenericParameter;
    }

    // They say which row a result belongs to, if it lacks the key. Other columns may have changed by the next read.
    private void FindConditions(Expression query)
    {
        for (; query is MethodCallExpression { Arguments: [var source, ..] } call; query = source)
        {
            if (
                call is { Method.Name: nameof(Queryable.Where), Arguments: [_, var predicate] }
                && QueryMembers.Unwrap(predicate) is LambdaExpression { Parameters: [var row] } lambda
            )
                AddConditions(lambda.Body, row);
        }
    }

    private void AddConditions(Expression condition, ParameterExpression row)
    {
        if (condition is BinaryExpression { NodeType: ExpressionType.AndAlso } both)
        {
            AddConditions(both.Left, row);
            AddConditions(both.Right, row);
        }
        else if (condition is BinaryExpression { NodeType: ExpressionType.Equal } equal)
        {
            Add(equal.Left, equal.Right);
            Add(equal.Right, equal.Left);
        }

        void Add(Expression column, Expression value)
        {
            Func<QueryContext, object?>? read = QueryMembers.Unwrap(value) switch
            {
                QueryParameterExpression parameter => running => running.Parameters.GetValueOrDefault(parameter.Name),
                ConstantExpression constant => _ => constant.Value,
                _ => null,
            };
            if (
                read is null
                || QueryMembers.Find(model, column) is not { Member: IProperty property } member
                || member.Owner != row
                || !(property.IsKey() || property.IsForeignKey() || property.IsUniqueIndex())
            )
                return;
            foreach (var (owner, entity) in projected)
            {
                if (owner is ParameterExpression && owner.Type == row.Type)
                    entity.Conditions[property] = read;
            }
        }
    }
}
