using System.Collections;
using System.Data.Common;
using System.Linq.Expressions;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.EntityFrameworkCore.Query.Internal;

// CreateDbCommand() works only on results that have an internal interface.
#pragma warning disable EF1001

namespace Trilha;

/// <summary>Connects one compiled query to the <see cref="EarlierReads"/> of the handlers that run it. A query that no handler runs is not examined.</summary>
internal sealed class HandlerQuery(Expression query, IModel model, bool isNoTracking)
{
    private ResultShape Shape => field ??= new(model, query);

    private List<IProperty> Overwritten => field ??= BulkUpdate.FindOverwritten(model, (MethodCallExpression)query);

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

    public static Func<QueryContext, TResult> Watch<TResult>(
        Func<QueryContext, TResult> compiled,
        HandlerQuery query
    ) =>
        running =>
            Delivery.Current is { ComparesValues: true } delivery
                ? query.Run(compiled, running, delivery)
                : compiled(running);

    public static async Task<T> ObserveAsync<T>(object reading, Action<object?> note)
    {
        var result = await ((Task<T>)reading).ConfigureAwait(false);
        note(result);
        return result;
    }

    public static object ObserveAll<T>(object results, Action<object?> note) =>
        results is IRelationalQueryingEnumerable querying ? new Results<T>(querying, note) : results;

    private TResult Run<TResult>(Func<QueryContext, TResult> compiled, QueryContext running, Delivery delivery)
    {
        var isOwn = running.Context.GetService<ContextLink>().GuardedDelivery is not null;
        var reads = EarlierReads.Of(delivery);
        switch ((query as MethodCallExpression)?.Method.Name)
        {
            case nameof(EntityFrameworkQueryableExtensions.ExecuteUpdate):
                delivery.Guard.IsExposed |= isOwn && Overwritten.Exists(reads.MayBeSourceOf);
                return compiled(running);
            case nameof(EntityFrameworkQueryableExtensions.ExecuteDelete):
                return compiled(running);
        }
        var isUntracked = !isOwn || isNoTracking;
        var result = compiled(running);
        return isUntracked || Shape.HasProjections ? Observer<TResult>.Observe(result, Note) : result;

        void Note(object? each)
        {
            try
            {
                reads.Note(Shape, running, each, isUntracked);
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                delivery.Guard.IsExposed = true; // a getter or a comparer of the application has failed
            }
        }
    }

    /// <summary>Shows each result to a function, whether the query returns one, a task or a sequence.</summary>
    private static class Observer<TResult>
    {
        public static readonly Func<TResult, Action<object?>, TResult> Observe = Create();

        private static Func<TResult, Action<object?>, TResult> Create()
        {
            if (typeof(TResult) == typeof(IEnumerable))
                return (result, note) => (TResult)ObserveAll<object>(result!, note);
            var kind = typeof(TResult).IsGenericType ? typeof(TResult).GetGenericTypeDefinition() : null;
            var name =
                kind == typeof(Task<>) ? nameof(ObserveAsync)
                : kind == typeof(IEnumerable<>) || kind == typeof(IAsyncEnumerable<>) ? nameof(ObserveAll)
                : null;
            if (name is null)
            {
                return (result, note) =>
                {
                    note(result);
                    return result;
                };
            }
            var observe = typeof(HandlerQuery)
                .GetMethod(name)!
                .MakeGenericMethod(typeof(TResult).GenericTypeArguments)
                .CreateDelegate<Func<object, Action<object?>, object>>();
            return (result, note) => (TResult)observe(result!, note);
        }
    }

    private sealed class Results<T>(IRelationalQueryingEnumerable inner, Action<object?> note)
        : IEnumerable<T>,
            IAsyncEnumerable<T>,
            IRelationalQueryingEnumerable
    {
        public DbCommand CreateDbCommand() => inner.CreateDbCommand();

        public string ToQueryString() => inner.ToQueryString();

        public IEnumerator<T> GetEnumerator()
        {
            foreach (var result in ((IEnumerable)inner).Cast<T>())
            {
                note(result);
                yield return result;
            }
        }

        IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

        public async IAsyncEnumerator<T> GetAsyncEnumerator(CancellationToken cancellationToken = default)
        {
            await foreach (
                var result in ((IAsyncEnumerable<T>)inner).WithCancellation(cancellationToken).ConfigureAwait(false)
            )
            {
                note(result);
                yield return result;
            }
        }
    }
}
