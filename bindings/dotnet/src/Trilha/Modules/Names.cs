using System.Text.RegularExpressions;

namespace Trilha;

/// <summary>Checks stored names. A name that passes is also safe inside SQL and C# literals.</summary>
internal static partial class Names
{
    public static string Message(string name) =>
        Check(
            name,
            MessageForm(),
            nameof(name),
            "A message's name has up to 255 letters, digits and . _ - : /, such as shop.order.placed"
        );

    public static string Version(string version) =>
        Check(version, VersionForm(), nameof(version), "A version has three numbers, such as 1.0.0");

    public static string Destination(string name, string parameter) =>
        Check(
            name,
            DestinationForm(),
            parameter,
            "The name of a module or destination starts with a letter, and has up to 63 lower-case letters, digits and hyphens"
        );

    public static string Schedule(string name) =>
        Check(
            name,
            DestinationForm(),
            nameof(name),
            "A schedule's name starts with a letter, and has up to 63 lower-case letters, digits and hyphens"
        );

    public static string Schema(string schema) =>
        Check(
            schema,
            SchemaForm(),
            nameof(schema),
            "UseSchema takes a name that starts with a letter, has up to 40 lower-case letters, digits and underscores, and is not reserved, as those that start with trilha or core are"
        );

    private static string Check(string value, Regex form, string parameter, string rule)
    {
        ArgumentNullException.ThrowIfNull(value, parameter);
        return form.IsMatch(value)
            ? value
            : throw new ArgumentException($"\"{value}\" is not valid. {rule}.", parameter);
    }

    [GeneratedRegex(@"^[\w.:/-]{1,255}\z")]
    private static partial Regex MessageForm();

    [GeneratedRegex(@"^(0|[1-9][0-9]{0,5})(\.(0|[1-9][0-9]{0,5})){2}\z")]
    private static partial Regex VersionForm();

    [GeneratedRegex(@"^[a-z][a-z0-9-]{0,62}\z")]
    private static partial Regex DestinationForm();

    [GeneratedRegex(@"^(?!pg_|sqlite_|core_|trilha|(core|main|temp|information_schema)\z)[a-z][a-z0-9_]{0,39}\z")]
    private static partial Regex SchemaForm();
}
