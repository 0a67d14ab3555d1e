using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;

namespace Trilha;

/// <summary>Explicit messages and transactions on a context that has Trilha.</summary>
public static class TrilhaDbContextExtensions
{
    // OnConfiguring runs for each context, and a module's JSON metadata is expensive to build.
    private static readonly ConditionalWeakTable<Delegate, ModuleDefinition> Definitions = [];

    /// <summary>Adds a module to options that <c>AddTrilha</c> does not reach, as in a design-time factory or another container. Pass the same name and definition.</summary>
    public static DbContextOptionsBuilder UseTrilha<TContext>(
        this DbContextOptionsBuilder options,
        string module,
        Action<TrilhaBuilder<TContext>> configure
    )
        where TContext : DbContext
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(configure);
        if (!Definitions.TryGetValue(configure, out var definition) || definition.Name != module)
        {
            definition = new(module, typeof(TContext), new ContextDatabase<TContext>());
            configure(new(definition));
            Definitions.AddOrUpdate(configure, definition);
        }
        TrilhaOptionsExtension.AddTo(options, definition);
        return options;
    }

    /// <inheritdoc cref="UseTrilha{TContext}(DbContextOptionsBuilder, string, Action{TrilhaBuilder{TContext}})"/>
    public static DbContextOptionsBuilder<TContext> UseTrilha<TContext>(
        this DbContextOptionsBuilder<TContext> options,
        string module,
        Action<TrilhaBuilder<TContext>> configure
    )
        where TContext : DbContext =>
        (DbContextOptionsBuilder<TContext>)((DbContextOptionsBuilder)options).UseTrilha(module, configure);

    /// <summary>Adds a message to the next save, as <c>Add</c> does with an entity.</summary>
    /// <param name="context">The context.</param>
    /// <param name="message">A declared message, or an event that has a <c>Map</c>.</param>
    /// <param name="aggregate">An entity, whose key may still be ungenerated, or an <see cref="AggregateKey"/>.</param>
    /// <param name="options">A due time, or another tenant.</param>
    public static void Enqueue(
        this DbContext context,
        object message,
        object aggregate,
        EnqueueOptions? options = null
    ) => ContextLink.OutboxUnlessUnitTest(context)?.Enqueue(message, aggregate, options);

    /// <summary>Adds an audit entry to the next save, with the tenant that a message would get. One module of the database must call <c>WithAudit</c>.</summary>
    public static void Audit(this DbContext context, AuditEntry entry) =>
        ContextLink.OutboxUnlessUnitTest(context)?.Audit(entry);

    /// <summary>Writes a message at once, in the context's open transaction, as needed beside <c>ExecuteUpdate</c> or raw SQL. If this throws, the transaction can only roll back.</summary>
    /// <param name="context">The context.</param>
    /// <param name="message">A declared message, or an event that has a <c>Map</c>.</param>
    /// <param name="aggregate">An entity that has its key, or an <see cref="AggregateKey"/>.</param>
    /// <param name="options">A due time, or another tenant.</param>
    /// <param name="cancellationToken">Cancels the write.</param>
    public static Task EnqueueNowAsync(
        this DbContext context,
        object message,
        object aggregate,
        EnqueueOptions? options = null,
        CancellationToken cancellationToken = default
    ) =>
        ContextLink.OutboxUnlessUnitTest(context)?.EnqueueNowAsync(message, aggregate, options, cancellationToken)
        ?? Task.CompletedTask;

    /// <summary>Cancels the tenant's delayed message with this key, at once and in the context's open transaction.</summary>
    /// <returns>Whether it was still waiting. If so, it is never delivered once the transaction commits.</returns>
    public static Task<bool> CancelDelayedAsync(
        this DbContext context,
        string delayKey,
        string? tenantId = null,
        CancellationToken cancellationToken = default
    ) =>
        ContextLink.OutboxUnlessUnitTest(context)?.CancelDelayedAsync(delayKey, tenantId, cancellationToken)
        ?? Task.FromResult(false);

    /// <summary>Runs work in a transaction, saves, and commits. Inside another transaction it joins and commits nothing, and its failure dooms that transaction.</summary>
    /// <remarks>With <c>EnableRetryOnFailure</c> the work may run again, so load and create its entities inside it.</remarks>
    public static async Task<TResult> ExecuteInTransactionAsync<TResult>(
        this DbContext context,
        Func<CancellationToken, Task<TResult>> work,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(work);
        TResult result = default!;
        await context.ExecuteInTransactionAsync(KeepResultAsync, cancellationToken).ConfigureAwait(false);
        return result;

        async Task KeepResultAsync(CancellationToken token) => result = await work(token).ConfigureAwait(false);
    }

    /// <inheritdoc cref="ExecuteInTransactionAsync{TResult}"/>
    public static Task ExecuteInTransactionAsync(
        this DbContext context,
        Func<CancellationToken, Task> work,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(work);
        return ContextLink.OutboxUnlessUnitTest(context) is { } outbox
            ? ManagedTransaction.RunAsync(outbox, retry: true, _ => work(cancellationToken), cancellationToken)
            : RunAndSaveAsync();

        async Task RunAndSaveAsync()
        {
            await work(cancellationToken).ConfigureAwait(false);
            await context.SaveChangesAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Lets a second context write inside a handler, in a transaction of its own. Its writes survive the handler's failure, and a retry repeats them.</summary>
    public static void AllowSeparateTransaction(this DbContext context) =>
        ContextLink.OutboxUnlessUnitTest(context)?.AllowsSeparateTransaction = true;
}
