using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Trilha;

/// <summary>What a message's type shows, without an instance, of the state that its JSON does not carry.</summary>
internal sealed class MessageShape
{
    private readonly HashSet<Type> seen = [];
    private readonly JsonSerializerOptions options;

    public MessageShape(Type message, JsonSerializerOptions options)
    {
        this.options = options;
        Visit(message, message.Name);
    }

    /// <summary>The members whose values cannot arrive.</summary>
    public List<string> Lost { get; } = [];

    /// <summary>The members that only a real message can show to arrive, as when a constructor computes them.</summary>
    public List<string> Unproven { get; } = [];

    public bool NeedsAddedSetter { get; private set; }

    private void Visit(Type type, string path)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        if (!seen.Add(type))
            return;
        var info = options.GetTypeInfo(type);
        if (type == typeof(object))
            Unproven.Add(path);
        if (info.Kind == JsonTypeInfoKind.None)
            return;
        if (info.ElementType is { } element)
        {
            Lost.AddRange(
                StateField.AllOf(type).Where(each => each.IsSetFromOutside).Select(each => $"{path}.{each.Name}")
            );
            Visit(element, path);
            return;
        }
        foreach (var derived in info.PolymorphismOptions?.DerivedTypes ?? [])
        {
            if (derived.TypeDiscriminator is null && derived.DerivedType != type)
                Lost.Add(ReadBack.Subtype(path, derived.DerivedType));
            Visit(derived.DerivedType, path);
        }
        if (!type.IsAbstract)
            VisitMembers(info, path);
    }

    private void VisitMembers(JsonTypeInfo info, string path)
    {
        HashSet<string> carried = [];
        foreach (var property in info.Properties.Where(each => each.Get is not null && MessageJson.IsRead(info, each)))
        {
            var name = (property.AttributeProvider as MemberInfo)?.Name ?? property.Name;
            carried.Add(name);
            NeedsAddedSetter |= AddedSetter.IsOn(property) && !MessageJson.IsPopulated(info, property);
            if (property.CustomConverter is null)
                Visit(property.PropertyType, $"{path}.{name}");
        }
        foreach (var state in StateField.AllOf(info.Type).Where(each => !carried.Contains(each.Name)))
            (state.IsSetFromOutside || carried.Count == 0 ? Lost : Unproven).Add($"{path}.{state.Name}");
    }
}
