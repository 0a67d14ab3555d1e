using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Finds the work of messages at one moment. Messages with the same work share it, so that a large batch takes linear time.</summary>
internal sealed class WorkFinder(TrackedEntities entities, long before)
{
    private readonly Dictionary<IUpdateEntry, List<WorkRow>> children = [];

    /// <summary>All changed rows, for a message that names none.</summary>
    public MessageWork Everything => field ??= new(RowsOf([.. entities.All.Where(EntityChange.Exists)]), null, before);

    private ILookup<string, IUpdateEntry> ByKey =>
        field ??= entities.All.Where(IsRoot).ToLookup(entry => EntityKeys.Of(entry).Key);

    /// <summary>Whether a plain key has this entity's key, and the name of its table or class.</summary>
    public static bool Names(AggregateKey key, IUpdateEntry entry) =>
        NamesType(key, entry) && key.Key == EntityKeys.Of(entry).Key;

    public static bool NamesType(AggregateKey key, IUpdateEntry entry) =>
        IsRoot(entry)
        && (
            key.Type.Equals(EntityKeys.TypeOf(entry.EntityType), StringComparison.OrdinalIgnoreCase)
            || key.Type.Equals(entry.EntityType.GetRootType().ShortName(), StringComparison.OrdinalIgnoreCase)
        );

    /// <summary>The entity that a message names, as its aggregate or by its plain key.</summary>
    public IUpdateEntry? AnchorOf(PendingMessage message) =>
        message.Source?.Entry
        ?? (message.Named is { } key ? ByKey[key.Key].FirstOrDefault(row => Names(key, row)) : null);

    /// <summary>Returns null if neither that entity nor its children have a change.</summary>
    public MessageWork? Of(IUpdateEntry anchor, EntityChange? own)
    {
        if (!children.TryGetValue(anchor, out var rows))
            children[anchor] = rows = RowsOf(entities.ChangedDependentsOf(anchor));
        if (own is not null)
            return new([new(anchor, own), .. rows], anchor, before);
        return rows.Count > 0 ? new([.. rows], anchor, before) : null;
    }

    private static bool IsRoot(IUpdateEntry entry) =>
        !entry.EntityType.IsOwned() && entry.EntityType.FindPrimaryKey() is not null;

    private List<WorkRow> RowsOf(List<IUpdateEntry> changed)
    {
        var altering = changed.FindAll(EntityChange.AltersRow);
        return
        [
            .. (altering.Count > 0 ? altering : changed)
                .Where(EntityChange.Exists)
                .Select(entry => new WorkRow(entry, entities.ChangeOf(entry)!)),
        ];
    }
}
