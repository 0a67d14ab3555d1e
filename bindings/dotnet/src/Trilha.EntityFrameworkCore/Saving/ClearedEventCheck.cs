using Microsoft.EntityFrameworkCore;

namespace Trilha;

/// <summary>Notices an application's dispatcher that clears durable events in an interceptor, before Trilha reads them.</summary>
internal sealed class ClearedEventCheck
{
    // Set for the interceptors of an asynchronous save, to distinguish a save in a dispatcher's handler from one after a failure.
    private static readonly AsyncLocal<ClearedEventCheck?> Intercepting = new();

    private readonly List<PendingMessage> expected = [];
    private bool refused;

    public bool ExpectsAny => expected.Count > 0;

    public void Expect(IEnumerable<PendingMessage> events)
    {
        if (Intercepting.Value != this && !refused)
            expected.Clear();
        expected.AddRange(events);
        if (ExpectsAny)
            Intercepting.Value = this;
    }

    public void Require(IEnumerable<PendingMessage> pending)
    {
        if (!ExpectsAny)
            return;
        var present = pending.Select(each => each.Value).ToHashSet();
        var lost = expected.Find(each =>
            each.Source!.Entry.EntityState != EntityState.Detached && !present.Contains(each.Value)
        );
        if (lost is not null)
        {
            refused = true;
            throw new InvalidOperationException(
                $"An interceptor cleared the event {lost.Value.GetType().Name} before Trilha could store it. "
                    + "Replace that dispatcher with AfterCommit; or remove CollectFrom, and call Enqueue from the dispatcher's handlers. To give up a failed save, call ChangeTracker.Clear()."
            );
        }
        Reset();
    }

    public void Reset()
    {
        expected.Clear();
        refused = false;
    }
}
