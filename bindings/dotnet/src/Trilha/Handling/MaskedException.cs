using System.Data.Common;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;

namespace Trilha;

/// <summary>An exception for the log: the original's types and stacks, and its messages without the words of a payload.</summary>
internal sealed partial class MaskedException : Exception
{
    private const int MessageLengthMax = 2000,
        ShortestPart = 3,
        SqlStateLength = 5;

    // The runtime's texts for common bugs hold no data. Masking them would only show which words the payload has.
    private static readonly HashSet<string> FixedMessages =
    [
        "Object reference not set to an instance of an object.",
        "Nullable object must have a value.",
        "Index was outside the bounds of the array.",
        "Attempted to divide by zero.",
        "Sequence contains no elements",
        "Sequence contains no elements.",
        "The method or operation is not implemented.",
        "An error occurred while saving the entity changes. See the inner exception for details.",
    ];

    private MaskedException(Exception original, Func<string, string> mask)
        : base(
            Describe(original, mask),
            original.InnerException is { } inner ? new MaskedException(inner, mask) : null
        ) => StackTrace = original.StackTrace;

    public override string? StackTrace { get; }

    /// <summary>Returns what the module's log may hold of a failure: the original only if its context allows sensitive data there.</summary>
    public static Exception ForLog(
        Exception original,
        ReadOnlySpan<byte> payload,
        Producer owner,
        IServiceProvider scope
    )
    {
        var allowed = owner.Module.Database.LogsSensitiveData(scope);
        if (allowed == true)
            return original;
        if (allowed == false && owner.Host.IsFirstReport((nameof(MaskedException), owner.Module.Name)))
            owner.Host.Logger.ExceptionsAreMasked(owner.Module.ContextType.Name);
        return Of(original, payload);
    }

    public static MaskedException Of(Exception original, ReadOnlySpan<byte> payload)
    {
        var values = ValuesOf(payload);
        var words = Words().Matches(values).Select(word => word.Value).ToHashSet(StringComparer.OrdinalIgnoreCase);
        var digits = string.Concat(values.Where(letter => char.IsDigit(letter) || letter == '\n'));
        return new(original, text =>
            Words()
                .Replace(text[..Math.Min(text.Length, MessageLengthMax)], word =>
                    IsQuoted(word.Value) ? "***" : word.Value
                )
        );

        // Parts count too, because code shortens values, and adds or removes the punctuation of numbers.
        bool IsQuoted(string word) =>
            words.Contains(word)
            || (word.Length >= ShortestPart && digits.Contains(word, StringComparison.Ordinal))
            || (word.Length > ShortestPart && values.Contains(word, StringComparison.OrdinalIgnoreCase));
    }

    public override string ToString() =>
        InnerException is null
            ? $"{Message}\n{StackTrace}"
            : $"{Message}\n ---> {InnerException}\n   --- End of inner exception stack trace ---\n{StackTrace}";

    private static string Describe(Exception error, Func<string, string> mask)
    {
        var state = error is DbException { SqlState: { Length: SqlStateLength } code } ? $" (SQLSTATE {code})" : "";
        var message = FixedMessages.Contains(error.Message) ? error.Message : mask(error.Message);
        return $"{error.GetType().FullName}: {message}{state}";
    }

    private static string ValuesOf(ReadOnlySpan<byte> payload)
    {
        StringBuilder values = new();
        try
        {
            for (Utf8JsonReader reader = new(payload); reader.Read(); )
            {
                // A member's name is data if it cannot be a property's, as in a dictionary of addresses.
                if (
                    reader.TokenType is not (JsonTokenType.String or JsonTokenType.Number or JsonTokenType.PropertyName)
                )
                    continue;
                var raw = Encoding.UTF8.GetString(reader.ValueSpan);
                if (reader.TokenType == JsonTokenType.PropertyName && Identifier().IsMatch(raw))
                    continue;
                values.Append(raw).Append('\n');
                if (reader.ValueIsEscaped)
                    values.Append(reader.GetString()).Append('\n');
            }
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            values.Append(Encoding.UTF8.GetString(payload));
        }
        return values.ToString();
    }

    [GeneratedRegex(@"[\p{L}\p{M}]+|\p{N}+")]
    private static partial Regex Words();

    [GeneratedRegex(@"^[a-z$][A-Za-z_]*\z")]
    private static partial Regex Identifier();
}
