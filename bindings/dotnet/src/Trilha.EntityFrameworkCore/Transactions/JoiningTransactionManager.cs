using System.Data.Common;
using System.Transactions;
using Microsoft.EntityFrameworkCore.Storage;
using IsolationLevel = System.Data.IsolationLevel;

namespace Trilha;

/// <summary>Makes BeginTransaction join the transaction of a delivery or of ExecuteInTransactionAsync.</summary>
internal sealed class JoiningTransactionManager(IRelationalTransactionManager inner, ContextLink link)
    : IRelationalTransactionManager,
        ITransactionEnlistmentManager
{
    private readonly ContextLink link = link.Decorating<IDbContextTransactionManager>();

    public IDbContextTransaction? CurrentTransaction => inner.CurrentTransaction;
    public Transaction? CurrentAmbientTransaction => Enlistment.CurrentAmbientTransaction;
    public Transaction? EnlistedTransaction => Enlistment.EnlistedTransaction;

    private ITransactionEnlistmentManager Enlistment => (ITransactionEnlistmentManager)inner;

    public IDbContextTransaction BeginTransaction() => BeginTransaction(IsolationLevel.Unspecified);

    public IDbContextTransaction BeginTransaction(IsolationLevel isolationLevel)
    {
        if (Session.Completed(JoinAsync(isolationLevel, async: false, CancellationToken.None)) is { } joined)
            return joined;
        using var writer = link.Outbox?.JoinWriters();
        return inner.BeginTransaction(isolationLevel);
    }

    public Task<IDbContextTransaction> BeginTransactionAsync(CancellationToken cancellationToken = default) =>
        BeginTransactionAsync(IsolationLevel.Unspecified, cancellationToken);

    public async Task<IDbContextTransaction> BeginTransactionAsync(
        IsolationLevel isolationLevel,
        CancellationToken cancellationToken = default
    )
    {
        if (await JoinAsync(isolationLevel, async: true, cancellationToken).ConfigureAwait(false) is { } joined)
            return joined;
        using var writer = link.Outbox?.JoinWriters();
        return await inner.BeginTransactionAsync(isolationLevel, cancellationToken).ConfigureAwait(false);
    }

    public IDbContextTransaction? UseTransaction(DbTransaction? transaction) =>
        UseTransaction(transaction, Guid.NewGuid());

    public IDbContextTransaction? UseTransaction(DbTransaction? transaction, Guid transactionId) =>
        inner.UseTransaction(LeaveFor(transaction), transactionId);

    public Task<IDbContextTransaction?> UseTransactionAsync(
        DbTransaction? transaction,
        CancellationToken cancellationToken = default
    ) => UseTransactionAsync(transaction, Guid.NewGuid(), cancellationToken);

    public Task<IDbContextTransaction?> UseTransactionAsync(
        DbTransaction? transaction,
        Guid transactionId,
        CancellationToken cancellationToken = default
    ) => inner.UseTransactionAsync(LeaveFor(transaction), transactionId, cancellationToken);

    public void CommitTransaction() => inner.CommitTransaction();

    public Task CommitTransactionAsync(CancellationToken cancellationToken = default) =>
        inner.CommitTransactionAsync(cancellationToken);

    public void RollbackTransaction() => inner.RollbackTransaction();

    public Task RollbackTransactionAsync(CancellationToken cancellationToken = default) =>
        inner.RollbackTransactionAsync(cancellationToken);

    public void EnlistTransaction(Transaction? transaction) => Enlistment.EnlistTransaction(transaction);

    public void ResetState() => inner.ResetState();

    public Task ResetStateAsync(CancellationToken cancellationToken = default) =>
        inner.ResetStateAsync(cancellationToken);

    private async Task<JoinedTransaction?> JoinAsync(
        IsolationLevel level,
        bool async,
        CancellationToken cancellationToken
    )
    {
        link.Outbox?.CheckWrite();
        return CurrentTransaction is OutboxTransaction { Record.IsManaged: true } outer
            ? await JoinedTransaction
                .BeginAsync(outer, link.Outbox, level, async, cancellationToken)
                .ConfigureAwait(false)
            : null;
    }

    // EF Core drops its current transaction without disposing it. It keeps one of the same object, although Npgsql reuses those.
    private DbTransaction? LeaveFor(DbTransaction? next)
    {
        if (CurrentTransaction is not OutboxTransaction current)
            return next;
        if (current.Record.Transaction != next)
            current.Leave();
        else if (!current.Record.IsActive)
            inner.UseTransaction(null);
        return next;
    }
}
