using System.Reflection;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Shows mappers the values that the database generated. EF Core copies them into entities only after the save has succeeded, so disposing takes them out again.</summary>
internal sealed class GeneratedValues : IDisposable
{
    private readonly Stack<(MemberInfo Member, object Owner, object? Value)> replaced = [];

    public void Show(IEnumerable<IUpdateEntry> entries)
    {
        foreach (var entry in entries)
            Show(entry, entry.EntityType, entry.ToEntityEntry().Entity);
    }

    public void Dispose()
    {
        while (replaced.TryPop(out var old))
            Set(old.Member, old.Owner, old.Value);
    }

    // The field is preferred, because a setter may validate or notify.
    private static MemberInfo? MemberOf(IPropertyBase property) =>
        property.IsIndexerProperty()
            ? null
            : property.FieldInfo
                ?? (MemberInfo?)(property.PropertyInfo is { CanWrite: true } writable ? writable : null);

    private static object? Get(MemberInfo member, object owner) =>
        member is FieldInfo field ? field.GetValue(owner) : ((PropertyInfo)member).GetValue(owner);

    private static void Set(MemberInfo member, object owner, object? value)
    {
        if (member is FieldInfo field)
            field.SetValue(owner, value);
        else
            ((PropertyInfo)member).SetValue(owner, value);
    }

    private void Show(IUpdateEntry entry, ITypeBase type, object owner)
    {
        foreach (
            var property in type.GetProperties()
                .Where(property => property.ValueGenerated != ValueGenerated.Never || property.IsForeignKey())
        )
        {
            if (MemberOf(property) is { } member)
                Replace(member, owner, entry.GetCurrentValue(property));
        }
        foreach (var complex in type.GetComplexProperties().Where(complex => !complex.IsCollection))
        {
            if (MemberOf(complex) is not { } member || Get(member, owner) is not { } value)
                continue;
            Show(entry, complex.ComplexType, value);
            Replace(member, owner, value); // a struct was changed in a copy
        }
    }

    private void Replace(MemberInfo member, object owner, object? value)
    {
        var old = Get(member, owner);
        if (Equals(old, value))
            return;
        Set(member, owner, value);
        replaced.Push((member, owner, old));
    }
}
