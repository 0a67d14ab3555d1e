using System.Data;
using System.Data.Common;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Follows the saves of a running delivery, and reports their conflicts to it. A rollback would change the entries before the delivery sees them.</summary>
internal sealed class ConflictInterceptor(ContextLink link) : SaveChangesInterceptor
{
    public override InterceptionResult<int> SavingChanges(DbContextEventData eventData, InterceptionResult<int> result)
    {
        link.HasSaved = true;
        if (Delivery.Current is not null)
            link.Comparisons.BeginSave();
        return result;
    }

    public override ValueTask<InterceptionResult<int>> SavingChangesAsync(
        DbContextEventData eventData,
        InterceptionResult<int> result,
        CancellationToken cancellationToken = default
    ) => new(SavingChanges(eventData, result));

    public override int SavedChanges(SaveChangesCompletedEventData eventData, int result)
    {
        if (link.GuardedDelivery is not null)
            link.Comparisons.Saved(link.Outbox!.Record!.Span);
        return result;
    }

    public override ValueTask<int> SavedChangesAsync(
        SaveChangesCompletedEventData eventData,
        int result,
        CancellationToken cancellationToken = default
    ) => new(SavedChanges(eventData, result));

    public override void SaveChangesFailed(DbContextErrorEventData eventData)
    {
        HandlerStatements.Failed(link, eventData.Exception);
        // A column whose type is not the model's can take a value that it cannot be compared with, as varchar[] takes text[].
        if (
            eventData.Exception.InnerException is DbException { SqlState: "42883" } undefined
            && undefined.Data["Routine"] is "op_error"
            && link.GuardedDelivery is { } delivery
            && link.Comparisons.HasConditions
        )
        {
            delivery.Guard.DistrustsOriginals = true;
            delivery.Repeat(new DBConcurrencyException("A column cannot be compared, so the handler runs again."));
        }
    }

    public override Task SaveChangesFailedAsync(
        DbContextErrorEventData eventData,
        CancellationToken cancellationToken = default
    )
    {
        SaveChangesFailed(eventData);
        return Task.CompletedTask;
    }

    public override InterceptionResult ThrowingConcurrencyException(
        ConcurrencyExceptionEventData eventData,
        InterceptionResult result
    )
    {
        if (Delivery.Current is not { } delivery)
            return result;
        // A serialization failure or a deadlock, which says nothing about the rows' versions.
        if (eventData.Exception.InnerException is DbException)
        {
            HandlerStatements.Failed(link, eventData.Exception);
            return result;
        }
        HashCode version = new();
        var entries = eventData.Entries.Select(TrackedEntities.Unwrap).ToList();
        foreach (var entry in entries)
        {
            version.Add(entry.EntityType.Name);
            var countsKey = !IsUnread(entry);
            foreach (var property in entry.EntityType.GetFlattenedProperties())
            {
                if (property.IsConcurrencyToken || (countsKey && property.IsPrimaryKey()))
                    ComparableColumns.AddOriginal(ref version, entry, property);
            }
        }
        var comparison = link.GuardedDelivery is null ? null : link.Comparisons.Find(entries);
        foreach (var (entry, property) in comparison?.Originals ?? [])
            ComparableColumns.AddOriginal(ref version, entry, property);
        if (comparison is { IsExpected: true })
            link.Comparisons.LeaveToApplication(entries);
        delivery.NoteConflict(eventData.Exception, version.ToHashCode(), comparison?.IsExpected);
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
