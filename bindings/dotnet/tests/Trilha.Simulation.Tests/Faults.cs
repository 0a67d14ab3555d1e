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
