using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.ChangeTracking.Internal;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;

// No public event reports Clear(), and a message must not outlive the changes that it describes.
#pragma warning disable EF1001

namespace Trilha;

/// <summary>Makes enqueued messages count as changes, so that they are cleared and accepted with them.</summary>
internal sealed class OutboxChangeTracker(
    ContextLink link,
    IStateManager states,
    IChangeDetector detector,
    IModel model,
    IEntityEntryGraphIterator graphs
) : ChangeTracker(link.Context, states, detector, model, graphs)
{
    public static void Register(IServiceCollection services) =>
        services
            .AddTransient<OutboxChangeTracker>()
            .Replace(ServiceDescriptor.Scoped<ILocalViewListener, TrackedEntities.Listener>())
            .Replace(ServiceDescriptor.Scoped<IChangeTrackerFactory, Factory>());

    public override bool HasChanges()
    {
        // This detects changes, but its result is a count that complex collections leave too high or too low.
        var isCounted = base.HasChanges();
        return link.Outbox?.Pending is { } pending ? pending.Entities.HasUnsavedRows || pending.HasWork() : isCounted;
    }

    public override IEnumerable<EntityEntry> Entries() => Observed(base.Entries());

    public override IEnumerable<EntityEntry<TEntity>> Entries<TEntity>() => Observed(base.Entries<TEntity>());

    public override IEnumerable<EntityEntry> GetEntriesForState(
        bool added = false,
        bool modified = false,
        bool deleted = false,
        bool unchanged = false
    ) => Observed(base.GetEntriesForState(added, modified, deleted, unchanged));

    public override IEnumerable<EntityEntry<TEntity>> GetEntriesForState<TEntity>(
        bool added = false,
        bool modified = false,
        bool deleted = false,
        bool unchanged = false
    ) => Observed(base.GetEntriesForState<TEntity>(added, modified, deleted, unchanged));

    public override void Clear()
    {
        link.UsedPending?.Clear();
        base.Clear();
    }

    public override void AcceptAllChanges()
    {
        var tracker = link.UsedPending?.Tracker;
        var wasSaving = tracker?.IsSaving == true;
        link.UsedPending?.Accept();
        // With no message waiting, this only completes SaveChanges(acceptAllChangesOnSuccess: false).
        tracker?.IsSaving = wasSaving || tracker.IsEmpty;
        try
        {
            base.AcceptAllChanges();
        }
        finally
        {
            tracker?.IsSaving = wasSaving;
        }
    }

    // A dispatcher finds its events through these entries, and may clear them before the save.
    private IEnumerable<TEntry> Observed<TEntry>(IEnumerable<TEntry> entries)
        where TEntry : EntityEntry
    {
        // A copy, because the application's function may lazy-load further entities.
        foreach (var entry in entries.ToList())
        {
            if (link.UsedPending?.Tracker is { IsSaving: false } tracker)
                tracker.Observe(entry.GetInfrastructure())?.Expose();
            yield return entry;
        }
    }

    private sealed class Factory(IServiceProvider services) : IChangeTrackerFactory
    {
        public ChangeTracker Create() => services.GetRequiredService<OutboxChangeTracker>();
    }
}
