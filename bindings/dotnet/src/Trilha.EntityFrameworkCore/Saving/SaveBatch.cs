using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>What one save takes along.</summary>
internal sealed class SaveBatch
{
    /// <summary>The messages and audit entries to write, in order.</summary>
    public List<PendingMessage> Durable { get; } = [];

    public List<PostCommitEvent> Events { get; } = [];

    /// <summary>How each pending message ends if the save succeeds.</summary>
    public Dictionary<PendingMessage, SaveAction> Actions { get; } = [];

    /// <summary>The entities whose events are cleared then.</summary>
    public List<MessageSource> Sources { get; init; } = [];

    public required IList<IUpdateEntry> Rows { get; init; }

    public bool IsEmpty => Durable.Count + Events.Count == 0;

    public bool Stores(PendingMessage message) =>
        Actions.TryGetValue(message, out var action) && action == SaveAction.Store;

    /// <summary>Enqueued messages keep their order, and each follows the events that its entity had raised by then.</summary>
    public void AddInRaisedOrder(IEnumerable<PendingMessage> enqueued, List<PendingMessage> collected)
    {
        List<(PendingMessage Message, long Rank)> ranked = [];
        var followsAllEvents = false;
        foreach (var message in enqueued)
        {
            // A plain key may name any entity's aggregate.
            followsAllEvents |= message.Key is not null;
            var isLast = followsAllEvents || message.Source is null;
            ranked.Add((message, isLast ? long.MaxValue : RankOf(message)));
        }
        ranked.AddRange(collected.Select(message => (message, RankOf(message))));
        Durable.AddRange(ranked.OrderBy(each => each.Rank).Select(each => each.Message));
    }

    /// <summary>Whether the entity takes the key, and thus the aggregate, of one that the same save removes.</summary>
    public static bool IsSuccessor(MessageSource source) =>
        source.Entry.SharedIdentityEntry?.EntityState == EntityState.Deleted;

    private static long RankOf(PendingMessage message) =>
        message.Position + (IsSuccessor(message.Source!) ? (long)int.MaxValue : 0);
}
