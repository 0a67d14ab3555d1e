using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Refuses a save that would give one tenant's message to another. A second instance does the same for companies.</summary>
/// <remarks>
/// An event gets the owner that the context has at the save. Neither raising an event nor switching the owner tells anyone,
/// so Trilha reads the owner at each query, tracked entity and new event, and compares it with the rows' own columns.
/// This evidence only refuses. It never picks an owner, because a wrong guess would leak.
/// </remarks>
internal sealed class OwnerWatch(
    string word,
    Func<string?> read,
    DbContext context,
    TrackedEntities entities,
    EntityEvents events
)
{
    public const string Tenant = "tenant";
    public const string Company = "company";

    // For each entity from before a switch, the owner under which it was loaded, or null if that says nothing.
    private readonly Dictionary<IUpdateEntry, string?> homes = [];

    // The entities that had events when the switch from their home was noticed, and the types that were queried after a switch.
    private readonly HashSet<IUpdateEntry> changedAtSwitch = [];
    private readonly HashSet<IEntityType> queried = [];
    private readonly Dictionary<PendingMessage, string> seenUnder = [];
    private string? owner;
    private bool isReading;
    private bool isIdle = true;

    public void Querying(IEntityType? type)
    {
        Look();
        isIdle = false;
        if (type is not null && changedAtSwitch.Count > 0)
            queried.Add(type.GetRootType());
    }

    public void Tracking(IUpdateEntry entry)
    {
        Look(entry);
        isIdle = false;
    }

    public void Noticed(PendingMessage raised)
    {
        if (Look() is { } current)
            seenUnder[raised] = current;
    }

    /// <summary>Returns null for a stored row. A new one is checked at the save, when the context may have another owner.</summary>
    public ILookup<IProperty, string?>? FilterValuesOfNew(IUpdateEntry entry) =>
        entry.EntityState is EntityState.Added or EntityState.Detached
            ? OwnerColumns
                .Of(entry.EntityType)
                .SelectMany(column => column.FilterValues(context), (column, value) => (column.Property, value))
                .ToLookup(each => each.Property, each => each.value)
            : null;

    /// <summary>Checks an enqueued message against the owner that its enqueue gave it.</summary>
    /// <param name="enqueued">The message.</param>
    /// <param name="current">That owner.</param>
    /// <param name="filters">The filters' values under that owner, unless they are the present ones.</param>
    public void Require(PendingMessage enqueued, string? current, ILookup<IProperty, string?>? filters = null)
    {
        if (current is null)
            return;
        RequireLoadedColumns([enqueued]);
        var entry = enqueued.Source!.Entry;
        if (!Belongs(entry, current, filters) && HasOtherOwner(entry, current, filters))
            throw SaveRefusals.OtherOwner(enqueued, word);
    }

    /// <param name="raised">The events that the save takes.</param>
    /// <param name="enqueued">Its enqueued messages of entities that take the context's owner, each with that owner. A dispatcher may enqueue them all during the save.</param>
    public void Require(List<PendingMessage> raised, IEnumerable<(PendingMessage Message, string? Owner)> enqueued)
    {
        var current = Look();
        foreach (var (message, captured) in enqueued)
        {
            if (captured != current && message.FilterValues is { } filters)
                Require(message, captured, filters);
        }
        if (current is null)
            return;
        List<PendingMessage> all =
        [
            .. raised,
            .. enqueued.Where(each => each.Owner == current).Select(each => each.Message),
        ];
        RequireLoadedColumns(all);
        var foreign = all.FindAll(message => !Belongs(message.Source!.Entry, current));
        if (foreign.Count == 0)
            return;
        var found = foreign.Find(message => HasOtherOwner(message.Source!.Entry, current))
            ?? FindBySwitch(foreign.FindAll(message => message.Origin == MessageOrigin.Collected), raised, current);
        if (found is not null)
            throw SaveRefusals.OtherOwner(found, word);
    }

    public void Saved(SaveBatch batch)
    {
        Reset(isCleared: false);
        // Every tenant's save may raise events of a shared entity.
        foreach (var source in homes.Count > 0 ? batch.Sources : [])
            homes[source.Entry] = null;
    }

    public void Reset(bool isCleared)
    {
        if (isCleared)
            homes.Clear();
        changedAtSwitch.Clear();
        queried.Clear();
        seenUnder.Clear();
        isIdle = true;
    }

    private string? Look(IUpdateEntry? tracking = null)
    {
        var current = Read();
        if (current == owner)
            return current;
        var previous = owner;
        owner = current;
        // A switch that follows a save is what a job should do, and leaves no event behind.
        if (isIdle)
            homes.Clear();
        // A copy, because the application's function may lazy-load further entities.
        foreach (var entry in entities.All.Where(entry => entry != tracking).ToList())
        {
            var home = isIdle ? null : previous;
            if (homes.TryAdd(entry, home) && home is not null && events.Read(TrackedEntities.EntityOf(entry)).Count > 0)
                changedAtSwitch.Add(entry);
        }
        return current;
    }

    private string? Read()
    {
        // The application's function may itself query.
        if (isReading)
            return owner;
        isReading = true;
        try
        {
            return read() is { } given && !string.IsNullOrWhiteSpace(given) ? given : null;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // It may throw until an owner is set. A save that needs one calls it again, and reports that.
            return null;
        }
        finally
        {
            isReading = false;
        }
    }

    // Beside TenantId, a branch's or a user's id may equal the tenant's by chance. But a TenantId that no filter compares may be a lease's tenant.
    private OwnerColumn[] ColumnsOf(IUpdateEntry entry, string current, ILookup<IProperty, string?>? filters)
    {
        var all = OwnerColumns.Of(entry.EntityType);
        var named = Array.FindAll(all, column => column.IsNamed(word));
        if (word == Company || named.Any(column => column.Variables.Count > 0))
            return named;
        return named.Length == 0 || all.Any(column => ValuesOf(column, filters).Contains(current)) ? all : named;
    }

    private IEnumerable<string?> ValuesOf(OwnerColumn column, ILookup<IProperty, string?>? filters) =>
        filters?[column.Property] ?? column.FilterValues(context);

    private void RequireLoadedColumns(List<PendingMessage> messages)
    {
        var unread = messages
            .Select(message => message.Source!.Entry)
            .Where(entry => entry.EntityState != EntityState.Added)
            .SelectMany(entry => OwnerColumns.Of(entry.EntityType).Where(column => !entry.IsLoaded(column.Property)))
            .FirstOrDefault(column => !column.Property.IsAutoLoaded && column.IsNamed(word));
        if (unread?.Property is { } property)
        {
            throw new InvalidOperationException(
                $"Queries leave out {property.DeclaringType.DisplayName()}.{property.Name}, so a save cannot tell which {word} an event belongs to. "
                    + "Remove IsAutoLoaded = false from that property."
            );
        }
    }

    private bool Belongs(IUpdateEntry entry, string current, ILookup<IProperty, string?>? filters = null) =>
        ColumnsOf(entry, current, filters).Any(column => column.Names(entry, current));

    // A column may hold an owner's id where messages get its name, so the row is compared with the filter's value too.
    private bool HasOtherOwner(IUpdateEntry entry, string current, ILookup<IProperty, string?>? filters = null)
    {
        var hasOther = false;
        foreach (var column in ColumnsOf(entry, current, filters))
        {
            List<string?> values = [.. ValuesOf(column, filters)];
            var own = column.OwnerOf(entry);
            var holdsOwners = column.IsNamed(word)
                ? values.Count > 0 || FormOf(own) == FormOf(current)
                // An equal number may be chance, so it counts only for a stored row that the filter hides.
                : values.Contains(current)
                    && (!FormOf(current).IsNumber || (column.IsRequired && entry.EntityState != EntityState.Added));
            if (holdsOwners && values.Exists(value => value is not null && column.Names(entry, value)))
                return false;
            hasOther |= holdsOwners && own is not null;
        }
        return hasOther;

        static (bool IsNumber, bool IsGuid) FormOf(string? key) =>
            (long.TryParse(key, out _), Guid.TryParse(key, out _));
    }

    // An entity that was loaded under another owner proves nothing alone, because code may set the owner between the load and the change.
    private PendingMessage? FindBySwitch(List<PendingMessage> foreign, List<PendingMessage> raised, string current)
    {
        var hasTwoHomes =
            homes.Count > 0
            && raised.Where(IsRoot).Select(message => HomeOf(message, current)).OfType<string>().Distinct().Count() > 1;
        return foreign.Find(message =>
            seenUnder.GetValueOrDefault(message, current) != current
            || (
                HomeOf(message, current) is { } home
                && home != current
                && (
                    hasTwoHomes
                    || (
                        changedAtSwitch.Contains(message.Source!.Entry)
                        && queried.Contains(message.Source.Entry.EntityType.GetRootType())
                    )
                )
            )
        );

        // The save itself may be the first to track a new child.
        bool IsRoot(PendingMessage message) =>
            message.Source!.Entry is var entry
            && (entry.EntityState != EntityState.Added || entities.HoldersOf(entry).Count == 0);
    }

    private string? HomeOf(PendingMessage message, string current) =>
        homes.TryGetValue(message.Source!.Entry, out var home) ? home : current;
}
