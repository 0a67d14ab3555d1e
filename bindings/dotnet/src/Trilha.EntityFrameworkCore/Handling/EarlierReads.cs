using System.Collections;
using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>The values that one call of a handler has read without tracking them: projections, untracked entities, and the entities of other contexts.</summary>
/// <remarks>The handler may copy them to an entity that it loads later. Its save would compare the newer values, and lose an update between the two reads.</remarks>
internal sealed class EarlierReads
{
    // Beyond that, a read counts as changed.
    private const int RowsMax = 10_000;

    private static readonly ConditionalWeakTable<Delivery, EarlierReads> OfDelivery = [];

    // A handler may read through several contexts at once.
    private readonly Lock gate = new();
    private readonly Dictionary<object, Source> sources = [];
    private readonly HashSet<IEntityType> loadedTypes = [];
    private int rows;

    public static EarlierReads Of(Delivery delivery) => OfDelivery.GetOrCreateValue(delivery);

    /// <summary>Takes one result of a query, before the handler can change it.</summary>
    /// <param name="shape">The query's shape.</param>
    /// <param name="run">This run of the query.</param>
    /// <param name="result">The result.</param>
    /// <param name="hasUntrackedEntities">False if the handler's own context tracks the entities in it.</param>
    public void Note(ResultShape shape, QueryContext run, object? result, bool hasUntrackedEntities)
    {
        lock (gate)
        {
            foreach (var projection in shape.Projections)
                NoteProjection(projection, run, result);
            foreach (var (type, get) in hasUntrackedEntities ? shape.Entities : [])
                NoteEntities(type, get(result), run, null);
            foreach (var (subquery, get, isCollection) in shape.Subqueries)
            {
                var value = get(result);
                foreach (var item in isCollection ? value as IEnumerable ?? Array.Empty<object>() : new[] { value })
                    Note(subquery, run, item, hasUntrackedEntities);
            }
        }
    }

    /// <summary>Takes an entity that a tracking query has just loaded. Returns true if an earlier read may have had other values of its row.</summary>
    public bool NoteTracked(IUpdateEntry entry)
    {
        lock (gate)
        {
            loadedTypes.Add(entry.EntityType);
            try
            {
                return sources.Count > 0 && sources.Values.Any(source => source.MayDifferFrom(entry));
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                return true; // a converter refuses an old value, or a document is disposed
            }
        }
    }

    /// <summary>Whether a value that ExecuteUpdate gives this property may come from a read of it. Of a whole entity, only numbers are likely to.</summary>
    public bool MayBeSourceOf(IProperty property)
    {
        lock (gate)
        {
            return sources
                    .Keys.OfType<ProjectedEntity>()
                    .Any(each => each.Values.ContainsKey(property) || each.Computed.Contains(property))
                || (BulkUpdate.IsQuantity(property) && loadedTypes.Any(type => Has(type, property)));
        }
    }

    private static bool Has(IEntityType type, IProperty property) =>
        property.DeclaringType.ContainingEntityType.IsAssignableFrom(type);

    private static bool Fits(IProperty property, object? value) =>
        value is null || property.ClrType.IsInstanceOfType(value);

    private void NoteProjection(ProjectedEntity entity, QueryContext run, object? result)
    {
        if (!sources.TryGetValue(entity, out var source))
        {
            var key = entity.Type.FindPrimaryKey()?.Properties.ToArray() ?? [];
            var hasKey = key.Length > 0 && Array.TrueForAll(key, entity.Values.ContainsKey);
            sources[entity] = source = new(
                entity.Type,
                hasKey ? key : [.. entity.Conditions.Keys],
                [.. entity.Values.Keys]
            )
            {
                HasKey = hasKey,
                IsComputed = entity.Computed.Any(each => !entity.Values.ContainsKey(each)),
            };
        }
        Add(source, run, each =>
            entity.Values.TryGetValue(each, out var get) ? get(result) : entity.Conditions[each](run)
        );
    }

    private void NoteEntities(IEntityType type, object? found, QueryContext run, Func<IProperty, object?>? ofOwner)
    {
        if (type.ClrType.IsInstanceOfType(found))
            NoteEntity(type, found!, run, ofOwner);
        else if (found is IEnumerable items)
        {
            foreach (var item in items.Cast<object>().Where(type.ClrType.IsInstanceOfType))
                NoteEntity(type, item, run, ofOwner);
        }
    }

