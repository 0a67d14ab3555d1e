using System.Collections.Concurrent;
using System.Reflection;
using System.Text.Json.Serialization;

namespace Trilha;

/// <summary>A field of a message, with the property that exposes it, if any. Together they are the state that must arrive.</summary>
internal sealed record StateField(FieldInfo Field, PropertyInfo? Property)
{
    public const BindingFlags Declared =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    private static readonly ConcurrentDictionary<Type, List<StateField>> ByType = new();

    public string Name => Property?.Name ?? SourceName(Field);

    /// <summary>Whether other classes can set it, so that no constructor can be expected to compute it.</summary>
    public bool IsSetFromOutside =>
        Field is { IsPrivate: false, IsFamily: false, IsInitOnly: false }
        || Property?.SetMethod is { IsPrivate: false, IsFamily: false };

    /// <summary>The fields of a type and its base classes, except ignored ones, delegates and the internals of .NET.</summary>
    public static List<StateField> AllOf(Type type) => ByType.GetOrAdd(type, Find);

    public static bool IsFramework(Type type) => $"{type.Namespace}.".StartsWith("System.", StringComparison.Ordinal);

    private static List<StateField> Find(Type type)
    {
        // These only hold the application's values.
        var isTuple =
            type.IsAssignableTo(typeof(System.Runtime.CompilerServices.ITuple))
            || (type.IsGenericType && type.GetGenericTypeDefinition() == typeof(KeyValuePair<,>));
        if (type.IsInterface || (IsFramework(type) && !isTuple))
            return [];
        var own = type.GetFields(Declared)
            .Where(each => !each.FieldType.IsAssignableTo(typeof(Delegate)))
            .Select(each => new StateField(each, PropertyOf(each)))
            .Where(each => !IsIgnored(each.Field) && !IsIgnored(each.Property));
        return [.. own, .. AllOf(type.BaseType!)];
    }

    private static PropertyInfo? PropertyOf(FieldInfo field) =>
        Array.Find(field.DeclaringType!.GetProperties(Declared), property =>
            property.Name.Equals(SourceName(field).TrimStart('_'), StringComparison.OrdinalIgnoreCase)
        );

    // The compiler names a backing field <Total>k__BackingField, and a captured parameter <total>P.
    private static string SourceName(FieldInfo field) => field.Name.TrimStart('<').Split('>')[0];

    private static bool IsIgnored(MemberInfo? member) =>
        member?.GetCustomAttribute<JsonIgnoreAttribute>()?.Condition
            is JsonIgnoreCondition.Always
                or JsonIgnoreCondition.WhenWriting
                or JsonIgnoreCondition.WhenReading;
}
