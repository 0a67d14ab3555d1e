using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Update;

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
        foreach (var entry in eventData.Entries.Select(TrackedEntities.Unwrap))
        {
            version.Add(entry.EntityType.Name);
            var countsKey = !IsUnread(entry);
            foreach (var property in entry.EntityType.GetFlattenedProperties())
            {
                if (!property.IsConcurrencyToken && !(countsKey && property.IsPrimaryKey()))
                    continue;
                // The stored value, because an array or an object may be a new instance in each call.
                var expected = entry.GetOriginalValue(property);
                if (property.GetTypeMapping().Converter is { } converter)
                    expected = converter.ConvertToProvider(expected);
                if (expected is byte[] bytes)
                    version.AddBytes(bytes);
                else
                    version.Add(expected);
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
    private static bool IsUnread(IUpdateEntry entry) =>
        entry.EntityState == EntityState.Modified
        && EntityChange.WritesWholeRow(entry)
        && entry
            .EntityType.GetProperties()
            .All(property => property.IsForeignKey() || !EntityChange.HasNewValue(entry, property));
}
