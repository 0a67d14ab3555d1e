using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;

namespace Trilha;

/// <summary>Reports the start and end of a save. It wraps all other interceptors, because EF Core does not report a save that one of them fails.</summary>
internal sealed class SaveInterceptor(IInterceptors others, ContextLink link) : IInterceptors, ISaveChangesInterceptor
{
    private ISaveChangesInterceptor Next => field ??= others.Aggregate<ISaveChangesInterceptor>() ?? new None();

    public TInterceptor? Aggregate<TInterceptor>()
        where TInterceptor : class, IInterceptor =>
        typeof(TInterceptor) == typeof(ISaveChangesInterceptor)
            ? this as TInterceptor
            : others.Aggregate<TInterceptor>();

    public InterceptionResult<int> SavingChanges(DbContextEventData eventData, InterceptionResult<int> result)
    {
        try
        {
            Begin();
            return Intercepted(Next.SavingChanges(eventData, result));
        }
        catch
        {
            Failed();
            throw;
        }
    }

    public async ValueTask<InterceptionResult<int>> SavingChangesAsync(
        DbContextEventData eventData,
        InterceptionResult<int> result,
        CancellationToken cancellationToken = default
    )
    {
        try
        {
            Begin();
            return Intercepted(
                await Next.SavingChangesAsync(eventData, result, cancellationToken).ConfigureAwait(false)
            );
        }
        catch
        {
            Failed();
            throw;
        }
    }

    public void SaveChangesFailed(DbContextErrorEventData eventData)
    {
        Failed();
        Next.SaveChangesFailed(eventData);
    }

    public Task SaveChangesFailedAsync(DbContextErrorEventData eventData, CancellationToken cancellationToken = default)
    {
        Failed();
        return Next.SaveChangesFailedAsync(eventData, cancellationToken);
    }

    public void SaveChangesCanceled(DbContextEventData eventData)
    {
        Failed();
        Next.SaveChangesCanceled(eventData);
    }

    public Task SaveChangesCanceledAsync(DbContextEventData eventData, CancellationToken cancellationToken = default)
    {
        Failed();
        return Next.SaveChangesCanceledAsync(eventData, cancellationToken);
    }

    public InterceptionResult ThrowingConcurrencyException(
        ConcurrencyExceptionEventData eventData,
        InterceptionResult result
    ) => Conflicted(eventData).ThrowingConcurrencyException(eventData, result);

    public ValueTask<InterceptionResult> ThrowingConcurrencyExceptionAsync(
        ConcurrencyExceptionEventData eventData,
        InterceptionResult result,
        CancellationToken cancellationToken = default
    ) => Conflicted(eventData).ThrowingConcurrencyExceptionAsync(eventData, result, cancellationToken);

    public int SavedChanges(SaveChangesCompletedEventData eventData, int result)
    {
        if (link.Outbox is { } outbox)
            Session.Completed(outbox.EndSaveAsync(async: false, CancellationToken.None));
        return Next.SavedChanges(eventData, result);
    }

    public async ValueTask<int> SavedChangesAsync(
        SaveChangesCompletedEventData eventData,
        int result,
        CancellationToken cancellationToken = default
    )
    {
        if (link.Outbox is { } outbox)
            await outbox.EndSaveAsync(async: true, cancellationToken).ConfigureAwait(false);
        return await Next.SavedChangesAsync(eventData, result, cancellationToken).ConfigureAwait(false);
    }

    private void Begin()
    {
        var own = Next is None ? null : link.Options.FindExtension<CoreOptionsExtension>()?.Interceptors;
        link.Outbox?.BeginSave(hasInterceptors: own?.Any(each => each is ISaveChangesInterceptor) == true);
        link.HasSaved = link.Provider != ContextLink.InMemory;
    }

    private ISaveChangesInterceptor Conflicted(ConcurrencyExceptionEventData eventData)
    {
        SaveConflicts.Report(link, eventData);
        return Next;
    }

    // An interceptor may reset entities too, as for a soft delete.
    private InterceptionResult<int> Intercepted(InterceptionResult<int> result)
    {
        link.UsedPending?.Entities.CorrectChangedCount();
        return result;
    }

    // A save can fail before it reaches the database, as when its token is cancelled already.
    private void Failed()
    {
        if (link.UsedPending?.Tracker is not { } tracker)
            return;
        tracker.Observe();
        tracker.SaveFailed(wasRefused: true);
    }

    private sealed class None : SaveChangesInterceptor;
}
