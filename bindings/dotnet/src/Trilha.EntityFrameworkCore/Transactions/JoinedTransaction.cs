using System.Data;
using System.Data.Common;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha;

/// <summary>What BeginTransaction returns inside a managed transaction. Its commit stores nothing yet, and its rollback dooms the whole. So does disposing it after a write.</summary>
internal sealed class JoinedTransaction : IDbContextTransaction, IInfrastructure<DbTransaction>
{
    private readonly OutboxTransaction outer;
    private readonly WriteCheckpoint? checkpoint;

    private JoinedTransaction(OutboxTransaction outer, WriteCheckpoint? checkpoint)
    {
        this.outer = outer;
        this.checkpoint = checkpoint;
        outer.Record.Joined.Add(this);
    }

    public DbTransaction Instance => outer.GetDbTransaction();
    public Guid TransactionId => outer.TransactionId;
    public bool SupportsSavepoints => outer.SupportsSavepoints;

    public static async Task<JoinedTransaction> BeginAsync(
        OutboxTransaction outer,
        ContextOutbox? outbox,
        IsolationLevel level,
        bool async,
        CancellationToken cancellationToken
    )
    {
        var outerLevel = outer.Record.Transaction.IsolationLevel;
        if (Strictness(level) > Strictness(outerLevel))
        {
            throw new InvalidOperationException(
                $"BeginTransaction({level}) cannot join the {outerLevel} transaction that Trilha began. Pass `isolationLevel: IsolationLevel.{level}` to Handle, or call UseIsolationLevel in AddTrilha."
            );
        }
        if (outer.Record.Snapshot is { } snapshot)
        {
            if (level != IsolationLevel.Unspecified && Strictness(level) == 0)
                snapshot.RefuseUnlessNamed($"calls BeginTransaction({level}), which would join its snapshot");
            await snapshot.BeginAsync(async).ConfigureAwait(false);
        }
        if (outbox is null)
            return new(outer, null);
        WriteCheckpoint checkpoint = new(outbox, outer.Record);
        await checkpoint.TakeAsync(async, cancellationToken).ConfigureAwait(false);
        return new(outer, checkpoint);
    }

    public void Commit() => outer.Record.Joined.Remove(this);

    public void Rollback()
    {
        if (outer.Record.Joined.Remove(this))
            outer.Record.Doom();
    }

    public void Dispose() => Session.Completed(EndAsync(async: false));

    public Task CommitAsync(CancellationToken cancellationToken = default) => Run(Commit);

    public Task RollbackAsync(CancellationToken cancellationToken = default) => Run(Rollback);

    public ValueTask DisposeAsync() => new(EndAsync(async: true));

    public void CreateSavepoint(string name) => outer.CreateSavepoint(name);

    public void RollbackToSavepoint(string name) => outer.RollbackToSavepoint(name);

    public void ReleaseSavepoint(string name) => outer.ReleaseSavepoint(name);

    public Task CreateSavepointAsync(string name, CancellationToken cancellationToken = default) =>
        outer.CreateSavepointAsync(name, cancellationToken);

    public Task RollbackToSavepointAsync(string name, CancellationToken cancellationToken = default) =>
        outer.RollbackToSavepointAsync(name, cancellationToken);

    public Task ReleaseSavepointAsync(string name, CancellationToken cancellationToken = default) =>
        outer.ReleaseSavepointAsync(name, cancellationToken);

    private static int Strictness(IsolationLevel level) =>
        level switch
        {
            IsolationLevel.Serializable => 2,
            IsolationLevel.RepeatableRead or IsolationLevel.Snapshot => 1,
            _ => 0,
        };

    private static Task Run(Action end)
    {
        end();
        return Task.CompletedTask;
    }

    private async Task EndAsync(bool async)
    {
        if (!outer.Record.Joined.Contains(this))
            return;
        var hasOnlyRead =
            outer.Record.Status == TransactionStatus.Open
            && checkpoint is not null
            && !await checkpoint.HasWritesAsync(async).ConfigureAwait(false);
        if (hasOnlyRead)
            Commit();
        else
            Rollback();
    }
}
