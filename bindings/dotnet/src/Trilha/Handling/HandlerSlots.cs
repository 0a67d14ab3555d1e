using System.Diagnostics;

namespace Trilha;

/// <summary>Bounds the handlers that run at once. A free slot goes to the waiting tenant that has the fewest running.</summary>
/// <param name="count">The number of slots.</param>
/// <param name="holdsWriteLock">Whether a handler holds a SQLite file's write lock.</param>
internal sealed class HandlerSlots(int count, bool holdsWriteLock = false)
{
    // Microsoft.Data.Sqlite tries a locked file every 150 ms, so handlers that follow each other without such a gap would keep requests out.
    private static readonly TimeSpan Slice = TimeSpan.FromMilliseconds(300),
        Gap = TimeSpan.FromMilliseconds(170);

    private readonly Stopwatch busy = Stopwatch.StartNew(),
        idle = Stopwatch.StartNew();
    private readonly List<string> running = [];
    private readonly List<(string Tenant, TaskCompletionSource<bool> Admitted)> waiting = [];
    private readonly Lock guard = new();

    public int Count => count;

    /// <summary>Returns false if it was cancelled first. After true, call <see cref="LeaveAsync"/>.</summary>
    public async Task<bool> EnterAsync(string tenant, CancellationToken cancellationToken)
    {
        TaskCompletionSource<bool> admitted = new(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (guard)
        {
            waiting.Add((tenant, admitted));
            Admit();
        }
        using var cancelling = cancellationToken.Register(() =>
        {
            lock (guard)
            {
                if (waiting.Remove((tenant, admitted)))
                    admitted.SetResult(false);
            }
        });
        return await admitted.Task.ConfigureAwait(false);
    }

    public async Task LeaveAsync(string tenant)
    {
        if (holdsWriteLock && busy.Elapsed > Slice)
        {
            await Task.Delay(Gap).ConfigureAwait(false);
            busy.Restart();
        }
        lock (guard)
        {
            idle.Restart();
            running.Remove(tenant);
            Admit();
        }
    }

    private void Admit()
    {
        if (running.Count == count || waiting.Count == 0)
            return;
        var load = running.CountBy(tenant => tenant).ToDictionary();
        var next = waiting.MinBy(each => load.GetValueOrDefault(each.Tenant));
        // A slow tenant leaves a quarter of the slots to the others. An application without tenants uses them all.
        if (
            next.Tenant != MessageHeaders.DefaultTenant
            && load.GetValueOrDefault(next.Tenant) >= Math.Max(1, count * 3 / 4)
        )
            return;
        if (idle.Elapsed > Gap)
            busy.Restart();
        waiting.Remove(next);
        running.Add(next.Tenant);
        next.Admitted.SetResult(true);
    }
}
