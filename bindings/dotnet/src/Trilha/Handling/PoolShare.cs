namespace Trilha;

/// <summary>The connections of one pool that the handlers of several destinations may take together.</summary>
/// <remarks>A destination can always run one handler. Beyond an equal part, a destination or a named tenant gets a slot only while more are free than it holds, so a slow one leaves room for the others.</remarks>
/// <param name="size">The number of connections.</param>
/// <param name="destinations">How many destinations share them.</param>
internal sealed class PoolShare(int size, int destinations)
{
    /// <summary>Guards the state of all members.</summary>
    public Lock Guard { get; } = new();

    public List<HandlerSlots> Members { get; } = [];

    /// <summary>What one destination can reach while the others are idle.</summary>
    public int MostForOne => Math.Max(EqualPart, (size + 1) / 2);

    private int EqualPart => Math.Max(1, size / destinations);

    /// <summary>Whether the tenant may start another handler at that destination now.</summary>
    public bool Allows(HandlerSlots destination, string tenant)
    {
        var (running, free) = (destination.Running, size - Members.Sum(member => member.Running.Count));
        if (running.Count == 0 || free <= 0)
            return running.Count == 0;
        var own = destination.RunningOf(tenant);
        // One tenant may have taken all that the destination can get.
        if (own == 0 && destination.RunningOf(running[0]) == running.Count)
            return true;
        if (running.Count >= EqualPart && running.Count >= free)
            return false;
        if (own == 0 || IsUnnamed(tenant))
            return true;
        // What a tenant has borrowed elsewhere counts, or its equal parts would take the slots that it has left.
        var everywhere = Members.Sum(member => member.RunningOf(tenant));
        return everywhere < free
            || (own < HandlerSlots.LimitOf(tenant, EqualPart) && everywhere < HandlerSlots.LimitOf(tenant, size));
    }

    private static bool IsUnnamed(string tenant) => tenant == MessageHeaders.DefaultTenant;
}
