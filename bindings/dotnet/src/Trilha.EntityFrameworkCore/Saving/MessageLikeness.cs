using System.Collections;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Trilha;

/// <summary>Recognizes a message that a retry has created again, although its class has no Equals, or gives each object an id and a time.</summary>
internal static class MessageLikeness
{
    // Ends the comparison of objects that refer to each other.
    private const int DepthMax = 6;

    private const BindingFlags OwnFields =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    public static bool DifferOnlyInStamps(object first, object second) => AreAlike(first, second, depth: 0);

    private static bool AreAlike(object? first, object? second, int depth)
    {
        if (Equals(first, second) || (PropertyChange.IsNow(first) && PropertyChange.IsNow(second)))
            return true;
        if (first?.GetType() is not { } type || type != second?.GetType())
            return false;
        if (type.IsPrimitive || first is string or IFormattable || depth == DepthMax)
            return false;
        // Enumerating a lazy sequence would run the application's code, and fields are read without that.
        if (first is ICollection items && second is ICollection others)
        {
            return items.Count == others.Count
                && items
                    .Cast<object?>()
                    .Zip(others.Cast<object?>())
                    .All(pair => AreAlike(pair.First, pair.Second, depth + 1));
        }
        return FieldsOf(type)
            .All(field =>
                (depth == 0 && IsOwnId(field, type))
                || AreAlike(field.GetValue(first), field.GetValue(second), depth + 1)
            );
    }

    private static IEnumerable<FieldInfo> FieldsOf(Type? type) =>
        type is null ? [] : type.GetFields(OwnFields).Concat(FieldsOf(type.BaseType));

    // A base class gives each object an id in its constructor. A Guid that comes from elsewhere may be that of a row.
    private static bool IsOwnId(FieldInfo field, Type message)
    {
        if (field.FieldType != typeof(Guid) || field.DeclaringType == message)
            return false;
        var blank = RuntimeHelpers.GetUninitializedObject(message);
        field.DeclaringType!.GetConstructor(OwnFields, [])?.Invoke(blank, null);
        return !Guid.Empty.Equals(field.GetValue(blank));
    }
}
