using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.ChangeTracking.Internal;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;

// The only use of EF Core's internal API. No public event reports Clear(), and a message must not outlive the changes that it describes.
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
            .Replace(ServiceDescriptor.Scoped<IChangeTrackerFactory, Factory>());

    public override bool HasChanges() => base.HasChanges() || link.Outbox?.Pending.HasWork() == true;

    public override void Clear()
    {
        link.UsedOutbox?.Pending.Forget(warn: true);
        base.Clear();
    }

    public override void AcceptAllChanges()
    {
        link.UsedOutbox?.Pending.Accept();
        base.AcceptAllChanges();
    }

    private sealed class Factory(IServiceProvider services) : IChangeTrackerFactory
    {
        public ChangeTracker Create() => services.GetRequiredService<OutboxChangeTracker>();
    }
}
