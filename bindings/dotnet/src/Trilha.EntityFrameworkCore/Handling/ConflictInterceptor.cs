using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Trilha;

/// <summary>Tells a running delivery which version of which row its failed save expected. A rollback would change the entries before the delivery sees them.</summary>
internal sealed class ConflictInterceptor : SaveChangesInterceptor
{
    public override InterceptionResult ThrowingConcurrencyException(
        ConcurrencyExceptionEventData eventData,
        InterceptionResult result
    )
    {
        if (Delivery.Current is not { } delivery)
            return result;
        HashCode version = new();
        foreach (var entry in eventData.Entries)
        {
            version.Add(entry.Metadata.Name);
            var (expected, countsKey) = (entry.OriginalValues, !IsUnread(entry));
            foreach (var property in entry.Metadata.GetFlattenedProperties())
            {
                if (
                    (property.IsConcurrencyToken || (countsKey && property.IsPrimaryKey()))
                    && expected[property] is { } value
                )
                    version.Add(property.GetValueComparer().GetHashCode(value));
            }
        }
        delivery.NoteConflict(eventData.Exception, version.ToHashCode());
        return result;
    }

    public override ValueTask<InterceptionResult> ThrowingConcurrencyExceptionAsync(
        ConcurrencyExceptionEventData eventData,
        InterceptionResult result,
        CancellationToken cancellationToken = default
    ) => new(ThrowingConcurrencyException(eventData, result));

    // EF Core takes a new object that has a key for an update. Each call may generate another key, which shows no change of the database.
    private static bool IsUnread(EntityEntry entry) =>
        entry.State == EntityState.Modified
        && entry.Properties.All(property =>
            property.Metadata.IsForeignKey()
            || property.Metadata.GetValueComparer().Equals(property.OriginalValue, property.CurrentValue)
        );
}
