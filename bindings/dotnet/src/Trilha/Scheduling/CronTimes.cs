using System.Text.RegularExpressions;
using Cronos;

namespace Trilha;

/// <summary>The times of a cron expression in a time zone, in UTC. tests/schedules/cases.json holds both bindings to the same results.</summary>
internal sealed partial class CronTimes
{
    private const string Value = "([0-9]{1,2}|[A-Z]{3})",
        Item = $"{Value}(-{Value}(/[0-9]+)?)?",
        Field = $@"\*(/[0-9]+)?|{Item}(,{Item})*";

    // Cronos recurses for each item of a list, and would overflow the stack.
    private const int LengthMax = 1000;

    private readonly CronExpression expression;
    private readonly TimeZoneInfo zone;

    public CronTimes(string name, string cron, string timeZone)
    {
        ArgumentNullException.ThrowIfNull(cron);
        ArgumentNullException.ThrowIfNull(timeZone);
        if (cron.Length > LengthMax)
        {
            throw new ArgumentException(
                $"The schedule \"{name}\" has a cron expression of {cron.Length} characters, and the limit is {LengthMax}. Write long lists as ranges and steps.",
                nameof(cron)
            );
        }
        (Cron, TimeZone) = (cron, timeZone);
        zone = TimeZoneInfo.TryFindSystemTimeZoneById(timeZone, out var found)
            ? found
            : throw new ArgumentException(
                $"The schedule \"{name}\" has the unknown time zone \"{timeZone}\". Give an IANA name, such as Europe/Lisbon or UTC. A minimal container image may need the package tzdata.",
                nameof(timeZone)
            );
        var fields = cron.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);
        if (!Form().IsMatch(string.Join(' ', fields)))
            throw Refuse("which is not valid. Give the minute, hour, day, month and weekday, such as \"30 2 * * *\".");
        if (fields[^3] != "*" && fields[^1] != "*")
            throw Refuse("whose day and weekday cron programs combine in different ways. Make one of them *.");
        try
        {
            expression = CronExpression.Parse(
                string.Join(' ', fields),
                fields.Length == 6 ? CronFormat.IncludeSeconds : CronFormat.Standard
            );
        }
        catch (CronFormatException error)
        {
            throw Refuse($"which is not valid. {error.Message}");
        }
        if (expression.GetNextOccurrence(DateTimeOffset.UtcNow, zone) is null)
            throw Refuse("which never occurs. Check its day and month.");

        ArgumentException Refuse(string why) =>
            new($"The schedule \"{name}\" has the cron expression \"{cron}\", {why}", nameof(cron));
    }

    public string Cron { get; }
    public string TimeZone { get; }

    /// <summary>The first occurrence after that time.</summary>
    public DateTimeOffset Next(DateTimeOffset after) =>
        expression.GetNextOccurrence(after, zone)!.Value.ToUniversalTime();

    /// <summary>The last occurrence after one time and up to another. It bisects, because a long downtime has many.</summary>
    public DateTimeOffset? Latest(DateTimeOffset after, DateTimeOffset until)
    {
        DateTimeOffset? found = null;
        for (var (low, high) = (after, until); low < high; )
        {
            var middle = low.AddTicks((high - low).Ticks / 2);
            if (Next(middle) is var next && next <= until)
                found = low = next;
            else
                high = middle;
        }
        return found;
    }

    // What Cronos and Node's croner read alike.
    [GeneratedRegex(
        $@"^(({Field}) ){{2,3}}({Field}|L) ({Field}) ({Field}|{Value}(L|#[1-5]))\z",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant
    )]
    private static partial Regex Form();
}
