using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Trilha;

/// <summary>Bounds the handlers that run at once. A free slot goes to the waiting tenant that has the fewest running.</summary>
/// <param name="count">The number of slots.</param>
/// <param name="holdsWriteLock">Whether a handler holds a SQLite file's write lock.</param>
/// <param name="share">The part of a pool that it shares with other destinations. Add it to that share's members.</param>
internal sealed class HandlerSlots(int count, bool holdsWriteLock = false, PoolShare? share = null)
{
    // Another process, or ADO.NET's own connection, takes no place as a SqliteWriter. Handlers that follow each other without such a gap would keep it out.
    private static readonly TimeSpan Slice = TimeSpan.FromMilliseconds(300),
        Gap = SqliteWriter.RetryGap;

    // A gap helps only if the handlers of all processes leave it together, so gaps move to the multiples of this on the machine's clock.
    // It is less than a slice and a gap, which makes a late gap come earlier in each round.
    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(450);

    private readonly Stopwatch idle = Stopwatch.StartNew();
    private readonly List<string> running = [];
    private readonly List<(string Tenant, TaskCompletionSource<bool> Admitted)> waiting = [];
    private readonly Lock guard = share?.Guard ?? new();
    private TimeSpan gapAt = Now + Slice;

    private static TimeSpan Now => Stopwatch.GetElapsedTime(0);

    public int Count => count;

    /// <summary>The tenant of each running handler.</summary>
    public IReadOnlyList<string> Running => running;

    public int RunningOf(string tenant) => CollectionsMarshal.AsSpan(running).Count(tenant);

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
        if (holdsWriteLock && Now >= gapAt)
        {
            await Task.Delay(Gap).ConfigureAwait(false);
            var now = Now.Ticks;
            gapAt = new(now + Math.Min(Slice.Ticks, Period.Ticks - (now % Period.Ticks)));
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
        if (idle.Elapsed > Gap)
            gapAt = Now + Slice;
        running.Add(waiting[next].Tenant);
        waiting[next].Admitted.SetResult(true);
        waiting.RemoveAt(next);
        return true;
    }
}
