using System.Transactions;

namespace Trilha;

/// <summary>Notices the rollback of a TransactionScope in which a context has queried or saved.</summary>
/// <remarks>A scope may end on any thread, where Trilha cannot read the entities. So it cannot tell which events came before the rollback.</remarks>
internal sealed class ScopeWatcher
{
    private Transaction? watched;
    private volatile bool hasRolledBack;

    public static Transaction? Current
    {
        get
        {
            try
            {
                return Transaction.Current;
            }
            catch (InvalidOperationException)
            {
                // The scope is complete, and not yet disposed.
                return null;
            }
        }
    }

    public bool HasRolledBack => hasRolledBack;

    public static TransactionSpan SpanOf(Transaction scope)
    {
        TransactionSpan span = new();
        OnRollback(scope, () => span.Outcome = SpanOutcome.RolledBack);
        return span;
    }

    public void Watch(Transaction? scope)
    {
        if (scope is null || scope == watched)
            return;
        watched = scope;
        OnRollback(scope, () => hasRolledBack |= watched is not null);
    }

    /// <summary>The context holds no entity any more, so the rollback of its present scope concerns none.</summary>
    public void Unwatch() => watched = null;

    public void Reset() => hasRolledBack = false;

    private static void OnRollback(Transaction scope, Action action) =>
        scope.TransactionCompleted += (_, ended) =>
        {
            if (ended.Transaction!.TransactionInformation.Status != System.Transactions.TransactionStatus.Committed)
                action();
        };
}
