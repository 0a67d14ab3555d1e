using System.Diagnostics;

namespace Trilha;

/// <summary>Bounds the handlers that run at once. A free slot goes to the waiting tenant that has the fewest running.</summary>
/// <param name="count">The number of slots.</param>
/// <param name="holdsWriteLock">Whether a handler holds a SQLite file's write lock.</param>
/// <param name="share">The part of a pool that it shares with other destinations. Add it to that share's members.</param>
internal sealed class HandlerSlots(int count, bool holdsWriteLock = false, PoolShare? share = null)
{
    // Microsoft.Data.Sqlite tries a locked file every 150 ms, so handlers that follow each other without such a gap would keep requests out.
    private static readonly TimeSpan Slice = TimeSpan.FromMilliseconds(300),
        Gap = TimeSpan.FromMilliseconds(170);

    private readonly Stopwatch busy = Stopwatch.StartNew(),
        idle = Stopwatch.StartNew();
    private readonly List<string> running = [];
    private readonly List<(string Tenant, TaskCompletionSource<bool> Admitted)> waiting = [];
    private readonly Lock guard = share?.Guard ?? new();

    public int Count => count;

    /// <summary>The tenant of each running handler.</summary>
    public IReadOnlyList<string> Running => running;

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

    /// <summary>A slow tenant leaves a quarter of the slots to the others. An application without tenants uses them all.</summary>
    public static int LimitOf(string tenant, int slots) =>
        tenant == MessageHeaders.DefaultTenant ? slots : Math.Max(1, slots * 3 / 4);

    // A free slot goes to the destination that has the fewest running.
    private void Admit()
    {
        IEnumerable<HandlerSlots> all = share?.Members ?? [this];
        while (
            all.Where(each => each.waiting.Count > 0).OrderBy(each => each.running.Count).Any(each => each.AdmitOne())
        ) { }
    }

    private bool AdmitOne()
    {
        if (running.Count == count)
            return false;
        var load = running.CountBy(tenant => tenant).ToDictionary();
        var isWithinShare = share?.RuleFor(this) ?? (_ => true);
        var allowed = waiting.Where(each =>
            load.GetValueOrDefault(each.Tenant) < LimitOf(each.Tenant, count) && isWithinShare(each.Tenant)
        );
        var next = allowed.OrderBy(each => load.GetValueOrDefault(each.Tenant)).FirstOrDefault();
        if (next.Admitted is null)
            return false;
        if (idle.Elapsed > Gap)
            busy.Restart();
        waiting.Remove(next);
        running.Add(next.Tenant);
        next.Admitted.SetResult(true);
        return true;
    }
}
