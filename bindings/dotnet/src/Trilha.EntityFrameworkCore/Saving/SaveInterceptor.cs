using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;

namespace Trilha;

/// <summary>Reports the start and end of a save. As one of EF Core's own services, it runs before the application's interceptors.</summary>
internal sealed class SaveInterceptor(ContextLink link, IDbContextOptions options) : SaveChangesInterceptor
{
    private bool HasOthers =>
        options
            .FindExtension<CoreOptionsExtension>()
            ?.Interceptors?.Any(interceptor => interceptor is ISaveChangesInterceptor) == true;

    public override InterceptionResult<int> SavingChanges(DbContextEventData eventData, InterceptionResult<int> result)
    {
        link.Outbox?.BeginSave(HasOthers);
        return result;
    }

    public override ValueTask<InterceptionResult<int>> SavingChangesAsync(
        DbContextEventData eventData,
        InterceptionResult<int> result,
        CancellationToken cancellationToken = default
    ) => new(SavingChanges(eventData, result));

    public override int SavedChanges(SaveChangesCompletedEventData eventData, int result)
    {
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
        if (link.Outbox is { } outbox)
            await outbox.EndSaveAsync(async: true, cancellationToken).ConfigureAwait(false);
        return result;
    }
}
