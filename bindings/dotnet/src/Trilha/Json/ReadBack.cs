using System.Collections;
using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Trilha;

/// <summary>Compares a real message, field by field, with what a handler would read from its payload.</summary>
internal sealed class ReadBack
{
    // A private field can lead to any number of objects.
    private const int DepthMax = 64;
    private const int ItemsMax = 100;
    private const int ValuesMax = 10_000;

    private readonly HashSet<object> visited = new(ReferenceEqualityComparer.Instance);
    private readonly HashSet<string> lost = [];
    private readonly JsonSerializerOptions options;
    private int values;

    private ReadBack(JsonSerializerOptions options) => this.options = options;

    /// <summary>Names the members that differ. A name holds no value, not even a dictionary's key.</summary>
    public static IReadOnlyCollection<string> FindLosses(
        object message,
        Type type,
        string payload,
        JsonSerializerOptions options
    )
    {
        ReadBack comparison = new(options);
        try
        {
            var copy = JsonSerializer.Deserialize(payload, type, options);
            FillCaches(copy, type, options);
            comparison.Compare(message, copy, type.Name, 0);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The save goes on, because the receiver may read the payload with a class of its own.
            comparison.lost.Add($"{type.Name} (reading it throws {error.GetType().Name})");
        }
        return comparison.lost;
    }

    public static string Subtype(string path, Type type) => $"{path} (as a {type.Name})";

    // Writing the original ran its getters, and those may have stored their results.
    private static void FillCaches(object? copy, Type type, JsonSerializerOptions options)
    {
        try
        {
            JsonSerializer.Serialize(Stream.Null, copy, type, options);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // A getter failed on lost state, which the comparison names.
        }
    }

    private static bool Implements(object value, Type generic) =>
        Array.Exists(value.GetType().GetInterfaces(), each =>
            each.IsGenericType && each.GetGenericTypeDefinition() == generic
        );

    private void Compare(object? sent, object? read, string path, int depth)
    {
        // A member of the type object arrives as JSON.
        if (ReferenceEquals(sent, read) || read is JsonElement or JsonNode || depth > DepthMax || ++values > ValuesMax)
            return;
        if (
            sent is null
            || read is null
            || (sent is IComparable or Uri && StateField.AllOf(sent.GetType()).Count == 0)
            || sent is Enum
        )
        {
            if (!Equals(sent, read))
                lost.Add(path);
            return;
        }
        if (!visited.Add(sent))
            return;
        var isSameType =
            sent.GetType() == read.GetType()
            || (sent.GetType().Assembly.IsDynamic && read.GetType().IsInstanceOfType(sent));
        if (sent is IEnumerable sentItems && read is IEnumerable readItems)
            CompareItems(sentItems, readItems, path, depth + 1);
        else if (!isSameType)
            lost.Add(Subtype(path, sent.GetType()));
        if (!isSameType)
            return;
        foreach (var state in StateField.AllOf(read.GetType()))
            Compare(state.Field.GetValue(sent), state.Field.GetValue(read), $"{path}.{state.Name}", depth + 1);
    }

    private void CompareItems(IEnumerable sent, IEnumerable read, string path, int depth)
    {
        // Enumerating a query again would run it again.
        if (sent is not ICollection && !Implements(sent, typeof(IReadOnlyCollection<>)))
            return;
        var isUnordered =
            read is IDictionary
            || Implements(read, typeof(ISet<>))
            || read.GetType().Name == typeof(ConcurrentBag<>).Name;
        var (before, after) = (ItemsOf(sent), ItemsOf(read));
        if (before.Count != after.Count)
            lost.Add(path);
        foreach (var (first, second) in before.Zip(after).Take(ItemsMax))
            Compare(first, second, path, depth);

        List<object?> ItemsOf(IEnumerable collection)
        {
            var items = collection.Cast<object?>();
            return
            [
                .. isUnordered
                    ? items.OrderBy(item => JsonSerializer.Serialize(item, options), StringComparer.Ordinal)
                    : items.Take(ItemsMax),
            ];
        }
    }
}
