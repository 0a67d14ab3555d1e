using System.Text.RegularExpressions;

namespace Trilha;

/// <summary>Finds the locks in statements, by the expression that one schema's inbox_lock_pattern() returns. It is thread-safe.</summary>
internal sealed class LockPattern(TimeProvider clock)
{
    private static readonly TimeSpan Lifetime = TimeSpan.FromMinutes(1);

    private volatile Regex? expression;
    private long askedAt;

    /// <summary>Whether the caller must ask the database, and pass its answer to <see cref="Update"/>. Others use the former answer meanwhile.</summary>
    public bool TakeRefresh()
    {
        var last = Volatile.Read(ref askedAt);
        return expression is null
            || (
                clock.GetElapsedTime(last) >= Lifetime
                && Interlocked.CompareExchange(ref askedAt, clock.GetTimestamp(), last) == last
            );
    }

    public void Update(string pattern)
    {
        Volatile.Write(ref askedAt, clock.GetTimestamp());
        if (expression?.ToString() != pattern)
            expression = new(pattern, RegexOptions.IgnoreCase | RegexOptions.CultureInvariant | RegexOptions.Compiled);
    }

    /// <summary>Returns the words of the statement's first lock, or null. The other matches are strings, quoted names and comments.</summary>
    public string? FindIn(string statement)
    {
        for (var match = expression!.Match(statement); match.Success; match = match.NextMatch())
        {
            if (match.Groups[1] is { Success: true, Value: var words })
                return words.Trim(' ', '"', ';', '(', '\r', '\n');
        }
        return null;
    }
}
