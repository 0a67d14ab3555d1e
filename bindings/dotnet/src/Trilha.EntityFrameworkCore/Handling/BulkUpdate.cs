using System.Linq.Expressions;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Trilha;

/// <summary>Reads an ExecuteUpdate for the values that it overwrites without a look at them.</summary>
internal static class BulkUpdate
{
    public static bool IsQuantity(IProperty property) =>
        (Nullable.GetUnderlyingType(property.ClrType) ?? property.ClrType) is { IsEnum: false } type
        && Type.GetTypeCode(type) is >= TypeCode.SByte and <= TypeCode.Decimal
        && !property.IsForeignKey();

    /// <summary>Leaves out a property whose new value the database computes from its old one, and all if the statement compares before it sets.</summary>
    public static List<IProperty> FindOverwritten(IModel model, MethodCallExpression update)
    {
        if (update.Arguments is not [var rows, NewArrayExpression setters])
            return [];
        List<IProperty> set = [],
            overwritten = [];
        foreach (var setter in setters.Expressions.OfType<NewExpression>())
        {
            var targets = PropertiesIn(setter.Arguments[0]);
            set.AddRange(targets);
            overwritten.AddRange(targets.Except(PropertiesIn(setter.Arguments[1])));
        }
        // A quantity's range, as in Stock > 0, does not show that it is unchanged.
        var compares = PropertiesIn(rows).Intersect(set).Any(each => !IsQuantity(each));
        QueryMembers.Walk(rows, node =>
        {
            compares |= node.NodeType == ExpressionType.Equal && PropertiesIn(node).Intersect(set).Any();
            return !compares;
        });
        return compares ? [] : overwritten;

        List<IProperty> PropertiesIn(Expression node) =>
            [.. QueryMembers.AllIn(model, node).SelectMany(member => member.Properties)];
    }
}
