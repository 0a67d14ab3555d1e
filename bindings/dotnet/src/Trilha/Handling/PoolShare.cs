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

    /// <summary>Returns a test of whether a tenant may start another handler at that destination now.</summary>
    public Func<string, bool> RuleFor(HandlerSlots destination)
    {
        var (running, free) = (destination.Running, size - Members.Sum(member => member.Running.Count));
        if (running.Count == 0 || free <= 0)
            return _ => running.Count == 0;
        var here = running.CountBy(tenant => tenant).ToDictionary();
        var everywhere = Members.SelectMany(member => member.Running).CountBy(tenant => tenant).ToDictionary();
        return tenant =>
        {
            var own = here.GetValueOrDefault(tenant);
            // One tenant may have taken all that the destination can get.
            if (own == 0 && here.Count == 1)
                return true;
            return (running.Count < EqualPart || running.Count < free)
                && (own == 0 || IsUnnamed(tenant) || everywhere[tenant] < free || IsWithinPart(tenant, own));
        };

        // What a tenant has borrowed elsewhere counts, or its equal parts would take the slots that it has left.
        bool IsWithinPart(string tenant, int own) =>
            own < HandlerSlots.LimitOf(tenant, EqualPart) && everywhere[tenant] < HandlerSlots.LimitOf(tenant, size);
    }

    private static bool IsUnnamed(string tenant) => tenant == MessageHeaders.DefaultTenant;
}
