using System.Data.Common;
using System.Diagnostics;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha.Simulation.Tests;

public sealed class PlannedFailure : Exception;

public sealed class TransientFailure : DbException
{
    public override bool IsTransient => true;
}

/// <summary>EnableRetryOnFailure for both stores.</summary>
public sealed class Retries(ExecutionStrategyDependencies dependencies, Action<Note> record)
    : ExecutionStrategy(dependencies, 3, TimeSpan.FromMilliseconds(5))
{
    protected override bool ShouldRetryOn(Exception exception) => exception is DbException { IsTransient: true };

    protected override void OnRetry() => record(new(Fact.Retried));
}

/// <summary>Fails some commits before they are sent, and ends the process with SIGKILL just before or after one. Other threads are then at arbitrary points.</summary>
public sealed class CommitFaults(Dice dice) : DbTransactionInterceptor
{
    private volatile bool armed;

    public void KillSoon() => armed = true;

    /// <summary>A transaction interceptor keeps a save from sending its messages with COMMIT. A logger gets the same events, and does not.</summary>
    public void AddTo(DbContextOptionsBuilder options, bool asInterceptor)
    {
        if (asInterceptor)
        {
            options.AddInterceptors(this);
            return;
        }
        options.LogTo(
            (id, _) => id == RelationalEventId.TransactionCommitting || id == RelationalEventId.TransactionCommitted,
            data =>
            {
                if (data is TransactionEndEventData ended)
                    TransactionCommitted(ended.Transaction, ended);
                else if (data is TransactionEventData ending)
                    TransactionCommitting(ending.Transaction, ending, default);
            }
        );
    }

    public override InterceptionResult TransactionCommitting(
        DbTransaction transaction,
        TransactionEventData eventData,
        InterceptionResult result
    )
    {
        MaybeKill();
        return dice.OneIn(15) ? throw new TransientFailure() : result;
    }

    public override void TransactionCommitted(DbTransaction transaction, TransactionEndEventData eventData) =>
        MaybeKill();

    public override ValueTask<InterceptionResult> TransactionCommittingAsync(
        DbTransaction transaction,
        TransactionEventData eventData,
        InterceptionResult result,
        CancellationToken cancellationToken = default
    ) => new(TransactionCommitting(transaction, eventData, result));

    public override Task TransactionCommittedAsync(
        DbTransaction transaction,
        TransactionEndEventData eventData,
        CancellationToken cancellationToken = default
    )
    {
        MaybeKill();
        return Task.CompletedTask;
    }

    private void MaybeKill()
    {
        if (armed && dice.OneIn(4))
            Process.GetCurrentProcess().Kill();
    }
}
