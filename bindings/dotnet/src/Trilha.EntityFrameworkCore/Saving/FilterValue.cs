using System.Linq.Expressions;
using System.Reflection;
using Microsoft.EntityFrameworkCore;

namespace Trilha;

/// <summary>Reads a value that a query filter takes from its context, such as <c>db.Tenant.Id</c>.</summary>
internal static class FilterValue
{
    /// <summary>Returns false if the expression is no chain of members that begins at the context.</summary>
    public static bool TryRead(Expression? node, DbContext context, out object? value)
    {
        value = context;
        if (node is not null && node.Type != typeof(object) && node.Type.IsInstanceOfType(context))
            return true;
        var (source, method, arguments) = node switch
        {
            MemberExpression member => (member.Expression, (member.Member as PropertyInfo)?.GetMethod, []),
            MethodCallExpression call when call.Arguments.All(each => each is ConstantExpression) => (
                call.Object,
                call.Method,
                call.Arguments.Select(each => ((ConstantExpression)each).Value).ToArray()
            ),
            _ => default((Expression?, MethodInfo?, object?[])),
        };
        if (source is null || !TryRead(source, context, out value))
            return false;
        try
        {
            if (value is not null)
                value = node is MemberExpression { Member: FieldInfo field }
                    ? field.GetValue(value)
                    : method!.Invoke(value, arguments);
        }
        catch (TargetInvocationException)
        {
            value = null; // it needs a request
        }
        return true;
    }
}
