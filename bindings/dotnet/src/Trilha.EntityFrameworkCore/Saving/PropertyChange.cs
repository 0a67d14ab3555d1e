using System.Globalization;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>One property of an <see cref="EntityChange"/>.</summary>
internal sealed record PropertyChange(IProperty Property, object? Before, object? After)
{
    private static readonly TimeSpan StampAgeMax = TimeSpan.FromMinutes(1);

    /// <summary>The value that means "no change": the old one, or the row's after a reload.</summary>
    public object? Base { get; init; } = Before;

    /// <summary>Whether it is a version or the present time, which every attempt sets again.</summary>
    public bool IsStamp { get; init; } = IsVersion(Property, Before, After) || IsNow(After);

    public bool IsNumber => NumberOf(After) is not null;

    public bool IsHeldBy(IUpdateEntry entry) => EntityChange.Holds(entry, Property, After);

    public bool IsWrittenBy(IUpdateEntry entry) => entry.EntityState == EntityState.Added || entry.IsModified(Property);

    /// <summary>Whether the entity adds the same amount or text to another original value.</summary>
    public bool IsRecomputedIn(IUpdateEntry entry)
    {
        if (!EntityChange.HasNewValue(entry, Property))
            return false;
        var (original, current) = (entry.GetOriginalValue(Property), entry.GetCurrentValue(Property));
        if (Before is string before && After is string after && after.StartsWith(before, StringComparison.Ordinal))
            return Equals(current, original + after[before.Length..]);
        return NumberOf(After) - NumberOf(Before) is { } step
            && NumberOf(current) - NumberOf(original) is { } again
            && Math.Abs(again - step) <= Math.Abs(step) * 1e-6;
    }

    /// <summary>Returns null if the row has the value already, because another writer stored the same.</summary>
    public ChangeExtent? ExtentIn(IUpdateEntry entry, Overwriting overwriting, bool wasReset)
    {
        var isWritten =
            IsWrittenBy(entry)
            && (wasReset || entry.EntityState == EntityState.Added || EntityChange.HasNewValue(entry, Property));
        var isAtBase = EntityChange.Holds(entry, Property, Base);
        // A foreign key to a new row has another temporary value in each attempt.
        if (IsHeldBy(entry) || entry.HasTemporaryValue(Property))
        {
            if (isAtBase || (!isWritten && !wasReset))
                return null;
            return isWritten ? ChangeExtent.Whole : ChangeExtent.Nothing;
        }
        if (isAtBase || !isWritten)
            return ChangeExtent.Nothing;
        if (overwriting == Overwriting.Continues)
            return ChangeExtent.Whole;
        if (overwriting == Overwriting.Undoes && (IsStamp || !IsRecomputedIn(entry)))
            return ChangeExtent.Nothing;
        return IsStamp ? ChangeExtent.Restamped : ChangeExtent.Part;
    }

    // A status or an amount may be a concurrency token too.
    private static bool IsVersion(IProperty property, object? before, object? after) =>
        property.IsConcurrencyToken
        && after switch
        {
            int or long or uint or ulong or short => NumberOf(after) - NumberOf(before) == 1,
            string text => Guid.TryParse(text, out _),
            _ => after is not (null or Enum or bool or decimal or double),
        };

    public static bool IsNow(object? value) =>
        value switch
        {
            DateTime time => (time - DateTime.UtcNow).Duration() < StampAgeMax
                || (time - DateTime.Now).Duration() < StampAgeMax,
            DateTimeOffset time => (time - DateTimeOffset.UtcNow).Duration() < StampAgeMax,
            _ => false,
        };

    private static double? NumberOf(object? value) =>
        value is byte or short or int or long or uint or ulong or float or double or decimal
            ? Convert.ToDouble(value, CultureInfo.InvariantCulture)
            : null;
}
