using System.Reflection;
using System.Text.RegularExpressions;

namespace Trilha;

/// <summary>Checks the names of audit actions. Call it in a test, so that a wrong name breaks the build.</summary>
public static partial class AuditConvention
{
    private const int LengthMax = 80;
    private const BindingFlags Statics = BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic;

    private static readonly (HashSet<string> NotPast, HashSet<string> Irregular) Verbs = ReadVerbs();

    /// <summary>Checks every class of these assemblies whose name ends with <c>AuditActions</c>.</summary>
    /// <inheritdoc cref="Check(Type[])" path="/exception"/>
    public static void Check(params Assembly[] assemblies) =>
        Check([
            .. assemblies
                .SelectMany(assembly => assembly.GetTypes())
                .Where(type => type.Name.EndsWith("AuditActions", StringComparison.Ordinal)),
        ]);

    /// <summary>Checks the constants and static strings of these classes and of their nested ones, except private members.</summary>
    /// <exception cref="InvalidOperationException">It lists every wrong name, or says that there was nothing to check.</exception>
    public static void Check(params Type[] types)
    {
        var actions = types.SelectMany(ActionsOf).ToList();
        if (actions.Count == 0)
            throw new InvalidOperationException(
                "There are no audit actions to check. Declare them as constants, in classes whose names end with AuditActions."
            );
        var faults = actions
            .Where(each => FindFault(each.Action) is not null)
            .Select(each => $"{each.Member}: \"{each.Action}\" {FindFault(each.Action)}.")
            .ToList();
        if (faults.Count > 0)
            throw new InvalidOperationException(
                $"These audit actions break the convention:\n{string.Join('\n', faults)}"
            );
    }

    internal static string? FindFault(string? action)
    {
        if (action is not { Length: <= LengthMax } || !Form().IsMatch(action))
        {
            return $"must have the form module.aggregate.verb, in at most {LengthMax} lower-case letters, digits and hyphens, each part starting with a letter";
        }
        if (action.StartsWith("trilha.", StringComparison.Ordinal))
            return "must begin with your own module, because trilha is reserved";
        return action
            .Split('.')[2]
            .Split('-')
            .Any(word =>
                Verbs.Irregular.Contains(word) || (word is [_, _, .., 'e', 'd'] && !Verbs.NotPast.Contains(word))
            )
            ? null
            : "must end with an English verb in the past tense, as in shop.order.approved";
    }

    private static IEnumerable<(string Member, string? Action)> ActionsOf(Type type) =>
        [
            .. type.GetFields(Statics)
                .Where(field => field.FieldType == typeof(string) && !field.IsPrivate)
                .Select(field => ($"{type.Name}.{field.Name}", (string?)field.GetValue(null))),
            .. type.GetProperties(Statics)
                .Where(property =>
                    property.PropertyType == typeof(string) && property.GetMethod is { IsPrivate: false }
                )
                .Select(property => ($"{type.Name}.{property.Name}", (string?)property.GetValue(null))),
            .. type.GetNestedTypes(Statics).SelectMany(ActionsOf),
        ];

    // From the database's own check, so that the two cannot differ.
    private static (HashSet<string>, HashSet<string>) ReadVerbs()
    {
        using StreamReader reader = new(typeof(AuditConvention).Assembly.GetManifestResourceStream("audit.sql")!);
        var lists = VerbList()
            .Matches(reader.ReadToEnd())
            .Select(list => list.Groups[1].Captures.Select(word => word.Value).ToHashSet())
            .ToList();
        return (lists[0], lists[1]);
    }

    [GeneratedRegex(@"^[a-z][a-z0-9-]*(\.[a-z][a-z0-9-]*){2}\z")]
    private static partial Regex Form();

    [GeneratedRegex(@"w\.value (?:NOT )?IN \((?:\s*'(\w+)',?)+\)")]
    private static partial Regex VerbList();
}
