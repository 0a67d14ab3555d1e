using System.Linq.Expressions;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Notices a row that changes between a handler's untracked read of it and a tracking one.</summary>
/// <remarks>A repository may copy the first entity's values to the second. The save would then compare the newer values, and lose the update between them.</remarks>
internal sealed class UntrackedReads
{
    private readonly Dictionary<(IEntityType Root, int Key), List<(IProperty Property, object? Value)>> reads = [];

    public static bool IsUntracked(Expression query, DbContext context) =>
        query switch
        {
            MethodCallExpression { Method.Name: nameof(EntityFrameworkQueryableExtensions.AsTracking) } => false,
            MethodCallExpression
            {
                Method.Name: nameof(EntityFrameworkQueryableExtensions.AsNoTracking)
                    or nameof(EntityFrameworkQueryableExtensions.AsNoTrackingWithIdentityResolution)
            } => true,
            MethodCallExpression { Arguments: [var source, ..] } => IsUntracked(source, context),
            _ => context.ChangeTracker.QueryTrackingBehavior != QueryTrackingBehavior.TrackAll,
        };

    /// <summary>Takes a query that returns one untracked entity.</summary>
    public static Func<QueryContext, TResult> Watch<TResult>(Func<QueryContext, TResult> query, IEntityType type)
    {
        if (
            type.FindPrimaryKey()?.Properties.Any(key => key.IsShadowProperty()) != false
            || (typeof(TResult) != type.ClrType && typeof(TResult) != typeof(Task<>).MakeGenericType(type.ClrType))
        )
            return query;
        var noteAsync =
            typeof(TResult) == type.ClrType
                ? null
                : typeof(UntrackedReads)
                    .GetMethod(nameof(NoteAsync))!
                    .MakeGenericMethod(type.ClrType)
                    .CreateDelegate<Func<UntrackedReads, IEntityType, TResult, TResult>>();
        return running =>
        {
            var result = query(running);
            if (
                Delivery.Current is null
                || running.Context.GetService<ContextLink>() is not { GuardedDelivery.Guard.HasSnapshot: false } link
            )
                return result;
            var untracked = link.Comparisons.Untracked;
            return noteAsync is null ? untracked.Note(type, result) : noteAsync(untracked, type, result);
        };
    }

    public async Task<T> NoteAsync<T>(IEntityType type, Task<T> reading) =>
        Note(type, await reading.ConfigureAwait(false));

    public bool HasChanged(IUpdateEntry queried) =>
        reads.Count > 0
        && reads.TryGetValue(KeyOf(queried.EntityType, queried.GetCurrentValue), out var read)
        && read.Exists(each =>
            each.Property.DeclaringType.IsAssignableFrom(queried.EntityType)
            && !each.Property.GetValueComparer().Equals(each.Value, queried.GetCurrentValue(each.Property))
        );

    private static (IEntityType, int) KeyOf(IEntityType type, Func<IProperty, object?> valueOf) =>
        (
            type.GetRootType(),
            type.FindPrimaryKey()!
                .Properties.Aggregate(0, (hash, key) =>
                    HashCode.Combine(hash, key.GetKeyValueComparer().GetHashCode(valueOf(key)))
                )
        );

    private T Note<T>(IEntityType type, T entity)
    {
        if (entity is not null)
            reads.TryAdd(
                KeyOf(type, ValueOf),
                [
                    .. type.GetProperties()
                        .Where(each => !each.IsShadowProperty())
                        .Select(each => (each, each.GetValueComparer().Snapshot(ValueOf(each)))),
                ]
            );
        return entity;

        object? ValueOf(IProperty property) => property.GetGetter().GetClrValueUsingContainingEntity(entity!);
    }
}
