using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Trilha;

/// <summary>Rejects a payload that has a member's value under a name that its class does not read. A class may omit members or add some, but both at once look like a rename.</summary>
/// <remarks>An instance holds the names of one class. A payload is scanned once, and nothing is allocated for it.</remarks>
internal sealed class PayloadNames
{
    private const int NameBytesMax = 128;

    private static readonly ConditionalWeakTable<JsonTypeInfo, PayloadNames> Known = [];

    private readonly List<(string Name, JsonTypeInfo? Contract)> members = [];
    private readonly Dictionary<string, int>.AlternateLookup<ReadOnlySpan<char>> byName,
        byLetters;

    // The members that are not nullable, and that a sender of the same class always writes.
    private readonly List<int> needed = [];

    // The names that are written and never read. One may be a renamed member's former name.
    private readonly HashSet<string> computed = [];

    private PayloadNames(JsonTypeInfo type)
    {
        Dictionary<string, int> names =
                new(
                    type.Options.PropertyNameCaseInsensitive ? StringComparer.OrdinalIgnoreCase : StringComparer.Ordinal
                ),
            letters = new(StringComparer.OrdinalIgnoreCase);
        foreach (var property in type.Properties.Where(each => !each.IsExtensionData))
        {
            var isRead =
                MessageJson.IsRead(type, property) && !StateField.IsIgnored(property.AttributeProvider as MemberInfo);
            if (isRead)
            {
                names[property.Name] = members.Count;
                letters[Letters(property.Name.ToCharArray()).ToString()] = members.Count;
                if (IsNeeded(property))
                    needed.Add(members.Count);
            }
            else
                computed.Add(property.Name);
            members.Add(
                (
                    MessageJson.NameOf(property),
                    isRead && property.CustomConverter is null
                        ? MemberMap.ContractOf(property.PropertyType, type.Options)
                        : null
                )
            );
        }
        foreach (var state in MemberMap.Of(type).Uncarried.Where(each => each.IsSetFromOutside))
        {
            if (letters.TryAdd(Letters(state.Name.ToCharArray()).ToString(), members.Count))
                members.Add((state.Name, null));
        }
        byName = names.GetAlternateLookup<ReadOnlySpan<char>>();
        byLetters = letters.GetAlternateLookup<ReadOnlySpan<char>>();
    }

    private enum Given : byte
    {
        No,
        UnderOtherName,
        Yes,
    }

    /// <summary>Call it after the payload has been read as that type.</summary>
    public static void Check(ReadOnlySpan<byte> payload, JsonTypeInfo type)
    {
        Utf8JsonReader json = new(
            payload,
            new JsonReaderOptions
            {
                MaxDepth = type.Options.MaxDepth,
                AllowTrailingCommas = true,
                CommentHandling = JsonCommentHandling.Skip,
            }
        );
        json.Read();
        if (FindUnmatched(ref json, type) is { } path)
        {
            throw new MessageRejectedException(
                $"{type.Type.Name}{path} would keep its default value, because no name in the payload is read into it. "
                    + "If it was renamed, give it its stored name with [JsonPropertyName]. If it is new, make it nullable. Otherwise make it public, or set the producer's naming policy with UseJson. Then retry the dead letter."
            )
            {
                Code = "MESSAGE_UNREADABLE",
            };
        }
    }

    // Leaves the reader at the value's end, unless it finds a member.
    private static string? FindUnmatched(ref Utf8JsonReader json, JsonTypeInfo? type, bool hasOtherCases = false)
    {
        switch (type?.Kind, json.TokenType)
        {
            case (JsonTypeInfoKind.Object, JsonTokenType.StartObject):
                return Known
                    .GetValue(Subtype(json, type!), static each => new(each))
                    .FindInObject(ref json, type!.PolymorphismOptions?.TypeDiscriminatorPropertyName, hasOtherCases);
            case (JsonTypeInfoKind.Union, JsonTokenType.StartObject or JsonTokenType.StartArray)
                when type!.TypeClassifier is { } classify:
                var ahead = json;
                return FindUnmatched(
                    ref json,
                    classify(ref ahead) is { } held ? MemberMap.ContractOf(held, type.Options) : null,
                    hasOtherCases: type.UnionCases.Count(each =>
                        type.Options.GetTypeInfo(each.CaseType).Kind == JsonTypeInfoKind.Object
                    ) > 1
                );
            case (JsonTypeInfoKind.Enumerable, JsonTokenType.StartArray):
            case (JsonTypeInfoKind.Dictionary, JsonTokenType.StartObject):
                return FindInItems(ref json, MemberMap.ContractOf(type!.ElementType!, type.Options));
            case (JsonTypeInfoKind.Enumerable, JsonTokenType.StartObject):
                return FindInItems(ref json, type); // {"$id": "1", "$values": […]}
            default:
                json.Skip();
                return null;
        }
    }

