using System.Linq.Expressions;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Trilha;

/// <summary>A member of the model in a query, with the expression of the entity that it belongs to.</summary>
internal readonly record struct QueryMember(Expression Owner, IEntityType Type, IPropertyBase Member)
{
    /// <summary>A complex value has several, and a navigation has none.</summary>
    public IEnumerable<IProperty> Properties =>
        Member switch
        {
            IProperty property => [property],
            IComplexProperty { IsCollection: false } complex => complex.ComplexType.GetFlattenedProperties(),
            _ => [],
        };
}

/// <summary>Finds the members of the model that a LINQ expression names.</summary>
internal static class QueryMembers
{
    public static QueryMember? Find(IModel model, Expression node)
    {
        var (holder, name) = Unwrap(node) switch
        {
            MemberExpression { Expression: { } source } access => (source, access.Member.Name),
            MethodCallExpression
            {
                Method.Name: nameof(EF.Property),
                Arguments: [var source, ConstantExpression { Value: string text }]
            } => (source, text),
            _ => (null, ""),
        };
        if (holder is null)
            return null;
        var outer = Find(model, holder);
        if (outer is { Member: IComplexProperty complex } value)
            return complex.ComplexType.FindMember(name) is { } part ? value with { Member = part } : null;
        var type = EntityTypeOf(model, holder, outer);
        return type?.FindMembersInHierarchy(name).FirstOrDefault() is { } member
            ? new(Unwrap(holder), type, member)
            : null;
    }

    /// <summary>Returns null if its value is no entity.</summary>
    public static IEntityType? EntityTypeOf(IModel model, Expression node) =>
        EntityTypeOf(model, node, Find(model, node));

    /// <summary>Lists the properties in an expression, except below the nodes that the function skips.</summary>
    public static List<QueryMember> AllIn(IModel model, Expression node, Func<Expression, bool>? skips = null)
    {
        List<QueryMember> found = [];
        Walk(node, each =>
        {
            if (skips?.Invoke(each) == true)
                return false;
            if (Find(model, each) is not { Member: IProperty or IComplexProperty } member)
                return true;
            found.Add(member);
            return false;
        });
        return found;
    }

    /// <summary>Visits each node, and its children if the function returns true.</summary>
    public static void Walk(Expression node, Func<Expression, bool> enters) => new Walker(enters).Visit(node);

    /// <summary>Removes quotes and casts.</summary>
    public static Expression Unwrap(Expression node) =>
        node
            is UnaryExpression
            {
                NodeType: ExpressionType.Convert or ExpressionType.TypeAs or ExpressionType.Quote
            } cast
            ? Unwrap(cast.Operand)
            : node;

    // An owned class can be several entity types, and only its navigation says which.
    private static IEntityType? EntityTypeOf(IModel model, Expression node, QueryMember? member) =>
        member?.Member is INavigationBase navigation
            ? navigation.TargetEntityType
            : model.FindEntityType(Unwrap(node).Type) ?? model.FindEntityType(node.Type);

    private sealed class Walker(Func<Expression, bool> enters) : ExpressionVisitor
    {
        public override Expression? Visit(Expression? node) =>
            node is not null && enters(node) ? base.Visit(node) : node;

        // EF Core's own nodes are leaves, and need not be reducible.
        protected override Expression VisitExtension(Expression node) => node;
    }
}
