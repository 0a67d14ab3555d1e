using System.Collections;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Trilha;

/// <summary>A deep copy of an entity's complex properties and collections, which EF Core cannot always restore.</summary>
internal sealed class ComplexValues
{
    // A value without a property is the number of objects in a complex property, or null.
    private readonly List<(IProperty? Property, object? Value)> values = [];

    /// <summary>Returns null if the entity has no complex property.</summary>
    public static ComplexValues? Of(EntityEntry entry)
    {
        if (!entry.Metadata.GetComplexProperties().Any())
            return null;
        ComplexValues copy = new();
        copy.AddComplexProperties(entry.Metadata, entry.Entity, isWanted: true);
        return copy;
    }

    /// <summary>Leaves out the values that are in no collection.</summary>
    public static ComplexValues OfCollections(IEntityType type, object entity)
    {
        ComplexValues copy = new();
        copy.AddComplexProperties(type, entity, isWanted: false);
        return copy;
    }

    public bool Matches(ComplexValues? other) =>
        other?.values.Count == values.Count && values.Zip(other.values, AreEqual).All(equal => equal);

    public bool MatchesButForStamps(ComplexValues? other) =>
        other?.values.Count == values.Count
        && values
            .Zip(other.values, (old, present) => AreEqual(old, present) || IsStamp(old, present))
            .All(same => same);

    private static bool IsStamp(
        (IProperty? Property, object? Value) old,
        (IProperty? Property, object? Value) present
    ) =>
        old.Property is { } property
        && property == present.Property
        && new PropertyChange(property, old.Value, present.Value).IsStamp;

    private static bool AreEqual(
        (IProperty? Property, object? Value) old,
        (IProperty? Property, object? Value) present
    ) =>
        old.Property == present.Property
        && (old.Property?.GetValueComparer().Equals(old.Value, present.Value) ?? Equals(old.Value, present.Value));

    private void AddComplexProperties(ITypeBase type, object owner, bool isWanted)
    {
        foreach (var complex in type.GetComplexProperties().Where(complex => !complex.IsShadowProperty()))
        {
            var value = complex.GetGetter().GetClrValue(owner);
            List<object>? parts = value switch
            {
                null => null,
                IEnumerable elements when complex.IsCollection => [.. elements.OfType<object>()],
                var single => [single],
            };
            if (isWanted || complex.IsCollection)
                values.Add((null, parts?.Count));
            foreach (var part in parts ?? [])
                AddPart(complex.ComplexType, part, isWanted || complex.IsCollection);
        }
    }

    private void AddPart(IComplexType type, object part, bool isWanted)
    {
        foreach (var property in type.GetProperties().Where(property => isWanted && !property.IsShadowProperty()))
            values.Add((property, property.GetValueComparer().Snapshot(property.GetGetter().GetClrValue(part))));
        AddComplexProperties(type, part, isWanted);
    }
}
