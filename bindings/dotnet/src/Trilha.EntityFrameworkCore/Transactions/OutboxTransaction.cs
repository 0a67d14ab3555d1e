using System.Data;
using System.Data.Common;
using System.Diagnostics;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha;

internal sealed class OutboxTransactionFactory(RelationalTransactionFactoryDependencies dependencies)
    : IRelationalTransactionFactory
{
    public RelationalTransaction Create(
        IRelationalConnection connection,
        DbTransaction transaction,
        Guid transactionId,
        IDiagnosticsLogger<DbLoggerCategory.Database.Transaction> logger,
        bool transactionOwned
    ) =>
        new OutboxTransaction(
            connection,
            transaction,
            transactionId,
            logger,
            transactionOwned,
            dependencies.SqlGenerationHelper
        );
}

/// <summary>One context's view of a transaction. It commits through the record. While that is managed, the application's calls end only its own inner transaction.</summary>
internal sealed class OutboxTransaction : RelationalTransaction, IInfrastructure<DbTransaction>
{
    private readonly ContextLink link;
    private readonly bool owned;
    private readonly MessageTracker? messages;
    private bool left;

    public OutboxTransaction(
        IRelationalConnection connection,
        DbTransaction transaction,
        Guid id,
        IDiagnosticsLogger<DbLoggerCategory.Database.Transaction> logger,
        bool owned,
        ISqlGenerationHelper sql
    )
        : base(connection, transaction, id, logger, owned, sql)
    {
        this.owned = owned;
        link = connection.Context.GetService<ContextLink>();
        var dialect = ContextLink.DialectOf(link.Provider);
        Record = owned
            ? TransactionRecord.Begin(dialect, connection.DbConnection, transaction)
            : TransactionRecord.Share(dialect, connection.DbConnection, transaction);
        Record.TimeoutSeconds ??= connection.CommandTimeout;
        if (owned)
            Record.HasInterceptor =
                connection.Context.GetService<IInterceptors>().Aggregate<IDbTransactionInterceptor>() is not null;
        messages = link.Pending?.Tracker;
        messages?.Enter(Record);
    }

    public TransactionRecord Record { get; }

    DbTransaction IInfrastructure<DbTransaction>.Instance
    {
        get
        {
            if (!link.IsCreatingCommand)
                Record.Snapshot?.HandingOut("GetDbTransaction()");
            link.IsCreatingCommand = false; // EF Core takes it once, and no hook follows if a parameter then fails
            return Record.Transaction;
        }
    }

    // EF Core's own savepoint around a save undoes none of the application's work.
    public TransactionRecord? RecordOutsideSave => messages?.IsSaving == true ? null : Record;

    public override void Commit() => Session.Completed(CommitAsync(async: false, CancellationToken.None));

    public override Task CommitAsync(CancellationToken cancellationToken = default) =>
        CommitAsync(async: true, cancellationToken);

    /// <summary>Commits and releases the connection. The caller runs the events that it returns.</summary>
    /// <remarks>It takes the place of the base class's method, so that interceptors run before the check and hear the true outcome.</remarks>
    public async Task<IReadOnlyList<PostCommitEvent>> CommitAndReleaseAsync(
        bool async,
        CancellationToken cancellationToken
    )
    {
        var (transaction, began, clock) = (Record.Transaction, DateTimeOffset.UtcNow, Stopwatch.StartNew());
        IReadOnlyList<PostCommitEvent> due = [];
        try
        {
            var interception = async
                ? await Logger
                    .TransactionCommittingAsync(Connection, transaction, TransactionId, began, cancellationToken)
                    .ConfigureAwait(false)
                : Logger.TransactionCommitting(Connection, transaction, TransactionId, began);
            link.UsedOutbox?.Pending.RequireSaved();
            if (!interception.IsSuppressed)
                due = await Record.CommitAsync(async, cancellationToken).ConfigureAwait(false);
            else if (Record.IsManaged)
                throw new InvalidOperationException(
                    "An interceptor suppressed the commit, so Trilha cannot tell whether the work is stored."
                );
            else
            {
                Record.EndUnseen();
                due = await Record.TakeEventsOfUnseenCommitAsync(async).ConfigureAwait(false);
            }

            if (async)
                await Logger
                    .TransactionCommittedAsync(
                        Connection,
                        transaction,
                        TransactionId,
                        began,
                        clock.Elapsed,
                        cancellationToken
                    )
                    .ConfigureAwait(false);
            else
                Logger.TransactionCommitted(Connection, transaction, TransactionId, began, clock.Elapsed);
        }
        catch (Exception error)
        {
            // An interceptor may fail after the commit.
            await PostCommitEvent.RunAsync(due, async).ConfigureAwait(false);
            if (async)
                await Logger
                    .TransactionErrorAsync(
                        Connection,
                        transaction,
                        TransactionId,
                        "Commit",
                        error,
                        began,
                        clock.Elapsed,
                        cancellationToken
                    )
                    .ConfigureAwait(false);
            else
                Logger.TransactionError(Connection, transaction, TransactionId, "Commit", error, began, clock.Elapsed);
            throw;
        }
        if (async)
            await ClearTransactionAsync(CancellationToken.None).ConfigureAwait(false);
        else
            ClearTransaction();
        return due;
    }

