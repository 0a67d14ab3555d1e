using System.Collections.Concurrent;

namespace Trilha;

/// <summary>Chooses the messages that get an expensive check: the first of each kind, and then one a second.</summary>
internal sealed class Sampler<TKind>
    where TKind : notnull
{
    // One is too few, because a member that is null or zero in it shows no loss.
    private const int FirstCount = 32;
    private const int IntervalMs = 1000;

    private readonly ConcurrentDictionary<TKind, (long Count, long NextAt)> taken = new();

    /// <summary>Threads that race may take a sample each, which does no harm.</summary>
    public bool Takes(TKind kind)
    {
        var now = Environment.TickCount64;
        if (taken.TryGetValue(kind, out var last) && last.Count >= FirstCount && now < last.NextAt)
            return false;
        taken[kind] = (last.Count + 1, now + IntervalMs);
        return true;
    }
}
