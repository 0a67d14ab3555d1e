namespace Trilha;

/// <summary>A DbContext that was created or queried during a delivery.</summary>
internal interface IUsedContext
{
    object Instance { get; }

    bool HasUnsavedChangesOf(Delivery delivery);

    /// <summary>Whether it is running a statement in that transaction. If so, it refuses further ones.</summary>
    bool StopIfBusyIn(TransactionRecord transaction);
}
