using System.Collections;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;
using Position = (Microsoft.EntityFrameworkCore.Metadata.IPropertyBase Member, string Ordinals);

namespace Trilha;

/// <summary>The values that one read found in one column: a property's value, or those of a whole ToJson() document. A missing position counts as null.</summary>
internal sealed class MemberValues
{
    private static readonly object Unknown = new();

    // An IUpdateEntry stands for its original value, which Reload() may yet refresh.
    private readonly Dictionary<Position, object?> values = [];

    // Positions in objects that a constructor has put in the place of missing JSON members. Another read may lack them.
    private readonly HashSet<Position> defaults = [];

    public static MemberValues OfProperty(IProperty property, object? valueOrEntry) =>
        new() { values = { [(property, "")] = valueOrEntry } };

    /// <summary>Copies a member of an entity that a query has just created. Pass the entry if the query tracks the entity.</summary>
    public static MemberValues Of(IPropertyBase member, object entity, IUpdateEntry? entry = null)
    {
        MemberValues read = new();
        read.Add(member, ValueIn(entity, member), "", entry, isDefault: false);
        return read;
    }

    /// <summary>The owned navigations and complex properties that have a JSON column each.</summary>
    public static IEnumerable<IPropertyBase> DocumentsOf(IEntityType type) =>
        type.GetNavigations()
            .Where(each => each is { ForeignKey.IsOwnership: true, IsOnDependent: false })
            .Concat<IPropertyBase>(type.GetFlattenedComplexProperties())
            .Where(each => TargetOf(each).IsMappedToJson() && !each.DeclaringType.IsMappedToJson());

    public static string ColumnOf(IPropertyBase document) => TargetOf(document).GetContainerColumnName()!;

    /// <summary>Adds an owned entity of this document. A tracking query links it to its owner only afterwards.</summary>
    public void AddQueried(IUpdateEntry owned, IEnumerable<object?> ordinals) =>
        AddObject(
            owned.EntityType.FindOwnership()!.PrincipalToDependent!,
            TrackedEntities.EntityOf(owned),
            string.Concat(ordinals.Select(each => $"/{each}")),
            owned,
            isDefault: false
        );

    /// <summary>Whether a later read has another value at a position where <paramref name="witness"/>, a third read, agrees with it.</summary>
    public bool DiffersFrom(MemberValues later, MemberValues witness) =>
        values
            .Keys.Union(later.values.Keys)
            .Any(at =>
                later.AgreesWith(witness, at)
                && (later.values.ContainsKey(at) || !defaults.Contains(at))
                && !AgreesWith(later, at)
            );

    /// <summary>Leaves out the values that are new in each read, so that the hash changes only with the row.</summary>
    public void AddTo(ref HashCode hash, MemberValues later, MemberValues witness)
    {
        foreach (var at in values.Keys)
        {
            if (at.Member is not IProperty property)
                hash.Add(at);
            else if (later.values.ContainsKey(at) && later.AgreesWith(witness, at) && TryGet(at, out var value))
                ComparableColumns.AddValue(ref hash, property, value);
        }
    }

    private static ITypeBase TargetOf(IPropertyBase member) =>
        member is IComplexProperty complex ? complex.ComplexType : ((INavigation)member).TargetEntityType;

    private static object? ValueIn(object entity, IPropertyBase member) =>
        (member.DeclaringType is IComplexType type ? ValueIn(entity, type.ComplexProperty) : entity) is { } holder
            ? member.GetGetter().GetClrValue(holder)
            : null;

    // A converter that refuses an old value must not fail the handler's query.
    private static object? CopyOf(IProperty property, object? value)
    {
        try
        {
            _ = ComparableColumns.StoredForm(property, value);
            return ComparableColumns.Copy(property, value);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return Unknown;
        }
    }

    private void Add(IPropertyBase member, object? value, string ordinals, IUpdateEntry? entry, bool isDefault)
    {
        isDefault |= member is INavigation && entry is not null;
        if (member is IProperty property)
            Set((member, ordinals), entry ?? CopyOf(property, value), isDefault);
        else if (!member.IsCollection)
            AddObject(member, value, ordinals, isDefault ? null : entry, isDefault);
        else
        {
            // EF Core numbers the elements of an owned collection from 1.
            foreach (var (index, element) in (value as IEnumerable)?.Cast<object?>().Index() ?? [])
                AddObject(member, element, $"{ordinals}/{index + 1}", null, isDefault);
        }
    }

    private void AddObject(IPropertyBase member, object? value, string ordinals, IUpdateEntry? entry, bool isDefault)
    {
        // The original values of a single complex property do not show whether it was null.
        if (member is INavigation || member.IsCollection)
        {
            if (value is null)
                return;
            Set((member, ordinals), true, isDefault);
        }
        var type = TargetOf(member);
        var owned = (type as IEntityType)
            ?.GetNavigations()
            .Where(each => each.ForeignKey.IsOwnership && !each.IsOnDependent);
        foreach (
            var inner in type.GetProperties().Concat<IPropertyBase>(type.GetComplexProperties()).Concat(owned ?? [])
        )
        {
            if (!inner.IsShadowProperty())
                Add(inner, value is null ? null : inner.GetGetter().GetClrValue(value), ordinals, entry, isDefault);
        }
    }

    private void Set(Position at, object? value, bool isDefault)
    {
        if (!isDefault)
        {
            values[at] = value;
            defaults.Remove(at);
        }
        else if (values.TryAdd(at, value))
            defaults.Add(at);
    }

    // An unknown original agrees with any value.
    private bool AgreesWith(MemberValues other, Position at) =>
        !TryGet(at, out var own)
        || !other.TryGet(at, out var theirs)
        || (at.Member is IProperty property ? ComparableColumns.AreEqual(property, own, theirs) : Equals(own, theirs));

    private bool TryGet(Position at, out object? value)
    {
        value = values.GetValueOrDefault(at);
        if (at.Member is not IProperty property)
            return true;
        if (value == Unknown)
            return false;
        if (value is IUpdateEntry entry && !ComparableColumns.TryGetOriginal(entry, property, out value))
            return false;
        if (ComparableColumns.MayStandForNull(property, value))
            value = null;
        return true;
    }
}
