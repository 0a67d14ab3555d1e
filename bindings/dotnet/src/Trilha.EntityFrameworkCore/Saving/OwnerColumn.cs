using System.Globalization;
using System.Linq.Expressions;
using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>A column that may say whose row it is: one that a query filter compares with a variable, or one that is named TenantId or Tenant.</summary>
/// <param name="Property">Its property.</param>
/// <param name="Others">What query filters compare it with. A constant marks rows that everyone sees.</param>
/// <param name="IsRequired">Whether a filter hides every row that differs, because its comparison is no side of an OR.</param>
internal sealed record OwnerColumn(IProperty Property, List<Expression> Others, bool IsRequired)
{
    private static readonly ConditionalWeakTable<IEntityType, OwnerColumn[]> ByType = [];

    public IEnumerable<Expression> Variables => Others.Where(other => other is not ConstantExpression);

    public static OwnerColumn[] Of(IEntityType type) => ByType.GetValue(type, Find);

    /// <summary>The values that the context's filters let each column have at present.</summary>
    public static ILookup<IProperty, string?> FilterValues(IEntityType type, DbContext context) =>
        Of(type)
            .SelectMany(
                column => column.Variables.SelectMany(each => FilterValue.Read(each, context)),
                (column, value) => (column, value)
            )
            .ToLookup(each => each.column.Property, each => each.column.TextOf(each.value));

    public bool IsNamed(string word) => Property.Name.Contains(word, StringComparison.OrdinalIgnoreCase);

    /// <summary>Returns null for a row without an owner.</summary>
    public string? OwnerOf(IUpdateEntry entry) =>
        TextOf(entry.GetCurrentValue(Property)) is { } owner
        && !Others.Exists(other => other is ConstantExpression shared && TextOf(shared.Value) == owner)
            ? owner
            : null;

    /// <summary>Also true for a row that this owner is handing over.</summary>
    public bool Names(IUpdateEntry entry, string? owner) =>
        owner is not null
        && (
            IsOwner(entry.GetCurrentValue(Property), owner)
            || (entry.CanHaveOriginalValue(Property) && IsOwner(entry.GetOriginalValue(Property), owner))
        );

    /// <summary>Whether a filter accepts either column, as in <c>Buyer == Tenant || Seller == Tenant</c>.</summary>
    public bool IsAlternativeTo(OwnerColumn other) =>
        !IsRequired
        && !other.IsRequired
        && Variables.Select(each => $"{each}").Intersect(other.Variables.Select(each => $"{each}")).Any();

    private static OwnerColumn[] Find(IEntityType type)
    {
        var comparisons = type.GetRootType()
            .GetDeclaredQueryFilters()
            .SelectMany(filter => ComparisonsIn(filter.Expression?.Body, isRequired: true))
            .ToLookup(each => NameOf(each.Side));
        return
        [
            .. from property in type.GetProperties()
            let own = comparisons[property.Name]
            let column = new OwnerColumn(
                property,
                [.. own.Select(each => each.Other)],
                own.Any(each => each.IsRequired)
            )
            where column.Variables.Any() || property.Name is "TenantId" or "Tenant"
            select column,
        ];
    }

    private static IEnumerable<(Expression Side, Expression Other, bool IsRequired)> ComparisonsIn(
        Expression? node,
        bool isRequired
    )
    {
        return node switch
        {
            BinaryExpression { NodeType: ExpressionType.Equal } equal => Both(equal.Left, equal.Right),
            MethodCallExpression { Method.Name: nameof(Equals), Object: { } left, Arguments: [var right] } => Both(
                left,
                right
            ),
            BinaryExpression { NodeType: ExpressionType.AndAlso or ExpressionType.And } both => In(
                both.Left,
                both.Right,
                isRequired
            ),
            BinaryExpression either => In(either.Left, either.Right, false),
            ConditionalExpression choice => In(choice.IfTrue, choice.IfFalse, false),
            InvocationExpression { Expression: LambdaExpression combined } => ComparisonsIn(combined.Body, isRequired),
            _ => [],
        };

        IEnumerable<(Expression, Expression, bool)> Both(Expression left, Expression right) =>
            [(Unwrap(left), Unwrap(right), isRequired), (Unwrap(right), Unwrap(left), isRequired)];

        static IEnumerable<(Expression, Expression, bool)> In(Expression left, Expression right, bool isRequired) =>
            ComparisonsIn(left, isRequired).Concat(ComparisonsIn(right, isRequired));
    }

    private static Expression Unwrap(Expression node) =>
        node is UnaryExpression { NodeType: ExpressionType.Convert } cast ? Unwrap(cast.Operand) : node;

    private static string? NameOf(Expression side) =>
        side switch
        {
            MemberExpression { Expression: { } row } member when Unwrap(row) is ParameterExpression => member
                .Member
                .Name,
            MethodCallExpression { Method.Name: nameof(EF.Property), Arguments: [_, ConstantExpression name] } =>
                name.Value as string,
            _ => null,
        };

    private string? TextOf(object? value)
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
