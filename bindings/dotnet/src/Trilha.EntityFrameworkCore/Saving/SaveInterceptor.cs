using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;

namespace Trilha;

/// <summary>Reports the start and end of a save. As one of EF Core's own services, it runs before the application's interceptors.</summary>
internal sealed class SaveInterceptor(ContextLink link, IDbContextOptions options) : SaveChangesInterceptor
{
    // Set for the interceptors of an asynchronous save, to tell a save that they make from one that follows their exception.
    private static readonly AsyncLocal<SaveInterceptor?> Running = new();

    private bool HasOthers =>
        options
            .FindExtension<CoreOptionsExtension>()
            ?.Interceptors?.Any(interceptor => interceptor is ISaveChangesInterceptor) == true;

    public override InterceptionResult<int> SavingChanges(DbContextEventData eventData, InterceptionResult<int> result)
    {
        Begin(async: false);
        return result;
    }

    public override ValueTask<InterceptionResult<int>> SavingChangesAsync(
        DbContextEventData eventData,
        InterceptionResult<int> result,
        CancellationToken cancellationToken = default
    )
    {
        Begin(async: true);
        return new(result);
    }

    public override void SaveChangesFailed(DbContextErrorEventData eventData) => Failed();

    public override Task SaveChangesFailedAsync(
        DbContextErrorEventData eventData,
        CancellationToken cancellationToken = default
    ) => SaveChangesCanceledAsync(eventData, cancellationToken);

    public override void SaveChangesCanceled(DbContextEventData eventData) => Failed();

    public override Task SaveChangesCanceledAsync(
        DbContextEventData eventData,
        CancellationToken cancellationToken = default
    )
    {
        Failed();
        return Task.CompletedTask;
    }

    public override int SavedChanges(SaveChangesCompletedEventData eventData, int result)
    {
        link.UsedPending?.Tracker.PassedInterceptors();
        if (link.Outbox is { } outbox)
            Session.Completed(outbox.EndSaveAsync(async: false, CancellationToken.None));
        return result;
    }

    public override async ValueTask<int> SavedChangesAsync(
        SaveChangesCompletedEventData eventData,
        int result,
        CancellationToken cancellationToken = default
    )
    {
        link.UsedPending?.Tracker.PassedInterceptors();
        if (link.Outbox is { } outbox)
            await outbox.EndSaveAsync(async: true, cancellationToken).ConfigureAwait(false);
        return result;
    }

    private void Begin(bool async)
    {
        if (link.Outbox is not { } outbox)
            return;
        var hasOthers = HasOthers;
        if (hasOthers)
            outbox.Pending.Tracker.Intercepting(isNested: Running.Value == this);
        outbox.BeginSave(hasOthers);
        if (!hasOthers)
            return;
        outbox.Pending.Tracker.HandedToInterceptors();
        if (async && !outbox.Pending.Tracker.IsEmpty)
            Running.Value = this;
    }

    // A save can fail before it reaches the database, as when its token is cancelled already.
    private void Failed()
    {
        if (link.UsedPending?.Tracker is not { } tracker)
            return;
        tracker.Observe();
        tracker.SaveFailed(wasRefused: true);
    }
}
