using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Trilha;

/// <summary>Bounds the handlers that run at once. A free slot goes to the waiting tenant that has the fewest running.</summary>
/// <param name="count">The number of slots.</param>
/// <param name="holdsWriteLock">Whether a handler holds a SQLite file's write lock.</param>
/// <param name="share">The part of a pool that it shares with other destinations. Add it to that share's members.</param>
internal sealed class HandlerSlots(int count, bool holdsWriteLock = false, PoolShare? share = null)
{
    private readonly HandlerPauses? pauses = holdsWriteLock ? new() : null;
    private readonly List<string> running = [];
    private readonly List<Waiter> waiting = [];
    private readonly Lock guard = share?.Guard ?? new();

    private static TimeSpan Now => Stopwatch.GetElapsedTime(0);

    public int Count => count;

    public bool HoldsWriteLock => holdsWriteLock;

    /// <summary>Whether a handler's thread goes on with the next one. No code of the application may then follow <see cref="LeaveAsync"/> on that thread.</summary>
    public bool KeepsThread { get; init; }

    /// <summary>The tenant of each running handler.</summary>
    public IReadOnlyList<string> Running => running;

    public int RunningOf(string tenant) => CollectionsMarshal.AsSpan(running).Count(tenant);

    /// <summary>Returns false if it was cancelled first. After true, call <see cref="LeaveAsync"/>.</summary>
    public async Task<bool> EnterAsync(string tenant, string destination, CancellationToken cancellationToken)
    {
        TaskCompletionSource<bool> admitted = new(TaskCreationOptions.RunContinuationsAsynchronously);
        Waiter waiter = new(tenant, destination, admitted);
        lock (guard)
        {
            waiting.Add(waiter);
            Admit();
        }
        using var cancelling = cancellationToken.Register(() =>
        {
            lock (guard)
            {
                if (waiting.Remove(waiter))
                    admitted.SetResult(false);
            }
        });
        var admission =
            KeepsThread && !admitted.Task.IsCompleted
                ? admitted.Task.ContinueWith(
                    static ended => ended.Result,
                    CancellationToken.None,
                    TaskContinuationOptions.HideScheduler,
                    HandlerThreads.SameOrPool
                )
                : admitted.Task;
        return await admission.ConfigureAwait(false);
    }

    public async Task LeaveAsync(string tenant)
    {
        if (pauses?.NoteEnd(Now) is { Ticks: > 0 } pause)
            await Task.Delay(pause).ConfigureAwait(false);
        lock (guard)
        {
            running.Remove(tenant);
            Admit();
        }
    }

    /// <summary>A slow tenant leaves a quarter of the slots to the others. An application without tenants uses them all.</summary>
    public static int LimitOf(string tenant, int slots) =>
        tenant == MessageHeaders.DefaultTenant ? slots : Math.Max(1, slots * 3 / 4);

    // A free slot goes to the destination that has the fewest running.
    private void Admit()
    {
        List<HandlerSlots> all = share?.Members ?? [this];
        for (var admitted = true; admitted; )
        {
            admitted = all.FindAll(each => each.waiting.Count > 0 && each.running.Count < each.Count) switch
            {
                [] => false,
                [var only] => only.AdmitOne(),
                var several => several.OrderBy(each => each.running.Count).Any(each => each.AdmitOne()),
            };
        }
    }

    private bool AdmitOne()
    {
        var (next, fewest, previous) = (-1, int.MaxValue, (string?)null);
        for (var index = 0; index < waiting.Count && fewest > 0; index++)
        {
            var tenant = waiting[index].Tenant;
            if (tenant == previous)
                continue;
            previous = tenant;
            var own = RunningOf(tenant);
            if (own < fewest && own < LimitOf(tenant, count) && share?.Allows(this, tenant) != false)
                (next, fewest) = (index, own);
        }
        if (next < 0)
            return false;
        var chosen = waiting[next];
        pauses?.NoteStart(Now);
        running.Add(chosen.Tenant);
        waiting.RemoveAt(next);
        if (holdsWriteLock)
            MoveToEnd(chosen);
        chosen.Admitted.SetResult(true);
        return true;
    }

    // With one slot nobody has more running than another, so tenants and destinations take turns.
    private void MoveToEnd(Waiter served)
    {
        if (waiting.TrueForAll(IsAlike))
            return;
        var alike = waiting.FindAll(IsAlike);
        waiting.RemoveAll(IsAlike);
        waiting.AddRange(alike);

        bool IsAlike(Waiter other) => other.Tenant == served.Tenant && other.Destination == served.Destination;
    }

    private sealed record Waiter(string Tenant, string Destination, TaskCompletionSource<bool> Admitted);
}
