using System.Data.Common;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.Extensions.DependencyInjection;

namespace Trilha;

/// <summary>Shows each statement of a handler to its <see cref="HandlerSnapshot"/>, just before it is sent.</summary>
internal class LockInterceptor(ContextLink link) : DbCommandInterceptor
{
    protected ContextLink Link => link;

    public override InterceptionResult<DbDataReader> ReaderExecuting(
        DbCommand command,
        CommandEventData eventData,
        InterceptionResult<DbDataReader> result
    ) => Check(command, result);

    public override ValueTask<InterceptionResult<DbDataReader>> ReaderExecutingAsync(
        DbCommand command,
        CommandEventData eventData,
        InterceptionResult<DbDataReader> result,
        CancellationToken cancellationToken = default
    ) => CheckAsync(command, result);

    public override InterceptionResult<int> NonQueryExecuting(
        DbCommand command,
        CommandEventData eventData,
        InterceptionResult<int> result
    ) => Check(command, result);

    public override ValueTask<InterceptionResult<int>> NonQueryExecutingAsync(
        DbCommand command,
        CommandEventData eventData,
        InterceptionResult<int> result,
        CancellationToken cancellationToken = default
    ) => CheckAsync(command, result);

    public override InterceptionResult<object> ScalarExecuting(
        DbCommand command,
        CommandEventData eventData,
        InterceptionResult<object> result
    ) => Check(command, result);

    public override ValueTask<InterceptionResult<object>> ScalarExecutingAsync(
        DbCommand command,
        CommandEventData eventData,
        InterceptionResult<object> result,
        CancellationToken cancellationToken = default
    ) => CheckAsync(command, result);

    protected void RefuseIfStopped()
    {
        if (link.IsStopped)
            throw new InvalidOperationException(
                "The handler has returned without awaiting this work, and its transaction rolls back."
            );
    }

    private InterceptionResult<T> Check<T>(DbCommand command, InterceptionResult<T> result)
    {
        link.Snapshot?.Sending(command.CommandText).Begin();
        return result;
    }

    private async ValueTask<T> CheckAsync<T>(DbCommand command, T result)
    {
        if (link.Snapshot?.Sending(command.CommandText).BeginAsync() is not { IsCompletedSuccessfully: false } begin)
            return result;
        // The context must count as busy, in case the handler returns without awaiting this.
        using (link.Context.GetService<IConcurrencyDetector>().EnterCriticalSection())
            await begin.ConfigureAwait(false);
        RefuseIfStopped();
        return result;
    }

    /// <summary>The application's interceptors run after Trilha's, and one may add FOR UPDATE. So a second check follows them.</summary>
    internal sealed class AddedLast(IInterceptors others, IServiceProvider services) : IInterceptors
    {
        private IInterceptor? Commands =>
            field ??= others.Aggregate<IDbCommandInterceptor>() switch
            {
                (null or CommandInterceptor) and var own => own,
                var all => NewAggregator()
                    .AggregateInterceptors([all, new LockInterceptor(services.GetRequiredService<ContextLink>())]),
            };

        public TInterceptor? Aggregate<TInterceptor>()
            where TInterceptor : class, IInterceptor =>
            typeof(TInterceptor) == typeof(IDbCommandInterceptor)
                ? (TInterceptor?)Commands
                : others.Aggregate<TInterceptor>();

        // The context's own aggregator only repeats its first result.
        private IInterceptorAggregator NewAggregator() =>
            (IInterceptorAggregator)
                Activator.CreateInstance(
                    services
                        .GetServices<IInterceptorAggregator>()
                        .First(each => each.InterceptorType == typeof(IDbCommandInterceptor))
                        .GetType()
                )!;
    }
}