    public override void Rollback()
    {
        if (BeginRollback())
            base.Rollback();
    }

    public override Task RollbackAsync(CancellationToken cancellationToken = default) =>
        BeginRollback() ? base.RollbackAsync(cancellationToken) : Task.CompletedTask;

    public override void CreateSavepoint(string name)
    {
        Record.Snapshot?.Begin();
        base.CreateSavepoint(name);
        RecordOutsideSave?.SavepointCreated(name);
    }

    public override async Task CreateSavepointAsync(string name, CancellationToken cancellationToken = default)
    {
        if (Record.Snapshot is { } snapshot)
            await snapshot.BeginAsync().ConfigureAwait(false);
        await base.CreateSavepointAsync(name, cancellationToken).ConfigureAwait(false);
        RecordOutsideSave?.SavepointCreated(name);
    }

    public override void RollbackToSavepoint(string name)
    {
        base.RollbackToSavepoint(name);
        RecordOutsideSave?.RolledBackTo(name);
    }

    public override async Task RollbackToSavepointAsync(string name, CancellationToken cancellationToken = default)
    {
        await base.RollbackToSavepointAsync(name, cancellationToken).ConfigureAwait(false);
        RecordOutsideSave?.RolledBackTo(name);
    }

    public override void ReleaseSavepoint(string name)
    {
        base.ReleaseSavepoint(name);
        RecordOutsideSave?.SavepointReleased(name);
    }

    public override async Task ReleaseSavepointAsync(string name, CancellationToken cancellationToken = default)
    {
        await base.ReleaseSavepointAsync(name, cancellationToken).ConfigureAwait(false);
        RecordOutsideSave?.SavepointReleased(name);
    }

#pragma warning disable CA2215 // The overload calls the base class.
    public override void Dispose() => Session.Completed(DisposeAsync(async: false));

    public override ValueTask DisposeAsync() => new(DisposeAsync(async: true));
#pragma warning restore CA2215

    /// <summary>Reports that the context no longer uses a transaction that it shared.</summary>
    public void Leave()
    {
        if (!owned && !left)
        {
            messages?.Leave();
            Record.Leave();
        }
        left = true;
    }

    private async Task CommitAsync(bool async, CancellationToken cancellationToken)
    {
        if (Record.IsManaged)
            (Record.Joined.LastOrDefault() as JoinedTransaction)?.Commit();
        else
            await PostCommitEvent
                .RunAsync(await CommitAndReleaseAsync(async, cancellationToken).ConfigureAwait(false), async)
                .ConfigureAwait(false);
    }

    /// <summary>Also runs the events of a commit on the DbTransaction, which nothing reports.</summary>
    public async Task DisposeAsync(bool async)
    {
        if (!BeginDispose())
            return;
        var due = owned ? await Record.TakeEventsOfUnseenCommitAsync(async).ConfigureAwait(false) : [];
        if (async)
            await base.DisposeAsync().ConfigureAwait(false);
        else
            base.Dispose();
        await PostCommitEvent.RunAsync(due, async).ConfigureAwait(false);
    }

    private bool BeginRollback()
    {
        if (Record.IsManaged)
            Record.Doom();
        else
            Record.RolledBack();
        return !Record.IsManaged;
    }

    private bool BeginDispose()
    {
        if (!owned)
        {
            Leave();
            return true;
        }
        if (!Record.IsManaged)
        {
            Record.End();
            return true;
        }
        // EF Core disposes the transaction of a broken connection and reconnects. The remaining statements would then commit one by one.
        return Connection.DbConnection.State == ConnectionState.Open ? false : throw TransactionRecord.EndedEarly();
    }
}
