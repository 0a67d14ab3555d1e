using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Trilha;

/// <summary>Reads back a member that the serializer only writes: a get-only property, one with a non-public setter, or a read-only field.</summary>
internal static class AddedSetter
{
    private static Action<object, object?>? Find(JsonPropertyInfo property) =>
        property.AttributeProvider switch
        {
            // With these options, a setter would add the member to the payload.
            FieldInfo when property.Options.IgnoreReadOnlyFields => null,
            PropertyInfo when property.Options.IgnoreReadOnlyProperties => null,
            FieldInfo readOnly => readOnly.SetValue,
            PropertyInfo automatic when BackingField(automatic) is { } backing => backing.SetValue,
            PropertyInfo { SetMethod: not null } settable => settable.SetValue,
            _ => null,
        };

    // Only a generated getter is known to return its field unchanged.
    private static FieldInfo? BackingField(PropertyInfo property) =>
        property.GetMethod?.IsDefined(typeof(CompilerGeneratedAttribute)) == true && property.SetMethod is null
            ? property.DeclaringType!.GetField($"<{property.Name}>k__BackingField", StateField.Declared)
            : null;

    public sealed record Resolver(IJsonTypeInfoResolver Inner) : IJsonTypeInfoResolver
    {
        public JsonTypeInfo? GetTypeInfo(Type type, JsonSerializerOptions options)
        {
            var info = Inner.GetTypeInfo(type, options);
            foreach (var property in info is { IsReadOnly: false } ? info.Properties : [])
            {
                if (property is { Get: not null, Set: null, AssociatedParameter: null } && Find(property) is { } found)
                    property.Set = found;
            }
            return info;
        }
    }
}
