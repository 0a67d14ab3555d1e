using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Trilha;

/// <summary>The JSON of messages, and the refusal of types that cannot be read back.</summary>
internal static class MessageJson
{
    public const string LossAdvice =
        "does not arrive as it was sent. Make it a public property of a concrete type that its constructor or setter stores unchanged, "
        + "mark it with [JsonInclude], or add a converter with UseJson. "
        + "A subclass needs a discriminator in its [JsonDerivedType]. If handlers do not need the member, mark it with [JsonIgnore].";

    private static readonly ConditionalWeakTable<ModuleDefinition, object> Checked = [];

    public static JsonSerializerOptions Defaults()
    {
        JsonSerializerOptions options = new(JsonSerializerDefaults.Web)
        {
            IncludeFields = true,
            // Accents stay readable for operators and for searches. A payload is never put into a page unescaped.
            Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
            TypeInfoResolver = new AddedSetter.Resolver(
                new DefaultJsonTypeInfoResolver()
                    .WithAddedModifier(RequireParameters)
                    .WithAddedModifier(RefuseSubclasses)
            ),
        };
        UnionClassifier.AddLast(options);
        return options;
    }

    /// <summary>Applies the application's settings. Setters are added last, so that its own modifiers see each type as the serializer does.</summary>
    public static void Configure(JsonSerializerOptions options, Action<JsonSerializerOptions> configure)
    {
        if (options is { IsReadOnly: false, TypeInfoResolver: AddedSetter.Resolver added })
            options.TypeInfoResolver = added.Inner;
        configure(options);
        if (!options.IsReadOnly)
            UnionClassifier.AddLast(options);
        if (options is { IsReadOnly: false, TypeInfoResolver: not null })
            options.TypeInfoResolver = new AddedSetter.Resolver(
                JsonTypeInfoResolver.Combine([.. options.TypeInfoResolverChain])
            );
    }

    /// <summary>Checks the module's message types, once.</summary>
    public static void Check(ModuleDefinition module, Func<Type, bool> isEntity)
    {
        if (Checked.TryGetValue(module, out _))
            return;
        module.Json.MakeReadOnly(populateMissingResolver: true);
        foreach (var type in module.MessageTypes)
        {
            var fault =
                module.Json.GetTypeInfo(type).Kind == JsonTypeInfoKind.Enumerable
                || Type.GetTypeCode(type) != TypeCode.Object
                    ? "it is not a JSON object. Wrap it in a record."
                    : FindFault(type, type.Name, module.Json, isEntity, []) ?? ShapeFault(type, module.Json);
            if (fault is not null)
                throw new InvalidOperationException($"{type.Name} cannot be a message: {fault}");
        }
        Checked.TryAdd(module, module.Name);
    }

    public static string NameOf(JsonPropertyInfo property) =>
        (property.AttributeProvider as MemberInfo)?.Name ?? property.Name;

    public static bool IsRead(JsonTypeInfo owner, JsonPropertyInfo property) =>
        property.Set is not null || property.AssociatedParameter is not null || IsPopulated(owner, property);

    private static bool IsPopulated(JsonTypeInfo owner, JsonPropertyInfo property) =>
        (
            property.ObjectCreationHandling
            ?? owner.PreferredPropertyObjectCreationHandling
            ?? owner.Options.PreferredObjectCreationHandling
        ) == JsonObjectCreationHandling.Populate;

    private static string? ShapeFault(Type type, JsonSerializerOptions options) =>
        MessageShape.FindLoss(type, options) is { } path ? $"{type.Name}{path} {LossAdvice}" : null;

    // Without this, a renamed property would be read as 0 or null from the messages that still wait.
    private static void RequireParameters(JsonTypeInfo type)
    {
        if (type.Options.DefaultIgnoreCondition == JsonIgnoreCondition.WhenWritingDefault)
            return;
        foreach (var property in type.Properties)
        {
            if (
                property is
                {
                    Get: not null,
                    ShouldSerialize: null,
                    AssociatedParameter: { HasDefaultValue: false, IsNullable: false }
                }
            )
            {
                property.Set ??= (_, _) => { };
                property.IsRequired = true;
            }
        }
    }

    // The serializer writes only the declared type's properties.
    private static void RefuseSubclasses(JsonTypeInfo type)
    {
        if (type is not { Kind: JsonTypeInfoKind.Object, Type.IsSealed: false })
            return;
        type.OnSerializing += value =>
        {
            var actual = value.GetType();
            if (
                actual == type.Type
                || actual.Assembly.IsDynamic
                || actual.GetProperties().Length == type.Type.GetProperties().Length
            )
                return;
            throw new InvalidOperationException(
                $"A message holds a {actual.Name} as a {type.Type.Name}, which would lose its own properties. Mark {type.Type.Name} with [JsonDerivedType], and give it a discriminator."
            );
        };
    }

