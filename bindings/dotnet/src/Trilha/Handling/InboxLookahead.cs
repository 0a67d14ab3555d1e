namespace Trilha;

/// <summary>The messages that wait at one destination of one outbox, and that the inbox has not been asked about.</summary>
internal sealed class InboxLookahead
{
    private const int AskedMax = 1000;

    private readonly HashSet<MessageContext> unasked = [];
    private readonly Lock guard = new();

    public void Add(MessageContext message)
    {
        lock (guard)
            unasked.Add(message);
    }

    public void Remove(MessageContext message)
    {
        lock (guard)
            unasked.Remove(message);
    }

    /// <summary>Removes and returns the messages that the caller will ask about.</summary>
    public List<MessageContext> Take()
    {
        lock (guard)
        {
            if (unasked.Count == 0)
                return [];
            // The answer has only ids, and two tenants may use the same one.
            List<MessageContext> taken = [.. unasked.DistinctBy(each => each.MessageId).Take(AskedMax)];
            unasked.ExceptWith(taken);
            return taken;
        }
    }
}
