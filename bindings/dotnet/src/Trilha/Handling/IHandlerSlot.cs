namespace Trilha;

/// <summary>A delivery's place among the handlers that run at once.</summary>
internal interface IHandlerSlot
{
    /// <summary>Gives the slot to another delivery, and stops the time limit.</summary>
    Task LeaveAsync();

    /// <summary>Waits for a slot, and starts the time limit again.</summary>
    /// <exception cref="OperationCanceledException">The message goes back to the outbox, at no cost in attempts.</exception>
    Task EnterAsync();
}
