using System.Globalization;
using System.Linq.Expressions;
using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>A column that may say whose row it is.</summary>
/// <param name="Property">Its property.</param>
/// <param name="Variables">What query filters compare it with, apart from constants.</param>
/// <param name="SharedValues">The constants that a filter compares it with, which mark rows that everyone sees.</param>
internal sealed record OwnerColumn(IProperty Property, List<Expression> Variables, HashSet<string?> SharedValues)
{
    /// <summary>Whether a filter hides every row that differs, because its comparison is no side of an OR.</summary>
    public bool IsRequired { get; init; }

    /// <summary>The values that the context's filters let it have at present.</summary>
    public IEnumerable<string?> FilterValues(DbContext context)
    {
        foreach (var variable in Variables)
        {
            if (FilterValue.TryRead(variable, context, out var value))
                yield return TextOf(value);
        }
    }

    public bool IsNamed(string word) => Property.Name.Contains(word, StringComparison.OrdinalIgnoreCase);

    /// <summary>Returns null for a row without an owner.</summary>
    public string? OwnerOf(IUpdateEntry entry) =>
        TextOf(entry.GetCurrentValue(Property)) is { } owner && !SharedValues.Contains(owner) ? owner : null;

    /// <summary>Also true for a row that this owner is handing over.</summary>
    public bool Names(IUpdateEntry entry, string owner) =>
        IsOwner(entry.GetCurrentValue(Property), owner)
        || (entry.CanHaveOriginalValue(Property) && IsOwner(entry.GetOriginalValue(Property), owner));

    public string? TextOf(object? value)
    {
        if (
            value is not (null or string or Guid)
            && Property.GetTypeMapping().Converter is { } converter
            && converter.ModelClrType.IsInstanceOfType(value)
        )
            value = converter.ConvertToProvider(value);
        return value is null or "" or 0 or 0L || Guid.Empty.Equals(value)
            ? null
            : Convert.ToString(value, CultureInfo.InvariantCulture);
    }

    private bool IsOwner(object? value, string owner) =>
        value is Guid id && Guid.TryParse(owner, out var parsed)
            ? id == parsed
            : owner.Equals(TextOf(value), StringComparison.OrdinalIgnoreCase);
}

/// <summary>Finds an entity's columns that a query filter compares with a variable, and one that is named TenantId or Tenant.</summary>
internal sealed class OwnerColumns(IEntityType type) : ExpressionVisitor
{
    private static readonly ConditionalWeakTable<IEntityType, OwnerColumn[]> ByType = [];

    private readonly List<(IProperty Property, Expression Other, bool IsRequired)> comparisons = [];
    private int enclosingOrs;

    public static OwnerColumn[] Of(IEntityType type) => ByType.GetValue(type, each => new OwnerColumns(each).Find());

    protected override Expression VisitBinary(BinaryExpression node)
    {
        if (node.NodeType == ExpressionType.Equal)
        {
            Note(node.Left, node.Right);
            Note(node.Right, node.Left);
        }
        var depth = enclosingOrs;
        enclosingOrs += node.NodeType == ExpressionType.OrElse ? 1 : 0;
        base.VisitBinary(node);
        enclosingOrs = depth;
        return node;
    }

    private static Expression Unwrap(Expression node) =>
        node is UnaryExpression { NodeType: ExpressionType.Convert } cast ? Unwrap(cast.Operand) : node;

    private void Note(Expression side, Expression other)
    {
        var name = Unwrap(side) switch
        {
            MemberExpression { Expression: { } row } member when Unwrap(row) is ParameterExpression => member
                .Member
                .Name,
            MethodCallExpression
            {
                Method.Name: nameof(EF.Property),
                Arguments: [_, ConstantExpression { Value: string shadow }]
            } => shadow,
            _ => null,
        };
        if (name is not null && type.FindProperty(name) is { } property)
            comparisons.Add((property, Unwrap(other), enclosingOrs == 0));
    }

    private OwnerColumn[] Find()
    {
        foreach (var filter in type.GetRootType().GetDeclaredQueryFilters())
            Visit(filter.Expression);
        List<OwnerColumn> columns = [];
        foreach (var property in type.GetProperties())
        {
            var others = comparisons.Where(each => each.Property == property).Select(each => each.Other).ToList();
            OwnerColumn column = new(property, others.FindAll(other => other is not ConstantExpression), [])
            {
                IsRequired = comparisons.Exists(each => each.Property == property && each.IsRequired),
            };
            if (column.Variables.Count == 0 && property.Name is not ("TenantId" or "Tenant"))
                continue;
            column.SharedValues.UnionWith(
                others
                    .OfType<ConstantExpression>()
                    .Select(constant => Convert.ToString(constant.Value, CultureInfo.InvariantCulture))
            );
            columns.Add(column);
        }
        return [.. columns];
    }
}
