namespace Trilha;

/// <summary>
/// Keeps the relay's thread from taking items while the thread pool runs no work. The C library then sees a blocked
/// process, as it does with a blocked event loop, and leaves the messages to other replicas.
/// </summary>
internal sealed class ThreadPoolProbe(CancellationToken stopping)
{
    private Task last = Task.CompletedTask;

    /// <summary>Waits until the pool has run the previous call's probe, or the application stops.</summary>
    public void AwaitPool()
    {
        try
        {
            // Unlike Task.Wait, it never runs the task on this thread.
            Task.WaitAny([last], stopping);
            last = Task.Run(static () => { }, CancellationToken.None);
        }
        catch (OperationCanceledException)
        {
            // A shutdown must take its items.
        }
    }
}
