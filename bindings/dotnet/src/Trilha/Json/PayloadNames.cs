using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Trilha;

/// <summary>Warns when a receiver's class expects other names than the payload has. A class may omit or add members, so a mere difference is no fault.</summary>
internal sealed class PayloadNames(TrilhaHost host)
{
    private readonly Sampler<(string Message, Type Type)> sampler = new();

    /// <summary>Call it after the payload has been read as that type.</summary>
    public void Check(MessageContext message, JsonTypeInfo type)
    {
        if (!sampler.Takes((message.Name, type.Type)))
            return;
        using var payload = JsonDocument.Parse(
            message.Payload,
            new()
            {
                MaxDepth = type.Options.MaxDepth,
                AllowTrailingCommas = true,
                CommentHandling = JsonCommentHandling.Skip,
            }
        );
        foreach (var member in FindUnmatched(payload.RootElement, type, type.Type.Name))
        {
            if (host.IsFirstReport((this, message.Name, member)))
                host.Logger.MemberUnmatched(message.Name, member);
        }
    }

    private static IEnumerable<string> FindUnmatched(JsonElement json, JsonTypeInfo type, string path)
    {
        return (type.Kind, json.ValueKind) switch
        {
            _ when Nullable.GetUnderlyingType(type.Type) is { } value && type.Kind != JsonTypeInfoKind.None =>
                FindUnmatched(json, type.Options.GetTypeInfo(value), path),
            (JsonTypeInfoKind.Object, JsonValueKind.Object) => FindInObject(json, type, path),
            (JsonTypeInfoKind.Enumerable, JsonValueKind.Array) => json.EnumerateArray().SelectMany(FindInItem),
            (JsonTypeInfoKind.Dictionary, JsonValueKind.Object) => json.EnumerateObject()
                .SelectMany(entry => FindInItem(entry.Value)),
            _ => [],
        };

        IEnumerable<string> FindInItem(JsonElement item) =>
            FindUnmatched(item, type.Options.GetTypeInfo(type.ElementType!), path);
    }

    private static List<string> FindInObject(JsonElement json, JsonTypeInfo type, string path)
    {
        var comparer = type.Options.PropertyNameCaseInsensitive
            ? StringComparer.OrdinalIgnoreCase
            : StringComparer.Ordinal;
        // Names such as $type and $ref are the serializer's own.
        var given = json.EnumerateObject()
            .Where(each => !each.Name.StartsWith('$'))
            .ToLookup(each => each.Name, each => each.Value, comparer);
        var unused = given
            .Select(each => each.Key)
            .Except(type.Properties.Select(each => each.Name), comparer)
            .Select(Letters)
            .ToList();
        var usesNothing = given.Count > 0 && unused.Count == given.Count && type.PolymorphismOptions is null;

        List<string> unmatched = [];
        foreach (var property in type.Properties.Where(each => MessageJson.IsRead(type, each) && !each.IsExtensionData))
        {
            var name = $"{path}.{(property.AttributeProvider as MemberInfo)?.Name ?? property.Name}";
            if (!given.Contains(property.Name))
            {
                if (usesNothing || unused.Contains(Letters(property.Name)))
                    unmatched.Add(name);
            }
            else if (property.CustomConverter is null)
            {
                unmatched.AddRange(
                    FindUnmatched(given[property.Name].Last(), type.Options.GetTypeInfo(property.PropertyType), name)
                );
            }
        }
        return unmatched;
    }

    // What every naming policy keeps of a name.
    private static string Letters(string name) => string.Concat(name.Where(char.IsLetterOrDigit)).ToUpperInvariant();
}
