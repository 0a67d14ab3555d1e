using System.Diagnostics.CodeAnalysis;
using System.Linq.Expressions;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Adds the outbox to a save. Unlike an interceptor it runs inside the execution strategy, and before the changes are accepted.</summary>
internal sealed class OutboxDatabase(IDatabase inner, ContextLink link) : IDatabase
{
    private readonly ContextLink link = link.Decorating<IDatabase>().NoteUse();

    public IDatabase Inner => inner;

    public int SaveChanges(IList<IUpdateEntry> entries) =>
        link.Outbox is { } outbox
            ? Session.Completed(
                outbox.SaveAsync(
                    entries,
                    () => Task.FromResult(inner.SaveChanges(entries)),
                    async: false,
                    CancellationToken.None
                )
            )
            : inner.SaveChanges(entries);

    public Task<int> SaveChangesAsync(IList<IUpdateEntry> entries, CancellationToken cancellationToken = default) =>
        link.Outbox is { } outbox
            ? outbox.SaveAsync(
                entries,
                () => inner.SaveChangesAsync(entries, cancellationToken),
                async: true,
                cancellationToken
            )
            : inner.SaveChangesAsync(entries, cancellationToken);

    public Func<QueryContext, TResult> CompileQuery<TResult>(Expression query, bool async)
    {
        var compiled = inner.CompileQuery<TResult>(query, async);
        if (
            query is MethodCallExpression
            {
                Method.Name: nameof(EntityFrameworkQueryableExtensions.ExecuteUpdate)
                    or nameof(EntityFrameworkQueryableExtensions.ExecuteDelete)
            } write
        )
            compiled = WatchBulkWrite(compiled, write.Method.GetGenericArguments().FirstOrDefault(typeof(object)));
        var (calls, queried) = ChainOf(query);
        var isUntracked = IsUntracked(calls, link.Context);
        // EF Core reports Reload() and GetDatabaseValues() in no other way. It reads an owned entity through its owner, in a further projection.
        var isReload = query.Type == typeof(object[]);
        var projections = calls.Count(name => name is nameof(Queryable.Select) or nameof(Queryable.SelectMany));
        var reloadedKey = projections == 1 ? queried?.FindPrimaryKey() : null;
        // Contexts share compiled queries, so this must not capture the current one.
        return running =>
        {
            var own = running.Context.GetService<ContextLink>().NoteUse();
            // A context that has tracked nothing holds no tenant's events.
            if (own.Module is { Tenant: not null } or { Company: not null })
                (isUntracked ? own.UsedPending : own.Pending)?.Querying(queried);
            if (TenantCheck.Current is not null)
                own.LastQuery = (running, queried);
            if (isReload && own.UsedPending is { } pending)
                pending.Undo.ReadingDatabaseValues(pending.Entities.Find(reloadedKey, [.. running.Parameters.Values]));
            if (ScopeWatcher.Current is { } scope)
            {
                own.UsedOutbox?.RefuseInnerScope();
                own.Pending?.Undo.Scopes.Watch(scope);
            }
            return compiled(running);
        };
    }

    [Experimental("EF9100")]
    public Expression<Func<QueryContext, TResult>> CompileQueryExpression<TResult>(Expression query, bool async) =>
        inner.CompileQueryExpression<TResult>(query, async);

    // The names of a query's calls, last first, and the entity that it begins with.
    private static (List<string> Calls, IEntityType? Root) ChainOf(Expression query)
    {
        List<string> calls = [];
        for (; query is MethodCallExpression { Arguments: [var source, ..] } call; query = source)
            calls.Add(call.Method.Name);
        return (calls, (query as EntityQueryRootExpression)?.EntityType);
    }

    private static bool IsUntracked(List<string> calls, DbContext context) =>
        calls.Find(name => name is "AsTracking" or "AsNoTracking" or "AsNoTrackingWithIdentityResolution") is { } last
            ? last != "AsTracking"
            : context.ChangeTracker.QueryTrackingBehavior != QueryTrackingBehavior.TrackAll;

    private static Func<QueryContext, TResult> WatchBulkWrite<TResult>(Func<QueryContext, TResult> write, Type element)
    {
        return running =>
        {
            if (running.Context.GetService<ContextLink>().Outbox is not { } outbox)
                return write(running);
            var end = outbox.BeginBulkWrite(element);
            using var writer = outbox.JoinWriters();
            var result = write(running);
            if (result is int rows)
                end(rows);
            return result is Task<int> writing ? (TResult)(object)EndAsync(writing, end) : result;
        };

        static async Task<int> EndAsync(Task<int> writing, Action<int> end)
        {
            var rows = await writing.ConfigureAwait(false);
            end(rows);
            return rows;
        }
    }
}
