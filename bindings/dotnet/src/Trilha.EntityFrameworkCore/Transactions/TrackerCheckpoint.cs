using System.Collections;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;

namespace Trilha;

/// <summary>Puts a context back to its state before a transaction, so that a retry does not take rolled-back changes for saved.</summary>
/// <remarks>Entities of the failed attempt are detached, and earlier ones get their values back. Where that is not enough, the retry is refused.</remarks>
internal sealed class TrackerCheckpoint(ContextOutbox outbox)
{
    // Entities of failed attempts whose events were not saved, and may be raised twice.
    private readonly HashSet<object> spent = new(ReferenceEqualityComparer.Instance);
    private List<(EntityEntry Entry, PropertyValues Values, List<object?> Related)> earlier = [];
    private bool hadChanges,
        rewound;

    public Exception? Failure
    {
        get;
        set
        {
            field = value;
            rewound = false;
        }
    }

    public void BeginAttempt()
    {
        if (Failure is not null && !rewound)
            Rewind();
        hadChanges = outbox.Context.ChangeTracker.HasChanges();
        earlier = outbox.Pending.Entries().ConvertAll(entry => (entry, entry.OriginalValues.Clone(), Related(entry)));
    }

    public void CheckAttempt()
    {
        if (
            spent.Count > 0
            && outbox.Pending.Entries().Select(entry => entry.Entity).FirstOrDefault(spent.Contains) is { } reused
        )
        {
            throw NotRepeatable($"it adds a {reused.GetType().Name} with events that was created outside it");
        }
    }

    private static List<object?> Related(EntityEntry entry) =>
        [
            .. entry.Navigations.SelectMany(navigation =>
                navigation.Metadata.IsCollection
                    ? (navigation.CurrentValue as IEnumerable)?.Cast<object?>() ?? []
                    : [navigation.CurrentValue]
            ),
        ];

    private void Rewind()
    {
        if (hadChanges)
            throw NotRepeatable("the context had unsaved changes when it began");
        foreach (var (entry, _, related) in earlier)
        {
            if (
                entry.State is EntityState.Detached or EntityState.Deleted
                || !Related(entry).SequenceEqual(related, ReferenceEqualityComparer.Instance)
            )
            {
                throw NotRepeatable(
                    $"it removed a {entry.Metadata.ClrType.Name} that was loaded before it, or changed its related entities"
                );
            }
        }
        var kept = earlier.Select(each => each.Entry.Entity).ToHashSet(ReferenceEqualityComparer.Instance);
        foreach (var entry in outbox.Pending.Entries().Where(entry => !kept.Contains(entry.Entity)))
        {
            if (outbox.Pending.EventsOf(entry.Entity).Count > 0)
                spent.Add(entry.Entity);
            entry.State = EntityState.Detached;
        }
        foreach (var (entry, values, _) in earlier)
        {
            entry.CurrentValues.SetValues(values);
            entry.OriginalValues.SetValues(values);
            entry.State = EntityState.Unchanged;
            outbox.Pending.ClearEvents(entry.Entity);
            UndoneWork.Restored(entry.Entity);
        }
        outbox.Pending.Forget(warn: false);
        rewound = true;
    }

    private TrilhaException NotRepeatable(string reason) =>
        new(
            "TRANSACTION_NOT_REPEATABLE",
            $"The transaction rolled back after a transient error, and cannot be repeated because {reason}. Load, create and change its entities inside ExecuteInTransactionAsync.",
            Failure,
            isTransient: true
        );
}
