using System.Collections;
using System.Collections.Concurrent;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace Trilha;

/// <summary>A member that differs between a message and its copy. The path holds no value, not even a dictionary's key.</summary>
/// <param name="Path">Below the message, such as <c>.Lines.Total</c>.</param>
internal sealed record Difference(string Path)
{
    public static readonly Difference Here = new("");

    /// <summary>JSON replaces half of a surrogate pair, as a cut through an emoji leaves it.</summary>
    public static Difference Of(object value) =>
        value is string text && Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(text)) != text
            ? new(" (text that is cut inside a character; cut it with StringInfo)")
            : Here;

    public Difference In(string member) => this with { Path = $".{member}{Path}" };
}

/// <summary>Compares a real message with what a handler would read from its payload.</summary>
/// <remarks>A value has a contract if it is written as JSON. A comparison returns the first loss.</remarks>
internal sealed class ReadBack(bool comparesComputed)
{
    // A private field can lead to any number of objects. The payload's size limits the rest.
    private const int UnwrittenValuesMax = 10_000;
    private const int DepthMax = 128;

    private readonly List<object> ancestors = [];
    private int unwrittenValues;

    /// <param name="message">The original.</param>
    /// <param name="contract">That of its declared type.</param>
    /// <param name="payload">Its JSON.</param>
    /// <param name="isHandledHere">Whether a handler is known to read this class. Other receivers get a computed property as the payload has it.</param>
    public static Difference? Find(object message, JsonTypeInfo contract, string payload, bool isHandledHere)
    {
        object? copy = null;
        try
        {
            copy = JsonSerializer.Deserialize(payload, contract);
            return new ReadBack(isHandledHere).Compare(message, copy, contract);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // Another receiver may have a class of its own, but none can tell a union's cases apart if their JSON is alike.
            return
                copy is null
                && (
                    isHandledHere
                    || (error is JsonException && error.Message.Contains("union type", StringComparison.Ordinal))
                )
                ? throw new InvalidOperationException(
                    $"{contract.Type.Name} cannot be sent: a handler could not read it back, for the reason in the inner exception. "
                        + "Give each case of a union a property of its own, or add a converter with UseJson.",
                    error
                )
                : null;
        }
    }

    private static bool Implements(object value, Type generic) =>
        Array.Exists(value.GetType().GetInterfaces(), each =>
            each.IsGenericType && each.GetGenericTypeDefinition() == generic
        );

    private static bool? AreEqualScalars(object sent, object read) =>
        (sent, read) switch
        {
            // A local time that the clock skips is read as the same instant.
            (DateTime first, DateTime second) => first == second || first.ToUniversalTime() == second.ToUniversalTime(),
            (Uri first, Uri second) => first.OriginalString == second.OriginalString,
            (byte[] first, byte[] second) => first.AsSpan().SequenceEqual(second),
            (string, not string) => null,
            (string or Enum, _) => sent.Equals(read),
            (IComparable, _) when StateField.AllOf(sent.GetType()).Count == 0 => sent.Equals(read),
            _ => null,
        };

    // What is computed from a value that the application's converter has changed, changes with it.
    private static bool IsConverted(object sent, object read, MemberMap members) =>
        Array.Exists(members.Converted, get => !Equals(get(sent), get(read)));

    // A member of the type object arrives as JSON, which only its value's class can show to be whole.
    private static Difference? FindInUntyped(object value, JsonSerializerOptions options, int depth = 0)
    {
        if (MessageShape.FindLoss(value.GetType(), options, isRead: false) is { } lost)
            return new(lost);
        var items = value is IDictionary entries ? entries.Values : value as ICollection;
        if (items is null || depth > DepthMax || options.GetTypeInfo(value.GetType()).ElementType != typeof(object))
            return null;
        return items
            .OfType<object>()
            .Select(item => FindInUntyped(item, options, depth + 1))
            .FirstOrDefault(found => found is not null);
    }

    private Difference? Compare(object? sent, object? read, JsonTypeInfo? contract)
    {
        if (ReferenceEquals(sent, read) || sent is JsonElement or JsonNode or JsonDocument)
            return null;
        if (contract?.Type == typeof(object) && sent is not null)
            return FindInUntyped(sent, contract.Options);
        if (sent is not null && read is not null && AreEqualScalars(sent, read) is { } equal)
            return equal ? null : Difference.Of(sent);
        if (
            IsAncestor(sent)
            || ancestors.Count > DepthMax
            || (contract is null && ++unwrittenValues > UnwrittenValuesMax)
        )
            return null;
        if (sent is null || read is null)
            return Difference.Here;
        if (contract?.Kind == JsonTypeInfoKind.None)
            return null;
        if (contract?.UnionDeconstructor is { } open)
        {
            var ((sentCase, sentValue), (readCase, readValue)) = (open(sent), open(read));
            if (sentCase != readCase)
                return Difference.Here;
            return sentCase is not null && MemberMap.ContractOf(sentCase, contract.Options) is { } held
                ? Compare(sentValue, readValue, held)
                : null;
        }
        ancestors.Add(sent);
        var difference =
            sent is IEnumerable sentItems && read is IEnumerable readItems
                ? CompareCollections(sentItems, readItems, contract)
                : CompareObjects(sent, read, contract);
        ancestors.RemoveAt(ancestors.Count - 1);
        return difference;
    }

