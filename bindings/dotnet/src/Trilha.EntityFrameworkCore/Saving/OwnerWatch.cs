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

    public bool IsOfTenants => word == Tenant;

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

    /// <summary>Checks an enqueued message against the owner that its enqueue gave it.</summary>
    public void RequireOwnRow(PendingMessage enqueued)
    {
        if (CapturedBy(enqueued) is { } captured && ClaimOf(enqueued, captured, enqueued.FilterValues) == Claim.Foreign)
            throw SaveRefusals.OtherOwner(enqueued, word);
    }

    /// <param name="raised">The events that the save takes.</param>
    /// <param name="enqueued">Its enqueued messages of entities. A dispatcher may enqueue them all during the save.</param>
    public void Require(List<PendingMessage> raised, List<PendingMessage> enqueued)
    {
        var current = Look();
        foreach (var message in enqueued.Where(each => each.FilterValues is not null && CapturedBy(each) != current))
            RequireOwnRow(message);
        if (current is null)
            return;
        var byClaim = raised
            .Concat(enqueued.Where(each => CapturedBy(each) == current))
            .ToLookup(message => ClaimOf(message, current, null));
        var found = byClaim[Claim.Foreign].FirstOrDefault()
            ?? FindBySwitch(
                [.. byClaim[Claim.None].Where(each => each.Origin == MessageOrigin.Collected)],
                raised,
                current
            );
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

    // Null if the call has named the owner itself.
    private string? CapturedBy(PendingMessage enqueued) =>
        word == Tenant
            ? (enqueued.Options?.TenantId is null ? enqueued.Headers!.TenantId : null)
            : (enqueued.Options?.CompanyId is null ? enqueued.Headers!.CompanyId : null);

    private Claim ClaimOf(PendingMessage message, string current, ILookup<IProperty, string?>? filters)
    {
        var entry = message.Source!.Entry;
        var columns = Array.FindAll(OwnerColumn.Of(entry.EntityType), column => word == Tenant || column.IsNamed(word));
        if (columns.Length == 0)
            return Claim.None;
        var isStored = entry.EntityState != EntityState.Added;
        if (
            isStored
            && columns.FirstOrDefault(each => !each.Property.IsAutoLoaded && !entry.IsLoaded(each.Property))
                is { } unread
        )
            throw SaveRefusals.UnloadedOwner(unread.Property, word);
        var values = filters ?? OwnerColumn.FilterValues(entry.EntityType, context);
        var isOwn = columns.Any(column =>
            column.Names(entry, current) && (column.IsNamed(word) || values[column.Property].Contains(current))
        );
        return columns.Any(column => Differs(column) && Counts(column)) ? Claim.Foreign
            : isOwn ? Claim.Own
            : Claim.None;

        // A column may hold an owner's id where messages get its name, so the row is compared with the filter's value too.
        bool Differs(OwnerColumn column) =>
            column.OwnerOf(entry) is not null
            && !columns.Any(other =>
                (other == column || other.IsAlternativeTo(column))
                && values[column.Property]
                    .Append(column.IsNamed(word) ? current : null)
                    .Any(value => other.Names(entry, value))
            );

        bool Counts(OwnerColumn column)
        {
            var compared = values[column.Property];
            if (column.IsNamed(word))
                return compared.Any() || (!isOwn && FormOf(column.OwnerOf(entry)) == FormOf(current));
            // A branch's or a user's number may equal the tenant's by chance.
            if (columns.Any(other => other.IsNamed(word) && other.Variables.Any()))
                return false;
            if (compared.Contains(current) && (!FormOf(current).IsNumber || (column.IsRequired && isStored)))
                return true;
            // Unless a column holds the tenant itself, any that hides a stored row from this context may stand for the tenant.
            return !isOwn
                && isStored
                && column.IsRequired
                && compared.Any(value => value is not null)
                && ContextTenancy.MayBeKey(column.Property.ClrType);
        }

        static (bool IsNumber, bool IsGuid) FormOf(string? key) =>
            (long.TryParse(key, out _), Guid.TryParse(key, out _));
    }

    // An entity that was loaded under another owner proves nothing alone, because code may set the owner between the load and the change.
    private PendingMessage? FindBySwitch(List<PendingMessage> foreign, List<PendingMessage> raised, string current)
    {
        var hasTwoHomes =
            homes.Count > 0
            && foreign.Count > 0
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

    /// <summary>What a row's columns say of its owner.</summary>
    private enum Claim
    {
        None,
        Own,
        Foreign,
    }
}
