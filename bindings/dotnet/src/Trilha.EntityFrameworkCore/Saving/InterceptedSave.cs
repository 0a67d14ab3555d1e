using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Tells what the application's interceptors add to one save.</summary>
/// <param name="firstNumber">The number of the next message when they got the save.</param>
/// <param name="rows">The rows to watch.</param>
internal sealed class InterceptedSave(long firstNumber, IEnumerable<IUpdateEntry> rows)
{
    private readonly Dictionary<IUpdateEntry, (IProperty Property, object? Value)[]> handed = rows.Distinct()
        .ToDictionary(row => row, ValuesOf);

    public long FirstNumber => firstNumber;

    /// <summary>Each begins at the value that the interceptors got.</summary>
    public List<PropertyChange> ChangesOf(IUpdateEntry row) =>
        [
            .. (handed.GetValueOrDefault(row) ?? [])
                .Where(each => !EntityChange.Holds(row, each.Property, each.Value))
                .Select(each => new PropertyChange(each.Property, each.Value, row.GetCurrentValue(each.Property))),
        ];

    private static (IProperty, object?)[] ValuesOf(IUpdateEntry row) =>
        [
            .. row
                .EntityType.GetFlattenedProperties()
                .Where(EntityChange.IsSetByCode)
                .Select(property => (property, EntityChange.Copy(row, property))),
        ];
}
