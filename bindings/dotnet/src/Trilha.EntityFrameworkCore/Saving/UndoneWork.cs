using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Keeps rows and messages together when the application goes on after a rollback or a reload. Neither of those resets the objects in memory.</summary>
/// <remarks>A message of undone work gives way to the same message raised again. If a save has only the message, or only its row, and might need the other, it is refused.</remarks>
internal sealed class UndoneWork(
    DbContext context,
    Func<object, IEnumerable<object>> raisedBy,
    Func<IEnumerable<Raised>> auditOfFailedSave
)
{
    // By entity, because a retry may give it to a new context.
    private static readonly ConditionalWeakTable<object, List<(Type Message, Func<bool> RolledBack)>> Stored = [];

    private readonly HashSet<object> reloaded = new(ReferenceEqualityComparer.Instance);

    // An audit entry may describe any row of its save, so it is in doubt once one of them is given up.
    private readonly HashSet<Raised> doubted = new(ReferenceEqualityComparer.Instance);
    private ChangeTracker? watched;

    /// <summary>Notes the messages that a save has taken from its entities. A save that committed by itself has no <paramref name="rolledBack"/>.</summary>
    public static void Saved(SaveBatch batch, Func<bool>? rolledBack)
    {
        var taken = batch
            .Durable.Where(each => each.Aggregate is EntityEntry)
            .Select(each => (each.Owner, Type: each.Value.GetType()))
            .Concat(batch.Audited.Select(entity => (Owner: entity, Type: typeof(AuditEntry))));
        foreach (var group in taken.GroupBy(each => each.Owner, ReferenceEqualityComparer.Instance))
        {
            if (Stored.TryGetValue(group.Key!, out var earlier))
                earlier.RemoveAll(old => old.RolledBack() || group.Any(each => each.Type == old.Message));
            if (rolledBack is not null)
                Stored.GetOrCreateValue(group.Key!).AddRange(group.Select(each => (each.Type, rolledBack)));
        }
    }

    /// <summary>The entity has its values from before the transaction again.</summary>
    public static void Restored(object entity) => Stored.Remove(entity);

    /// <summary>Refuses to write a whole entity again without the messages that rolled back with it.</summary>
    public static void RequireMessages(IList<IUpdateEntry> rows, List<Raised> durable)
    {
        foreach (var row in rows)
        {
            var entity = row.ToEntityEntry().Entity;
            if (!Stored.TryGetValue(entity, out var earlier))
                continue;
            var isWhole =
                row.EntityState != EntityState.Modified
                || row.EntityType.GetProperties()
                    .All(property =>
                        row.IsModified(property) || property.GetAfterSaveBehavior() != PropertySaveBehavior.Save
                    );
            if (
                isWhole
                && earlier
                    .Find(old =>
                        old.RolledBack()
                        && !durable.Exists(each =>
                            each.Repeats(old.Message, each.Value is AuditEntry ? each.Owner : entity)
                        )
                    )
                    .Message
                    is { } lost
            )
            {
                throw Refusal(
                    $"This {row.EntityType.ClrType.Name} is saved again without its {lost.Name}, which rolled back with an earlier save."
                );
            }
        }
    }

    /// <summary>Call it after a failed save, which the application may answer with Reload().</summary>
    public void WatchReloads()
    {
        if (watched is null)
            (watched = context.ChangeTracker).StateChanged += OnStateChanged;
    }

    public void Reset()
    {
        watched?.StateChanged -= OnStateChanged;
        watched = null;
        reloaded.Clear();
        doubted.Clear();
    }

    public bool WasReloaded(object raised) => reloaded.Contains(raised);

    public bool IsDoubted(Raised raised) => doubted.Contains(raised);

    /// <summary>Removes the messages of undone work.</summary>
    public void RemoveFrom(List<Raised> durable, IList<IUpdateEntry> rows)
    {
        foreach (var undone in durable.Where(each => IsUndone(each) && rows.Any(row => MayDescribe(each, row))))
        {
            if (durable.Exists(each => !IsUndone(each) && each.Repeats(undone.Value.GetType(), undone.Owner)))
                continue;
            throw Refusal(
                $"{undone.Value.GetType().Name} belongs to work that was rolled back or reloaded, and this save may hold a part of that work."
            );
        }
        durable.RemoveAll(IsUndone);
        if (doubted.Count == 0)
            return;
        if (
            durable
                .Where(each => each.Value is AuditEntry)
                .GroupBy(each => each.Owner)
                .Any(same => same.Count(doubted.Contains) > same.Count(each => !doubted.Contains(each)))
        )
        {
            throw Refusal(
                "An audit entry of a failed save is left, and may describe a change that has since been reloaded or detached."
            );
        }
        durable.RemoveAll(doubted.Contains);
    }

    // A failed save leaves the other entities of a shared table marked as modified.
    private static bool HasChange(IUpdateEntry row) =>
        row.EntityState != EntityState.Modified
        || row.EntityType.GetComplexProperties().Any()
        || row.EntityType.GetProperties()
            .Any(property =>
                !property.GetValueComparer().Equals(row.GetCurrentValue(property), row.GetOriginalValue(property))
            );

    // A reload concerns only the entity and what it holds. After a rollback, any row may be left over.
    private static bool MayDescribe(Raised undone, IUpdateEntry row) =>
        undone.RolledBack?.Invoke() == true
        || undone.HasRow
        || undone.Aggregate is not EntityEntry owner
        || row.EntityType.GetForeignKeys()
            .Any(key =>
                HasChange(row)
                && key.PrincipalToDependent is not null
                && key.PrincipalEntityType.IsAssignableFrom(owner.Metadata)
                && key.Properties.Select(row.GetCurrentValue)
                    .SequenceEqual(key.PrincipalKey.Properties.Select(part => owner.Property(part).CurrentValue))
            );

    private static TrilhaException Refusal(string cause) =>
        new(
            "TRANSACTION_NOT_REPEATABLE",
            $"{cause} Call ChangeTracker.Clear() before you go on, and load or create the entities again in each attempt."
        );

    private bool IsUndone(Raised raised) => raised.RolledBack?.Invoke() == true || WasReloaded(raised.Value);

    private void OnStateChanged(object? sender, EntityStateChangedEventArgs change)
    {
        if (change is { NewState: EntityState.Unchanged, OldState: not EntityState.Detached })
            reloaded.UnionWith(raisedBy(change.Entry.Entity));
        if (
            change is
            {
                NewState: EntityState.Unchanged or EntityState.Detached,
                OldState: not (EntityState.Unchanged or EntityState.Detached)
            }
        )
            doubted.UnionWith(auditOfFailedSave());
    }
}