    private void NoteEntity(IEntityType declared, object entity, QueryContext run, Func<IProperty, object?>? ofOwner)
    {
        var type = declared.GetDerivedTypesInclusive().Last(each => each.ClrType.IsInstanceOfType(entity));
        if (type.FindPrimaryKey()?.Properties is not { } key)
            return;
        var ownership = ofOwner is null ? null : type.FindOwnership();
        if (!sources.TryGetValue((type, ownership), out var source))
        {
            IProperty[] known =
            [
                .. key.Where(each =>
                    !each.IsShadowProperty() || OwnerKeyOf(each) is { } held && !held.IsShadowProperty()
                ),
            ];
            sources[(type, ownership)] = source = new(
                type,
                known,
                [.. type.GetFlattenedProperties().Where(each => !each.IsShadowProperty())]
            )
            {
                HasKey = known.Length == key.Count,
            };
            loadedTypes.Add(type);
        }
        // An entity that is not new ends a cycle of navigations.
        if (!Add(source, run, ValueOf))
            return;
        foreach (var navigation in type.GetNavigations().Concat<INavigationBase>(type.GetSkipNavigations()))
        {
            var isOwned = navigation is INavigation { ForeignKey.IsOwnership: true, IsOnDependent: false };
            // A getter could load lazily.
            if (navigation.FieldInfo?.GetValue(entity) is { } held && (isOwned || source.HasKey))
                NoteEntities(navigation.TargetEntityType, held, run, isOwned ? ValueOf : null);
        }

        IProperty? OwnerKeyOf(IProperty property) =>
            ownership
                ?.Properties.Zip(ownership.PrincipalKey.Properties)
                .FirstOrDefault(pair => pair.First == property)
                .Second;

        object? ValueOf(IProperty property) =>
            property.IsShadowProperty()
                ? ofOwner!(OwnerKeyOf(property)!)
                : property.GetGetter().GetClrValueUsingContainingEntity(entity);
    }

    private bool Add(Source source, QueryContext run, Func<IProperty, object?> valueOf)
    {
        if (rows >= RowsMax)
        {
            source.IsPartial = true;
            return false;
        }
        var isNew = source.Add(run, valueOf);
        rows += isNew ? 1 : 0;
        return isNew;
    }

    /// <summary>The rows that one projection, or the untracked entities of one type, have shown.</summary>
    private sealed class Source(IEntityType type, IProperty[] identity, IProperty[] properties)
    {
        // Only the first run that has returned an identity counts, because the handler may use its oldest values.
        private readonly Dictionary<Values, (QueryContext Run, HashSet<Values> Rows)> firstReads = [];

        /// <summary>Whether an identity is one row. Otherwise it is all those that a query has returned for these conditions.</summary>
        public bool HasKey { get; init; }

        public bool IsComputed { get; init; }

        public bool IsPartial { get; set; }

        public bool Add(QueryContext run, Func<IProperty, object?> valueOf)
        {
            Values key = new(identity, valueOf);
            IsPartial |= !key.IsWhole;
            if (!firstReads.TryGetValue(key, out var read))
                firstReads[key] = read = (run, []);
            return read.Run == run && !(HasKey && read.Rows.Count > 0) && read.Rows.Add(new(properties, valueOf));
        }

        public bool MayDifferFrom(IUpdateEntry entry)
        {
            if (
                !type.IsAssignableFrom(entry.EntityType)
                || !identity.Concat(properties).All(each => Has(entry.EntityType, each))
            )
                return false;
            // The entity does not show whether it is the row that was read.
            if (Array.Exists(identity, each => !each.IsAutoLoaded))
                return true;
            return firstReads.TryGetValue(new(identity, entry.GetCurrentValue), out var read)
                ? IsComputed || !read.Rows.Contains(new(properties, entry.GetCurrentValue))
                : IsPartial;
        }
    }

    /// <summary>Copies of some properties' values, which are compared as EF Core does to detect changes.</summary>
    private sealed class Values : IEquatable<Values>
    {
        private readonly IProperty[] properties;
        private readonly object?[] values;

        public Values(IProperty[] properties, Func<IProperty, object?> valueOf)
        {
            this.properties = properties;
            values = new object?[properties.Length];
            foreach (var (index, property) in properties.Index())
            {
                var value = valueOf(property);
                // A query can cast a value.
                IsWhole &= Fits(property, value);
                values[index] =
                    IsWhole && !ComparableColumns.MayStandForNull(property, value) && value is not null
                        ? property.GetValueComparer().Snapshot(value)
                        : null;
            }
        }

        public bool IsWhole { get; } = true;

        public bool Equals(Values? other) =>
            other is { IsWhole: true }
            && IsWhole
            && properties
                .Index()
                .All(each => ComparableColumns.AreEqual(each.Item, values[each.Index], other.values[each.Index]));

        public override bool Equals(object? obj) => Equals(obj as Values);

        // The comparer of a collection may hash its instance.
        public override int GetHashCode() =>
            properties
                .Zip(values)
                .Where(each => each.Second is string or ValueType)
                .Aggregate(0, (hash, each) =>
                    HashCode.Combine(hash, each.First.GetValueComparer().GetHashCode(each.Second!))
                );
    }
}
