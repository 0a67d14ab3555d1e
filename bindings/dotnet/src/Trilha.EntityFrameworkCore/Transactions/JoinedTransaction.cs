using System.Data;
using System.Data.Common;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha;

/// <summary>What BeginTransaction returns inside a managed transaction. Its commit stores nothing yet, and any other end dooms the whole.</summary>
internal sealed class JoinedTransaction : IDbContextTransaction, IInfrastructure<DbTransaction>
{
    private readonly OutboxTransaction outer;

    public JoinedTransaction(OutboxTransaction outer, IsolationLevel level)
    {
        this.outer = outer;
        if (Strictness(level) > Strictness(Instance.IsolationLevel))
        {
            throw new InvalidOperationException(
                $"BeginTransaction({level}) cannot join the {Instance.IsolationLevel} transaction that Trilha began. Call UseIsolationLevel(IsolationLevel.{level}) in AddTrilha."
            );
        }
        outer.Record.Joined.Add(this);
    }

    public DbTransaction Instance => outer.Record.Transaction;
    public Guid TransactionId => outer.TransactionId;
    public bool SupportsSavepoints => outer.SupportsSavepoints;

    public void Commit() => outer.Record.Joined.Remove(this);

    public void Rollback()
    {
        if (outer.Record.Joined.Remove(this))
            outer.Record.Doom();
    }

    public void Dispose() => Rollback();

    public Task CommitAsync(CancellationToken cancellationToken = default) => Run(Commit);

    public Task RollbackAsync(CancellationToken cancellationToken = default) => Run(Rollback);

    public ValueTask DisposeAsync() => new(Run(Rollback));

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
}
