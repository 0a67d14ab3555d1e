using System.Text.RegularExpressions;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Options;

namespace Trilha;

/// <summary>Lays the section Trilha:Relay over the options from code. The binder alone would ignore a misplaced key, and read "30" as 30 days.</summary>
internal sealed partial class RelayConfiguration(IConfiguration? configuration = null)
    : IPostConfigureOptions<RelayOptions>
{
    public void PostConfigure(string? name, RelayOptions options)
    {
        if (configuration?.GetSection("Trilha") is not { } section || !section.Exists())
            return;
        if (FaultsOf(section, typeof(Root)).ToList() is [_, ..] faults)
            throw new OptionsValidationException(name ?? "", typeof(RelayOptions), faults);
        section.GetSection(nameof(Root.Relay)).Bind(options, binder => binder.ErrorOnUnknownConfiguration = true);
    }

    // No fault quotes a value, which may be a secret.
    private static IEnumerable<string> FaultsOf(IConfigurationSection section, Type type)
    {
        var children = section.GetChildren().ToList();
        if (type.IsValueType || type == typeof(string))
            return children.Count > 0 ? [$"{section.Path} must be a single value"] : ValueFaults(section, type);
        if (!string.IsNullOrEmpty(section.Value))
            return [$"{section.Path} must be {(type.GenericTypeArguments is [_] ? "an array" : "an object")}"];
        if (type.GenericTypeArguments is [.., var item])
            return children.SelectMany(child => FaultsOf(child, item));

        var settings = type.GetProperties()
            .Where(property => !property.PropertyType.IsAssignableTo(typeof(Delegate)))
            .ToDictionary(
                property => property.Name,
                property => property.PropertyType,
                StringComparer.OrdinalIgnoreCase
            );
        var names = string.Join(", ", settings.Keys.Order(StringComparer.Ordinal));
        // Configuration cannot tell {} from null, so it would be unclear whether the feature is on.
        if (children.Count == 0 && type != typeof(RelayOptions))
            return [$"{section.Path} is empty. Remove it, or set one of: {names}"];
        // The binder passes null for a constructor's parameter that is missing.
        var missing = type.GetConstructors()[0]
            .GetParameters()
            .Where(parameter => !section.GetSection(parameter.Name!).Exists())
            .Select(parameter => $"{section.Path} needs {parameter.Name}");
        return children
            .SelectMany(child =>
                settings.TryGetValue(child.Key, out var own)
                    ? FaultsOf(child, own)
                    : [$"{child.Path} is not a setting. {section.Path} has: {names}"]
            )
            .Concat(type == typeof(Root) ? [] : missing);
    }

    private static string[] ValueFaults(IConfigurationSection section, Type type)
    {
        var nullable = Nullable.GetUnderlyingType(type);
        if (string.IsNullOrEmpty(section.Value))
            return type.IsValueType && nullable is null
                ? [$"{section.Path} has no value. Remove it, or give it one"]
                : [];
        return (nullable ?? type) != typeof(TimeSpan) || Duration().IsMatch(section.Value.Trim())
            ? []
            :
            [
                $"{section.Path} must have the form [days.]hours:minutes:seconds, with hours below 24, such as 00:00:30 or 30.00:00:00",
            ];
    }

    [GeneratedRegex(@"^([0-9]+\.)?([01]?[0-9]|2[0-3])(:[0-5]?[0-9]){2}(\.[0-9]+)?\z")]
    private static partial Regex Duration();

    private sealed record Root(RelayOptions Relay);
}
