using System.Runtime.CompilerServices;

namespace Trilha;

/// <summary>The unsaved work of an event that stays in its entity after Clear() or Dispose(), and returns if that object is tracked again.</summary>
/// <param name="Entity">The event's entity.</param>
/// <param name="Change">That entity's own change, if it had one.</param>
/// <param name="IsGivenUp">Whether the work had failed or was undone.</param>
/// <param name="HasEnded">Whether a repetition had taken the event's place.</param>
/// <param name="CountAfter">How many events of the same attempt follow it.</param>
internal sealed record EarlierFailure(
    object Entity,
    EntityChange? Change,
    bool IsGivenUp,
    bool HasEnded,
    int CountAfter
)
{
    // By event, because a retry may give its entity to a new context.
    private static readonly ConditionalWeakTable<object, EarlierFailure> ByEvent = [];

    public static void Remember(IEnumerable<MessageSource> sources)
    {
        foreach (var source in sources)
        {
            foreach (var message in source.Events)
            {
                var change = message.Work is { } work ? work.Own?.Change : message.Change;
                if (message.IsGivenUp || change is not null)
                    ByEvent.AddOrUpdate(
                        message.Value,
                        new(
                            source.Entity,
                            change,
                            message.IsGivenUp,
                            message.HasEnded,
                            source.Events.Count - message.Position - 1
                        )
                    );
            }
        }
    }

    public static EarlierFailure? Take(object raised, object entity)
    {
        if (!ByEvent.TryGetValue(raised, out var failure) || failure.Entity != entity)
            return null;
        ByEvent.Remove(raised);
        return failure;
    }
}
