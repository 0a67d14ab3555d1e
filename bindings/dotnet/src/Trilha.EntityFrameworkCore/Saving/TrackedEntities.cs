using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.ChangeTracking.Internal;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;

// The public ChangeTracker allocates for each entity, is closed when its context is disposed, and loses its event
// handlers in a pool. This file and OutboxChangeTracker hold all uses of the tracker's internal API.
#pragma warning disable EF1001

namespace Trilha;

/// <summary>Reads a context's entries without detecting changes, even while the context is being disposed.</summary>
internal sealed class TrackedEntities(DbContext context)
{
    private readonly IStateManager states = context.GetService<IStateManager>();
    private readonly IChangeDetector detector = context.GetService<IChangeDetector>();

    // Those that became Modified without a new value, as in Update(). An interceptor's stamp would later pass for their whole change.
    private readonly HashSet<IUpdateEntry> marked = [];

    public IEnumerable<IUpdateEntry> All => states.Entries;

    public IEnumerable<IUpdateEntry> Modified => states.GetEntriesForState(modified: true);

    public bool HasUnsavedRows => states.GetEntriesForState(added: true, modified: true, deleted: true).Any();

    /// <summary>Resetting an entity with a complex collection leaves EF Core's count of changed entries too low, and at zero a save writes nothing.</summary>
    public void CorrectChangedCount() =>
        states.ChangedCount = Math.Max(
            states.ChangedCount,
            states.GetCountForState(added: true, modified: true, deleted: true)
        );

    /// <summary>Also finds what DetectChanges would, without generating keys in the application's objects.</summary>
    public bool HasAnyChange()
    {
        if (states.Entries.Any(entry => EntityChange.Exists(entry) || UntrackedEntities.AnyHeldBy(entry, this)))
            return true;
        try
        {
            // Only relationships between tracked entities are left.
            DetectChanges();
            return HasUnsavedRows;
        }
        catch (InvalidOperationException)
        {
            // It has found a change that cannot be saved, such as a severed required relationship.
            return true;
        }
    }

    public static object EntityOf(IUpdateEntry entry) => ((InternalEntityEntry)entry).Entity;

    public static bool IsSameEntity(IUpdateEntry first, IUpdateEntry second) =>
        ReferenceEquals(EntityOf(first), EntityOf(second));

    public static IUpdateEntry Unwrap(EntityEntry entry) => entry.GetInfrastructure();

    /// <summary>Does what EF Core does between two attempts of a save.</summary>
    public static void DiscardGeneratedValues(IEnumerable<IUpdateEntry> entries)
    {
        foreach (var entry in entries)
            ((InternalEntityEntry)entry).DiscardStoreGeneratedValues();
    }

    public void NoteIfMarked(IUpdateEntry entry)
    {
        if (entry.EntityState == EntityState.Modified && !EntityChange.HasNewValues(entry))
            marked.Add(entry);
        else
            marked.Remove(entry);
    }

    public bool WasMarked(IUpdateEntry entry) => marked.Contains(entry);

    public void ForgetMarked() => marked.Clear();

    public EntityChange? ChangeOf(IUpdateEntry entry) => EntityChange.Of(entry, WasMarked(entry));

    public bool Contains(object entity) =>
        states.TryGetEntry(entity, throwOnNonUniqueness: false) is { EntityState: not EntityState.Detached };

    public IUpdateEntry EntryOf(object entity) => context.Entry(entity).GetInfrastructure();

    /// <summary>Returns null also if the values do not fit the key.</summary>
    public IUpdateEntry? Find(IKey? key, object?[] values) =>
        key?.Properties.Count == values.Length
        && key.Properties.Zip(values).All(part => part.First.ClrType.IsInstanceOfType(part.Second))
            ? states.TryGetEntry(key, values)
            : null;

    public void DetectChanges() => detector.DetectChanges(states);

    /// <summary>Detects changes if the next save could find one that no property shows: a new child, or one in a complex collection.</summary>
    public void DetectHiddenChanges()
    {
        try
        {
            if (
                context.ChangeTracker.AutoDetectChangesEnabled
                && states.Entries.Any(entry =>
                    EntityChange.HasCollection(entry) || UntrackedEntities.AnyHeldBy(entry, this)
                )
            )
                DetectChanges();
        }
        catch (InvalidOperationException)
        {
            // This runs in a rollback, which must not throw. The context is disposed, or its next save reports the same.
        }
    }

    /// <summary>The entities that hold this one through their navigations, at any depth.</summary>
    public List<IUpdateEntry> HoldersOf(IUpdateEntry entry) =>
        Reach(entry, from =>
            from.EntityType.GetForeignKeys().Where(IsHeld).Select(key => states.FindPrincipal(from, key))
        );

    /// <summary>The entities that this one holds through its navigations, at any depth.</summary>
    public List<IUpdateEntry> DependentsOf(IUpdateEntry entry) =>
        Reach(entry, from =>
            from.EntityType.GetReferencingForeignKeys().Where(IsHeld).SelectMany(key => states.GetDependents(from, key))
        );

    public List<IUpdateEntry> ChangedDependentsOf(IUpdateEntry entry) =>
        DependentsOf(entry).FindAll(EntityChange.AltersRow);

    private static bool IsHeld(IForeignKey key) =>
        key.PrincipalToDependent is not null || key.GetReferencingSkipNavigations().Any();

    private static List<IUpdateEntry> Reach(
        IUpdateEntry start,
        Func<InternalEntityEntry, IEnumerable<IUpdateEntry?>> neighbours
    )
    {
        List<IUpdateEntry> reached = [start];
        HashSet<IUpdateEntry> visited = [start];
        for (var next = 0; next < reached.Count; next++)
        {
            foreach (var neighbour in neighbours((InternalEntityEntry)reached[next]))
            {
                if (neighbour is not null && visited.Add(neighbour))
                    reached.Add(neighbour);
            }
        }
        return reached[1..];
    }

    /// <summary>Passes on each change of an entity's state.</summary>
    internal sealed class Listener(ContextLink link) : LocalViewListener
    {
        public override void StateChanging(InternalEntityEntry entry, EntityState newState)
        {
            link.Pending?.Undo.StateChanging(entry, newState);
            base.StateChanging(entry, newState);
        }

        public override void StateChanged(InternalEntityEntry entry, EntityState oldState, bool fromQuery)
        {
            // A query creates Pending too, because a context that is being disposed can no longer find its logger.
            if (link.NoteUse().Pending is { } pending && !fromQuery)
                pending.StateChanged(entry, oldState);
            base.StateChanged(entry, oldState, fromQuery);
        }
    }
}
