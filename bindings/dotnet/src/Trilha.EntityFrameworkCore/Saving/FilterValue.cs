using System.Linq.Expressions;
using System.Reflection;
using Microsoft.EntityFrameworkCore;

namespace Trilha;

/// <summary>Reads a value that a query filter takes from its context, such as <c>db.Tenant.Id</c>.</summary>
internal static class FilterValue
{
    /// <summary>Returns that one value, or none if the expression is no chain of members that begins at the context.</summary>
    public static IEnumerable<object?> Read(Expression? node, DbContext context) =>
        node switch
        {
            { Type: var type } when type != typeof(object) && type.IsInstanceOfType(context) => [context],
            MemberExpression { Member: FieldInfo field } member => Read(member.Expression, context, field.GetValue),
            MemberExpression { Member: PropertyInfo property } member => Read(
                member.Expression,
                context,
                property.GetValue
            ),
            MethodCallExpression call when call.Arguments.All(each => each is ConstantExpression) => Read(
                call.Object,
                context,
                source =>
                    call.Method.Invoke(source, [.. call.Arguments.Select(each => ((ConstantExpression)each).Value)])
            ),
            _ => [],
        };

    private static IEnumerable<object?> Read(Expression? source, DbContext context, Func<object, object?> member)
    {
        try
        {
            return [.. Read(source, context).Select(value => value is null ? null : member(value))];
        }
        catch (TargetInvocationException)
        {
            return [null]; // it needs a request
        }
    }
}