    private bool IsAncestor(object? value)
    {
        foreach (var ancestor in ancestors)
        {
            if (ReferenceEquals(ancestor, value))
                return true;
        }
        return false;
    }

    private Difference? CompareObjects(object sent, object read, JsonTypeInfo? contract)
    {
        var type = read.GetType();
        if (sent.GetType() != type && !(sent.GetType().Assembly.IsDynamic && type.IsInstanceOfType(sent)))
            return new(MessageShape.Subtype(sent.GetType()));
        if (contract?.Kind != JsonTypeInfoKind.Object)
            return CompareMembers(sent, read, MemberMap.Of(type));
        return CompareMembers(
            sent,
            read,
            MemberMap.Of(contract.Type == type ? contract : contract.Options.GetTypeInfo(type))
        );
    }

    private Difference? CompareMembers(object sent, object read, MemberMap members)
    {
        if (members.IsOpaque && sent.ToString() != read.ToString())
            return Difference.Here;
        var found = CompareGetters(sent, read, members.Carried);
        var showsPrivateState = false;
        foreach (var state in members.Uncarried)
        {
            if (Compare(state.Field.GetValue(sent), state.Field.GetValue(read), null) is not { } difference)
                continue;
            showsPrivateState = true;
            if (state.HoldsValue)
                found ??= difference.In(state.Name);
        }
        if (showsPrivateState || (comparesComputed && members.Computed.Length > 0 && !IsConverted(sent, read, members)))
            found ??= CompareGetters(sent, read, members.Computed, mayThrow: true);
        return showsPrivateState ? found ?? CompareGetters(sent, read, members.Unwritten, mayThrow: true) : found;
    }

    private Difference? CompareGetters(object sent, object read, Member[] members, bool mayThrow = false)
    {
        Difference? found = null;
        foreach (var (name, get, contract) in members)
        {
            try
            {
                // A getter that reads the clock or makes an id differs from itself too.
                var value = get(sent);
                if (Compare(value, get(read), contract) is { } difference && IsSteady(value, get(sent), contract))
                    found ??= difference.In(name);
            }
            catch (Exception error) when (mayThrow && error is not OutOfMemoryException)
            {
                // It gives a handler no wrong value either.
            }
        }
        return found;
    }

    private bool IsSteady(object? first, object? second, JsonTypeInfo? contract) =>
        contract?.Type == typeof(object) || Compare(first, second, contract) is null;

    private Difference? CompareCollections(IEnumerable sent, IEnumerable read, JsonTypeInfo? contract)
    {
        var own =
            sent.GetType() == read.GetType() && StateField.AllOf(read.GetType()).Count > 0 && contract is not null
                ? CompareMembers(sent, read, MemberMap.Of(read.GetType()))
                : null;
        var item = contract?.ElementType is { } element ? MemberMap.ContractOf(element, contract.Options) : null;
        // Enumerating a query again would run it again.
        if (
            (contract is not null && item is null)
            || (sent is not ICollection && !Implements(sent, typeof(IReadOnlyCollection<>)))
        )
            return own;
        if (sent is IDictionary sentEntries && read is IDictionary readEntries)
            return own ?? CompareEntries(sentEntries, readEntries, contract, item);
        if (contract?.Kind == JsonTypeInfoKind.Dictionary)
            return own;
        var found = CompareItems(sent, read, item);
        if (
            found is not null
            && (Implements(read, typeof(ISet<>)) || read.GetType().Name == typeof(ConcurrentBag<>).Name)
        )
            found = CompareItems(Sorted(sent), Sorted(read), item);
        return own ?? found;

        IEnumerable Sorted(IEnumerable set) =>
            set.Cast<object?>()
                .OrderBy(
                    each => item is null ? $"{each}" : JsonSerializer.Serialize(each, item),
                    StringComparer.Ordinal
                );
    }

    private Difference? CompareItems(IEnumerable sent, IEnumerable read, JsonTypeInfo? item)
    {
        using var copies = read.Cast<object?>().GetEnumerator();
        foreach (var original in sent)
        {
            if ((copies.MoveNext() ? Compare(original, copies.Current, item) : Difference.Here) is { } found)
                return found;
        }
        return copies.MoveNext() ? Difference.Here : null;
    }

    private Difference? CompareEntries(IDictionary sent, IDictionary read, JsonTypeInfo? contract, JsonTypeInfo? item)
    {
        // The application's key policy or converter may change a key.
        var keepsKeys =
            contract is { KeyType: { } key, Options: { DictionaryKeyPolicy: null } options }
            && key != typeof(object)
            && MemberMap.ContractOf(key, options) is not null;
        var found = sent.Count == read.Count ? null : Difference.Here;
        foreach (DictionaryEntry entry in sent)
        {
            if (read.Contains(entry.Key))
                found ??= Compare(entry.Value, read[entry.Key], item);
            else if (keepsKeys)
                return Difference.Here;
        }
        return found;
    }
}
