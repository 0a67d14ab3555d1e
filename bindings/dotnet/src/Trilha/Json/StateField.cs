using System.Collections.Concurrent;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;

namespace Trilha;

/// <summary>A field of a message, with the property that exposes it, if any. Together they are the state that must arrive.</summary>
internal sealed class StateField(FieldInfo info, PropertyInfo? property, Type holder)
{
    public const BindingFlags Declared =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    private static readonly ConcurrentDictionary<Type, List<StateField>> ByType = new();

    private bool? holdsValue;

    public FieldInfo Field => info;
    public PropertyInfo? Property => property;
    public string Name { get; } = property?.Name ?? SourceName(info);

    /// <summary>Whether other classes can set it.</summary>
    public bool IsSetFromOutside =>
        info is { IsPrivate: false, IsFamily: false, IsInitOnly: false } || IsVisible(property?.SetMethod);

    /// <summary>Whether a value is lost if it differs in the handler's copy. Otherwise it is a cache, or only the properties can show a loss.</summary>
    public bool HoldsValue => holdsValue ??= IsVisibleOrGiven() || IsReadAsItIs();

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
        return
        [
            .. (isTuple ? [type] : Lineage(type))
                .SelectMany(each => each.GetFields(Declared))
                .Where(each => !each.FieldType.IsAssignableTo(typeof(Delegate)))
                .Select(each => new StateField(each, PropertyOf(each), type))
                .Where(each => !IsIgnored(each.Field) && !IsIgnored(each.Property)),
        ];
    }

    private static IEnumerable<Type> Lineage(Type type) => IsFramework(type) ? [] : [type, .. Lineage(type.BaseType!)];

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

    private bool HasResult(MethodInfo method) =>
        method.ReturnType != typeof(void) && method.ReturnType != info.DeclaringType;

    // As Charge(amount) and WithTotal(total) are.
    private bool IsCommand(MethodInfo method) =>
        method is { IsPrivate: false, IsSpecialName: false } && method.GetParameters().Length > 0 && !HasResult(method);

    // Whoever reads a cache also fills it. A method that only reads the field gives the handler another answer.
    private bool IsReadAsItIs()
    {
        var types = Lineage(holder).ToList();
        var methods = types
            .SelectMany(MethodsOf)
            .OfType<MethodInfo>()
            .Where(each => !each.IsSpecialName && (IsVisible(each) || each.IsVirtual))
            .ToList();
        var users = methods
            .Select(each => (Method: each, Code: each.WithCallees(types)))
            .Where(each => each.Code.Exists(code => code.Uses(info)))
            .ToList();
        return users.Exists(each =>
                !each.Code.Exists(code => code.Stores(info) || code.AddsTo(info))
                && (HasResult(each.Method) || !each.Code.Exists(code => code.RemovesFrom(info)))
            )
            || (
                methods.Exists(each => IsCommand(each) && each.AddsTo(info))
                && users.Exists(each => HasResult(each.Method) && each.Method.GetParameters().Length == 0)
            );
    }

    private bool IsVisibleOrGiven()
    {
        var owner = info.DeclaringType!;
        if (
            IsGenerated(property?.GetMethod)
                ? IsVisible(property!.GetMethod)
                : info is { IsPrivate: false, IsFamily: false }
        )
            return true;
        var writers = MethodsOf(owner).Where(Sets).OfType<MethodInfo>().ToList();
        if (
            VisibleProperties(owner).Any(each => each.GetMethod!.Uses(info))
            || writers.Exists(method => HasResult(method) && method.GetParameters().Length == 0)
        )
            return false;
        // The object that a constructor has made can still be filled as a cache, and a subclass can write a protected field.
        return writers.Count > 0
            ? info.IsPrivate && writers.TrueForAll(IsCommand)
            : (info.FieldType.IsValueType || info.FieldType == typeof(string))
                && (
                    info.IsInitOnly
                    || (
                        info.IsPrivate
                        && MethodsOf(owner).Any(method => method.GetParameters().Length > 0 && Sets(method))
                    )
                );
    }
}
