using System.Collections.Concurrent;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;

namespace Trilha;

/// <summary>What it means that a field differs between a message and the handler's copy.</summary>
internal enum FieldRole
{
    /// <summary>A value is lost: the handler can read the field, or only callers give it its value.</summary>
    Value,

    /// <summary>A getter reads it or a method fills it on demand, so only the properties can show a loss.</summary>
    Backing,

    /// <summary>It may be a cache, or state that only methods reach.</summary>
    Unknown,
}

/// <summary>A field of a message, with the property that exposes it, if any. Together they are the state that must arrive.</summary>
internal sealed class StateField(FieldInfo info, PropertyInfo? property)
{
    public const BindingFlags Declared =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    private static readonly ConcurrentDictionary<Type, List<StateField>> ByType = new();

    private FieldRole? role;

    public FieldInfo Field => info;
    public PropertyInfo? Property => property;
    public string Name { get; } = property?.Name ?? SourceName(info);

    /// <summary>Whether other classes can set it.</summary>
    public bool IsSetFromOutside =>
        info is { IsPrivate: false, IsFamily: false, IsInitOnly: false } || IsVisible(property?.SetMethod);

    public FieldRole Role => role ??= FindRole();

    /// <summary>The fields of a type and its base classes, except ignored ones, delegates and the internals of .NET.</summary>
    public static List<StateField> AllOf(Type type) => ByType.GetOrAdd(type, Find);

    public static bool IsFramework(Type type) => $"{type.Namespace}.".StartsWith("System.", StringComparison.Ordinal);

    public static bool IsIgnored(MemberInfo? member) =>
        member?.GetCustomAttribute<JsonIgnoreAttribute>()?.Condition
            is JsonIgnoreCondition.Always
                or JsonIgnoreCondition.WhenWriting
                or JsonIgnoreCondition.WhenReading;

    public static IEnumerable<PropertyInfo> VisibleProperties(Type type) =>
        type.GetProperties(Declared & ~BindingFlags.DeclaredOnly)
            .Where(each =>
                IsVisible(each.GetMethod) && each.GetIndexParameters().Length == 0 && !IsFramework(each.DeclaringType!)
            );

    /// <summary>Whether code of that type or of its base classes sets it, as a constructor or another property's setter may while it is read.</summary>
    public bool IsSetWithin(Type owner) =>
        !IsFramework(owner)
        && (
            MethodsOf(owner).Any(method => !IsOwnSetter(method) && (Sets(method) || method.TakesAddress(info)))
            || IsSetWithin(owner.BaseType!)
        );

    private static List<StateField> Find(Type type)
    {
        // These only hold the application's values.
        var isTuple =
            type.IsAssignableTo(typeof(ITuple))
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

    // The explicit implementation of an interface is private and virtual.
    private static bool IsVisible(MethodBase? method) =>
        method is { IsPrivate: false, IsFamily: false } or { IsPrivate: true, IsVirtual: true };

    private static bool IsGenerated(MethodBase? method) =>
        method?.IsDefined(typeof(CompilerGeneratedAttribute)) == true;

    // Those that the source has, including lambdas and local functions.
    private static IEnumerable<MethodBase> MethodsOf(Type type) =>
        MethodCode.AllOf(type).Where(method => !IsGenerated(method) || method.Name.StartsWith('<'));

    private bool IsOwnSetter(MethodBase method) => property?.SetMethod?.HasSameMetadataDefinitionAs(method) == true;

    private bool Sets(MethodBase method) =>
        method.Stores(info) || (property?.SetMethod is { } setter && method.Calls(setter));

    private FieldRole FindRole()
    {
        var owner = info.DeclaringType!;
        if (
            IsGenerated(property?.GetMethod)
                ? IsVisible(property!.GetMethod)
                : info is { IsPrivate: false, IsFamily: false }
        )
            return FieldRole.Value;
        var writers = MethodsOf(owner).Where(Sets).OfType<MethodInfo>().ToList();
        if (
            VisibleProperties(owner).Any(each => each.GetMethod!.Uses(info))
            || writers.Exists(method => HasResult(method) && method.GetParameters().Length == 0)
        )
            return FieldRole.Backing;
        // The object that a constructor has made can still be filled as a cache, and a subclass can write a protected field.
        var isValue =
            writers.Count > 0
                ? info.IsPrivate && writers.TrueForAll(IsCommand)
                : (info.FieldType.IsValueType || info.FieldType == typeof(string))
                    && (
                        info.IsInitOnly
                        || (
                            info.IsPrivate
                            && MethodsOf(owner).Any(method => method.GetParameters().Length > 0 && Sets(method))
                        )
                    );
        return isValue ? FieldRole.Value : FieldRole.Unknown;

        bool HasResult(MethodInfo method) => method.ReturnType != typeof(void) && method.ReturnType != owner;

        // As Charge(amount) and WithTotal(total) are.
        bool IsCommand(MethodInfo method) =>
            method is { IsPrivate: false, IsSpecialName: false }
            && method.GetParameters().Length > 0
            && !HasResult(method);
    }
}
