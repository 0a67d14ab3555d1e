using System.Collections;
using System.Data.Common;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Reports the conflicts of saves to the running delivery. A rollback would change the entries before the delivery sees them.</summary>
internal static class SaveConflicts
{
    public static void Report(ContextLink link, ConcurrencyExceptionEventData eventData)
    {
        if (Delivery.Current is not { } delivery || link.Provider == ContextLink.InMemory)
            return;
        // A serialization failure or a deadlock says nothing about the rows' versions. Another interceptor may suppress it.
        if (eventData.Exception.InnerException is DbException)
        {
            link.Snapshot?.Failed(eventData.Exception);
            return;
        }
        HashCode version = new();
        foreach (var entry in eventData.Entries.Select(TrackedEntities.Unwrap))
        {
            version.Add(entry.EntityType.Name);
            var countsKey = !IsUnread(entry);
            foreach (var property in entry.EntityType.GetFlattenedProperties())
            {
                if (!property.IsConcurrencyToken && !(countsKey && property.IsPrimaryKey()))
                    continue;
                // The stored form, because an array or an object is a new instance in each call.
                var value = entry.GetOriginalValue(property);
                var stored = property.GetTypeMapping().Converter is { } converter
                    ? converter.ConvertToProvider(value)
                    : value;
                foreach (var part in stored is IEnumerable parts and not string ? parts : new[] { stored })
                    version.Add(part is ValueType ? part : part?.ToString());
            }
        }
        delivery.NoteConflict(eventData.Exception, version.ToHashCode());
    }

    // EF Core takes a new object that has a key for an update. Each call may generate another key, which shows no change of the database.
    private static bool IsUnread(IUpdateEntry entry) =>
        entry.EntityState == EntityState.Modified
        && EntityChange.WritesWholeRow(entry)
        && entry
            .EntityType.GetProperties()
            .All(property => property.IsForeignKey() || !EntityChange.HasNewValue(entry, property));
}
