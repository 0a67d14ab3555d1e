using System.Globalization;
using System.Text.Json.Nodes;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Names the rows that <see cref="RootLock"/> locks: those of entities that have a message and no write.</summary>
internal static class RootRows
{
    /// <summary>Returns null if there is none. All saves list them in the same order.</summary>
    public static string? ToJson(IEnumerable<PendingMessage> messages, IList<IUpdateEntry> saved, bool repeats)
    {
        var rows = messages
            .Where(message => message.Headers!.DueAt is null)
            .Select(message => message.Source?.Entry)
            .OfType<IUpdateEntry>()
            .Except(saved)
            .Select(Describe)
            .OfType<string>()
            .Order(StringComparer.Ordinal)
            .ToList();
        return rows.Count == 0
            ? null
            : $$"""{"repeats":{{(repeats ? "true" : "false")}},"rows":[{{string.Join(',', rows)}}]}""";
    }

    private static string? Describe(IUpdateEntry entry)
    {
        if (entry.EntityType.GetTableMappings().FirstOrDefault()?.Table is not { } table)
            return null;
        JsonObject key = [];
        foreach (var property in entry.EntityType.FindPrimaryKey()!.Properties)
        {
            if (
                table.FindColumn(property) is not { } column
                || Format(entry.GetCurrentProviderValue(property)) is not { } text
            )
                return null;
            key[column.Name] = text;
        }
        return new JsonObject
        {
            ["schema"] = table.Schema,
            ["table"] = table.Name,
            ["key"] = key,
        }.ToJsonString();
    }

    // Only the driver knows how PostgreSQL spells other types, so their rows are not locked.
    private static string? Format(object? value) =>
        value switch
        {
            string or Guid or byte or short or int or long or decimal => Convert.ToString(
                value,
                CultureInfo.InvariantCulture
            ),
            DateOnly or DateTime or DateTimeOffset => ((IFormattable)value).ToString("O", CultureInfo.InvariantCulture),
            byte[] bytes => @"\x" + Convert.ToHexString(bytes),
            _ => null,
        };
}
