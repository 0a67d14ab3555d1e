using System.Collections;
using System.Collections.Frozen;
using System.Text.Json;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Knows which original values PostgreSQL can compare with their columns.</summary>
internal static class ComparableColumns
{
    // By the first word of the type's name. Others have no equality, as json and xml, or a loose one, as box.
    private static readonly FrozenSet<string> Types = (
        "bigint bit bool boolean bytea char character cidr citext date daterange decimal double float4 float8 hstore inet int int2 int4 int4range int8 int8range "
        + "integer interval jsonb ltree macaddr money numeric numrange real smallint text time timestamp timestamptz timetz tsrange tstzrange uuid varbit varchar"
    )
        .Split(' ')
        .ToFrozenSet(StringComparer.OrdinalIgnoreCase);

    public static bool CanCompare(IUpdateEntry read, IProperty property, RelationalTypeMapping mapping)
    {
        var name = mapping.StoreType.AsSpan();
        var isEnum =
            (Nullable.GetUnderlyingType(property.ClrType) ?? property.ClrType).IsEnum && mapping.Converter is null;
        if (
            !isEnum
            && !Types
                .GetAlternateLookup<ReadOnlySpan<char>>()
                .Contains(name.IndexOfAny(" ([") is >= 0 and var end ? name[..end] : name)
        )
            return false;
        // A property that queries leave out has its type's default as its original.
        if (!read.CanHaveOriginalValue(property) || !property.IsAutoLoaded)
            return false;
        var original = read.GetOriginalValue(property);
        if (MayStandForNull(property, original))
            return false;
        try
        {
            return CanSend(original, mapping);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return false; // the converter refuses an old value, or the document is disposed
        }
    }

    /// <summary>The members of a complex value that was null have their types' defaults as originals, and NULL in their columns.</summary>
    public static bool MayStandForNull(IProperty property, object? value) =>
        value is ValueType && IsInOptionalValue(property) && value.Equals(Activator.CreateInstance(property.ClrType));

    public static object? StoredForm(IProperty property, object? value) =>
        (property.GetTypeMapping().Converter is { } converter ? converter.ConvertToProvider(value) : value) switch
        {
            JsonDocument document => document.RootElement.GetRawText(),
            JsonElement element => element.GetRawText(),
            var stored => stored,
        };

    /// <summary>Also compares the stored forms, because each read makes a new object, and one without a comparer equals only itself.</summary>
    public static bool AreEqual(IProperty property, object? first, object? second) =>
        property.GetValueComparer().Equals(first, second) || HaveSameStoredForm(property, first, second);

    /// <summary>Copies a value, through its converter if its comparer does not.</summary>
    public static object? Copy(IProperty property, object? value) =>
        value is null ? null
        : !IsUncopied(property, value) ? property.GetValueComparer().Snapshot(value)
        : property.GetTypeMapping().Converter is { } converter
            ? converter.ConvertFromProvider(converter.ConvertToProvider(value))
        : (value as Array)?.Clone() ?? value;

    /// <summary>Returns false if the entry does not know which value it was read with.</summary>
    public static bool TryGetOriginal(IUpdateEntry read, IProperty property, out object? original)
    {
        original = null;
        if (!read.CanHaveOriginalValue(property) || !property.IsAutoLoaded)
            return false;
        try
        {
            original = read.GetOriginalValue(property);
            _ = StoredForm(property, original);
            // The handler may have changed it in place, and then have assigned a clone so that EF Core notices.
            return !IsUncopied(property, original) || !AreEqual(property, original, read.GetCurrentValue(property));
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return false; // the converter refuses an old value, or the document is disposed
        }
    }

    /// <summary>Hashes a value so that equal values of two calls have the same hash, even if the converter encrypts.</summary>
    public static void AddValue(ref HashCode hash, IProperty property, object? value)
    {
        var form = HaveSameStoredForm(property, value, value) ? StoredForm(property, value) : value;
        if (form is null or ValueType or string or Array)
            Add(ref hash, form);
        else
            hash.Add(property.GetValueComparer().GetHashCode(value!));
    }

    /// <summary>Without a comparer that copies it, an object that was changed in place is its own original.</summary>
    public static bool MayHaveLostOriginal(IUpdateEntry read, IUpdateEntry written, IProperty property) =>
        read.GetOriginalValue(property) is not (null or string or ValueType) and var original
        && ReferenceEquals(original, written.GetCurrentValue(property));

    /// <summary>Hashes the stored form, because an array or an object is a new instance in each call.</summary>
    public static void AddOriginal(ref HashCode hash, IUpdateEntry read, IProperty property)
    {
        var value = read.GetOriginalValue(property);
        Add(
            ref hash,
            property.GetTypeMapping().Converter is { } converter ? converter.ConvertToProvider(value) : value
        );
    }

    private static bool IsUncopied(IProperty property, object? value) =>
        value is not (null or string or ValueType or JsonDocument)
        && ReferenceEquals(value, property.GetValueComparer().Snapshot(value));

    private static bool HaveSameStoredForm(IProperty property, object? first, object? second) =>
        StructuralComparisons.StructuralEqualityComparer.Equals(
            StoredForm(property, first),
            StoredForm(property, second)
        );

    private static bool CanSend(object? original, RelationalTypeMapping mapping)
    {
        if (mapping.Converter is not { } converter)
            return original is not JsonDocument { RootElement.ValueKind: JsonValueKind.Undefined };
        var type = mapping.StoreType;
        return converter.ConvertToProvider(original) switch
        {
            // A converter that encrypts gives another result each time.
            (string or byte[]) and var stored => StructuralComparisons.StructuralEqualityComparer.Equals(
                stored,
                converter.ConvertToProvider(original)
            ),
            // A converter may give a time that it reads a kind or an offset that Npgsql refuses to write.
            DateTime time when IsStrictTimestamp(type) => (time.Kind == DateTimeKind.Utc)
                == (
                    type.Contains("tz", StringComparison.OrdinalIgnoreCase)
                    || type.Contains("with time", StringComparison.OrdinalIgnoreCase)
                ),
            DateTimeOffset time when IsStrictTimestamp(type) => time.Offset == TimeSpan.Zero,
            _ => true,
        };
    }

    private static bool IsStrictTimestamp(string type) =>
        type.StartsWith("timestamp", StringComparison.OrdinalIgnoreCase)
        && !(AppContext.TryGetSwitch("Npgsql.EnableLegacyTimestampBehavior", out var isLegacy) && isLegacy);

    private static bool IsInOptionalValue(IPropertyBase member) =>
        member.DeclaringType is IComplexType { ComplexProperty: var holder }
        && (holder.IsNullable || IsInOptionalValue(holder));

    private static void Add(ref HashCode hash, object? value)
    {
        if (value is byte[] bytes)
            hash.AddBytes(bytes);
        else if (value is IEnumerable items and not string)
        {
            foreach (var item in items)
                Add(ref hash, item);
        }
        else if (value is ValueType and not JsonElement)
            hash.Add(value);
        else
            hash.Add((value is JsonDocument document ? document.RootElement : value)?.ToString());
    }
}
