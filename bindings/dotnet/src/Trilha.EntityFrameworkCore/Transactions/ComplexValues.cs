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
        copy.AddComplexProperties(entry.Metadata, entry.Entity);
        return copy;
    }

    public bool Matches(ComplexValues? other) =>
        other?.values.Count == values.Count && values.Zip(other.values, AreEqual).All(equal => equal);

    private static bool AreEqual(
        (IProperty? Property, object? Value) old,
        (IProperty? Property, object? Value) present
    ) =>
        old.Property == present.Property
        && (old.Property?.GetValueComparer().Equals(old.Value, present.Value) ?? Equals(old.Value, present.Value));

    private void AddComplexProperties(ITypeBase type, object owner)
    {
        foreach (var complex in type.GetComplexProperties().Where(complex => !complex.IsShadowProperty()))
        {
            List<object>? parts = complex.GetGetter().GetClrValue(owner) switch
            {
                null => null,
                IEnumerable elements when complex.IsCollection => [.. elements.OfType<object>()],
                var single => [single],
            };
            values.Add((null, parts?.Count));
            foreach (var part in parts ?? [])
                AddPart(complex.ComplexType, part);
        }
    }

    private void AddPart(IComplexType type, object part)
    {
        foreach (var property in type.GetProperties().Where(property => !property.IsShadowProperty()))
            values.Add((property, property.GetValueComparer().Snapshot(property.GetGetter().GetClrValue(part))));
        AddComplexProperties(type, part);
    }
}
