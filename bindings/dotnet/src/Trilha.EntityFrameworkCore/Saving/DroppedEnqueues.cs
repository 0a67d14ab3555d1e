using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Finds the retry that stores its change without its Enqueue or Audit. Events need no such check, because a retry raises them again.</summary>
internal sealed class DroppedEnqueues(TrackedEntities entities)
{
    // Bounds the memory and the work of each save in a context that lives long.
    private const int MaxKept = 100;

    private readonly List<Dropped> dropped = [];

    // Since the last save. The earliest write of a type stands for the later ones, because its rollback undoes them too.
    private readonly Dictionary<Type, TransactionSpan?> bulkWrites = [];

    public void Remember(IEnumerable<PendingMessage> messages)
    {
        dropped.RemoveRange(0, Math.Max(0, dropped.Count - MaxKept));
        HashSet<IEntityType>? changed = null;
        foreach (var message in messages.Where(message => message.Origin != MessageOrigin.Collected))
        {
            changed ??= [.. entities.All.Where(EntityChange.Exists).Select(entry => entry.EntityType)];
            dropped.Add(new(message, RowOf(message), changed));
        }
    }

    /// <summary>Notes an ExecuteUpdate or ExecuteDelete. Its type is null if the query has a projection, which may update any table.</summary>
    public void WrittenInBulk(IEntityType? type, TransactionSpan? span)
    {
        var root = type?.GetRootType().ClrType ?? typeof(object);
        if (!HasBulkWrite(root))
            bulkWrites[root] = span;
    }

    /// <summary>Forgets those that these messages stand for. Only stored rows of one table can be told apart: a retry may give a new entity another key.</summary>
    public void ReplaceWith(IEnumerable<PendingMessage> stored)
    {
        if (dropped.Count == 0)
            return;
        foreach (var group in stored.ToLookup(each => each.Value.GetType(), RowOf))
        {
            var (rows, tables) = (group.ToHashSet(), group.Select(row => row?.Type).ToHashSet());
            dropped.RemoveAll(each =>
                each.Message.Value.GetType() == group.Key
                && (each.IsUntraceable || rows.Contains(each.Row) || tables.Any(table => table != each.Row!.Type))
            );
        }
    }

    /// <summary>Finds one whose change these rows store: the same rows get the same values again.</summary>
    public PendingMessage? FindRepeatedIn(SavedRows rows)
    {
        if (dropped.Count == 0 || rows.All.Count == 0)
            return null;
        return dropped
            .Select(each => each.Message)
            .DistinctBy(message => message.Work?.Rows)
            .FirstOrDefault(IsRepeated);

        // A message that names no row may belong to any of its rows, and a retry may leave that one out.
        bool IsRepeated(PendingMessage message) =>
            message.Work is { } work
            && work.Rows.FindAll(row => !row.Change.IsOnlyStamps) is { Count: > 0 } data
            && (
                work.Anchor is null
                    ? data.TrueForAll(row => Repeats(rows, row))
                    : data.Exists(row => Repeats(rows, row))
            );
    }

    /// <summary>Returns and forgets those whose change these rows or a bulk write may store.</summary>
    public List<PendingMessage> TakeMissingFrom(IList<IUpdateEntry> rows)
    {
        if (dropped.Count == 0)
            return [];
        var byKey = rows.ToLookup(EntityKeys.Of);
        var missing = dropped.FindAll(each => MayBeWrittenInBulk(each) || MayBeWrittenBy(rows, byKey, each));
        dropped.RemoveAll(missing.ToHashSet().Contains);
        return missing.ConvertAll(each => each.Message);
    }

    public void Saved(SaveBatch batch)
    {
        bulkWrites.Clear();
        if (batch.Actions.Count == 0)
            return;
        Remember(batch.Actions.Where(each => each.Value == SaveAction.Drop).Select(each => each.Key));
        ReplaceWith(batch.Actions.Keys.Where(batch.Stores));
    }

    private static bool Repeats(SavedRows rows, WorkRow row)
    {
        if (rows.FindWritten(row) is { } copy)
        {
            var hasKeptValues =
                TrackedEntities.IsSameEntity(copy, row.Entry) && !row.IsUndone && (row.WasReset || copy != row.Entry);
            return row.Change.IsRepeatedIn(copy, hasKeptValues);
        }
        return row.Change.Kind == EntityState.Added && rows.All.Any(other => IsSameNewRow(other, row.Entry));
    }

    // A retry may give a new entity another key and other times.
    private static bool IsSameNewRow(IUpdateEntry row, IUpdateEntry earlier) =>
        row.EntityState == EntityState.Added
        && row.EntityType == earlier.EntityType
        && row.EntityType.GetFlattenedProperties()
            .Where(property => !row.HasTemporaryValue(property) && !row.IsStoreGenerated(property))
            .Select(property => new PropertyChange(property, null, earlier.GetCurrentValue(property)))
            .All(each => each.IsHeldBy(row) || each.IsStamp || (each.After is Guid && each.Property.IsPrimaryKey()));

    private static AggregateKey? RowOf(PendingMessage message) =>
        message.Source is { } source ? EntityKeys.Of(source.Entry) : null;

    private bool MayBeWrittenBy(IList<IUpdateEntry> rows, ILookup<AggregateKey, IUpdateEntry> byKey, Dropped each)
    {
        var change = each.Message.Change;
        // A retry repeats what its transaction enqueued, though perhaps in a later save. So only the whole change counts then.
        var mayFollow = each.Message.Span is { Outcome: not SpanOutcome.Intact };
        if (!each.IsUntraceable)
        {
            // An owned entity in the same table has the same key.
            return byKey[each.Row!]
                .Where(row => row.EntityType == each.Message.Source!.Entry.EntityType)
                .Any(row => MayRepeat(row, each) && (!mayFollow || change!.IsRepeatedIn(row, isSameObject: false)));
        }
        if (mayFollow)
            return false;
        return change is null
            ? rows.Any(row => each.ChangedTypes.Count == 0 || each.ChangedTypes.Contains(row.EntityType))
            : rows.Any(row =>
                row.EntityState == EntityState.Added && row.EntityType == each.Message.Source!.Entry.EntityType
            );
    }

    // If the work is in the entity's children, the entity itself may only have a stamp, which differs in each attempt.
    private bool MayRepeat(IUpdateEntry copy, Dropped each) =>
        each.Message.Change!.MayBeRepeatedIn(copy)
        || (
            each.Message.Change.IsTouchedIn(copy)
            && entities.ChangedDependentsOf(copy).Exists(row => each.ChangedTypes.Contains(row.EntityType))
        );

    private bool MayBeWrittenInBulk(Dropped each) =>
        each.Message is { Change: not null, Source.Entry.EntityType: var own }
            ? each
                .ChangedTypes.Append(own)
                .Select(type => type.GetRootType().ClrType)
                .Append(typeof(object))
                .Any(HasBulkWrite)
            : bulkWrites.Keys.Any(HasBulkWrite);

    private bool HasBulkWrite(Type root) =>
        bulkWrites.TryGetValue(root, out var span) && span is null or { Outcome: SpanOutcome.Intact };

    /// <summary>A message with its entity's row, and the types that had unsaved changes when it was dropped.</summary>
    private sealed record Dropped(PendingMessage Message, AggregateKey? Row, HashSet<IEntityType> ChangedTypes)
    {
        public bool IsUntraceable => Message.Change?.Kind is null or EntityState.Added;
    }
}