    private static string? FindFault(
        Type type,
        string path,
        JsonSerializerOptions options,
        Func<Type, bool> isEntity,
        HashSet<Type> seen
    )
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        if (!seen.Add(type))
            return null;
        var info = options.GetTypeInfo(type);
        if (info.Kind == JsonTypeInfoKind.None)
            return null;
        if (isEntity(type))
            return $"{path} is an entity. Declare a record with the values that handlers need, and create it with Map.";
        if (info.Kind == JsonTypeInfoKind.Union)
            return info
                .UnionCases.Select(each => FindFault(each.CaseType, path, options, isEntity, seen))
                .FirstOrDefault(fault => fault is not null);
        if (info.ElementType is { } element)
            return CollectionFault(info, path) ?? FindFault(element, path, options, isEntity, seen);

        var derived = info.PolymorphismOptions?.DerivedTypes ?? [];
        if (derived.Count == 0 && ConstructorFault(info, path) is { } unconstructible)
            return unconstructible;
        if (
            derived.Count == 0
            && PrivateFields(type).Any()
            && !info.Properties.Any(property =>
                property.Set is not null
                || property.AssociatedParameter is not null
                || HoldsState(property.AttributeProvider)
            )
        )
        {
            return $"{path} keeps its value in private fields, and would be read back empty. Add a converter for {type.Name} with UseJson.";
        }
        var properties = type.IsAbstract ? [] : info.Properties.Where(property => property.Get is not null);
        return properties
            .Select(PropertyFault)
            .Concat(derived.Select(each => FindFault(each.DerivedType, path, options, isEntity, seen)))
            .FirstOrDefault(fault => fault is not null);

        string? PropertyFault(JsonPropertyInfo property)
        {
            var name = $"{path}.{NameOf(property)}";
            if (IsRead(info, property) || isEntity(property.PropertyType))
                return property.CustomConverter is null
                    ? FindFault(property.PropertyType, name, options, isEntity, seen)
                    : null;
            return HoldsState(property.AttributeProvider)
                ? $"{name} is written but cannot be read back. Give it an init accessor or a constructor parameter. If handlers do not need it, mark it with [JsonIgnore]."
                : null;
        }
    }

    private static string? CollectionFault(JsonTypeInfo info, string path)
    {
        try
        {
            JsonSerializer.Deserialize(info.Kind == JsonTypeInfoKind.Dictionary ? "{}" : "[]", info);
            return null;
        }
        catch (NotSupportedException)
        {
            return $"{path} is a collection that cannot be created from JSON. Use an array, IReadOnlyList or IReadOnlyDictionary.";
        }
    }

    private static string? ConstructorFault(JsonTypeInfo info, string path)
    {
        // A generated contract names no constructor for a struct that it fills by an initializer.
        if (info.CreateObject is not null || info is { Type.IsValueType: true, ConstructorAttributeProvider: null })
            return null;
        if (info.Type.IsAbstract || info.ConstructorAttributeProvider is not ConstructorInfo constructor)
        {
            return $"{path} cannot be created from JSON. Use a class with one public constructor, mark one with [JsonConstructor], or add a converter with UseJson.";
        }
        var unbound = constructor
            .GetParameters()
            .FirstOrDefault(parameter =>
                !info.Properties.Any(property => property.AssociatedParameter?.Position == parameter.Position)
            );
        return unbound is null
            ? null
            : $"the constructor of {path} has the parameter {unbound.Name}. Give it a property of the same name and type.";
    }

    // A computed property loses nothing when it is not read, even if it keeps its result.
    private static bool HoldsState(ICustomAttributeProvider? member) =>
        member is not PropertyInfo { SetMethod: null, DeclaringType: { } owner } property
        || owner
            .GetFields(BindingFlags.Instance | BindingFlags.NonPublic)
            .Any(field =>
                field.Name.TrimStart('_', '<').Split('>')[0].Equals(property.Name, StringComparison.OrdinalIgnoreCase)
                && !IsCacheOf(property, field)
            )
        || (
            property.PropertyType.IsAssignableTo(typeof(System.Collections.IEnumerable))
            && PrivateFields(owner)
                .Any(field =>
                    field.FieldType.IsAssignableTo(property.PropertyType)
                    && property.GetMethod?.Uses(field) == true
                    && !IsCacheOf(property, field)
                )
        );

    private static bool IsCacheOf(PropertyInfo property, FieldInfo field) =>
        field.FieldType.Name == typeof(Lazy<>).Name || property.GetMethod?.Stores(field) == true;

    // Without those behind automatic properties.
    private static IEnumerable<FieldInfo> PrivateFields(Type type) =>
        type.GetFields(BindingFlags.Instance | BindingFlags.NonPublic)
            .Where(field => !field.IsDefined(typeof(CompilerGeneratedAttribute)));
}