    private static string? FindInItems(ref Utf8JsonReader json, JsonTypeInfo? item)
    {
        while (json.Read() && json.TokenType is not (JsonTokenType.EndArray or JsonTokenType.EndObject))
        {
            if (json.TokenType != JsonTokenType.PropertyName && FindUnmatched(ref json, item) is { } path)
                return path;
        }
        return null;
    }

    private static JsonTypeInfo Subtype(Utf8JsonReader json, JsonTypeInfo type)
    {
        if (type.PolymorphismOptions is not { } subtypes)
            return type;
        while (json.Read() && json.TokenType == JsonTokenType.PropertyName)
        {
            var isDiscriminator = json.ValueTextEquals(subtypes.TypeDiscriminatorPropertyName);
            json.Read();
            if (isDiscriminator)
            {
                object? given = json.TokenType == JsonTokenType.Number ? json.GetInt32() : json.GetString();
                var derived = subtypes.DerivedTypes.FirstOrDefault(each => Equals(each.TypeDiscriminator, given));
                return type.Options.GetTypeInfo(derived.DerivedType ?? type.Type);
            }
            json.Skip();
        }
        return type;
    }

    private static bool IsNeeded(JsonPropertyInfo property) =>
        property
            is {
                Get: not null,
                ShouldSerialize: null,
                Options.DefaultIgnoreCondition: not JsonIgnoreCondition.WhenWritingDefault
            }
        && !(property.AssociatedParameter?.IsNullable ?? property.IsSetNullable);

    // What every naming policy keeps of a name. It overwrites its argument.
    private static Span<char> Letters(Span<char> name)
    {
        var count = 0;
        foreach (var character in name)
        {
            if (char.IsLetterOrDigit(character))
                name[count++] = character;
        }
        return name[..count];
    }

    private string? FindInObject(ref Utf8JsonReader json, string? discriminator, bool hasOtherCases)
    {
        Span<Given> given = stackalloc Given[members.Count];
        Span<char> buffer = stackalloc char[NameBytesMax];
        var hasUnknown = false;
        while (json.Read() && json.TokenType == JsonTokenType.PropertyName)
        {
            var name =
                json.ValueSpan.Length <= NameBytesMax
                    ? buffer[..json.CopyString(buffer)]
                    : json.GetString()!.ToCharArray();
            json.Read();
            if (byName.TryGetValue(name, out var index))
            {
                given[index] = Given.Yes;
                if (FindUnmatched(ref json, members[index].Contract) is { } path)
                    return $".{members[index].Name}{path}";
                continue;
            }
            // Names such as $type and $ref are the serializer's own.
            if (name is not ['$', ..] && !name.SequenceEqual(discriminator))
            {
                hasUnknown = true;
                var isComputed = computed.GetAlternateLookup<ReadOnlySpan<char>>().Contains(name);
                // The name may be that of another case's member, before a rename.
                if (hasOtherCases && !isComputed)
                    return " (as another case of its union)";
                if (!isComputed && byLetters.TryGetValue(Letters(name), out index) && given[index] == Given.No)
                    given[index] = Given.UnderOtherName;
            }
            json.Skip();
        }
        if (given.IndexOf(Given.UnderOtherName) is >= 0 and var unmatched)
            return $".{members[unmatched].Name}";
        foreach (var index in needed)
        {
            if (hasUnknown && given[index] == Given.No)
                return $".{members[index].Name}";
        }
        return null;
    }
}
