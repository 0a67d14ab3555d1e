namespace Trilha;

/// <summary>Reads and clears the events of entities, through the functions given to CollectFrom.</summary>
internal sealed class EntityEvents(List<Collector> collectors)
{
    private Collector? removesOnRead;

    public bool HasCollectors => collectors.Count > 0;

    public bool HasLostEvents => removesOnRead is not null;

    /// <summary>It runs for each tracked entity, so it allocates nothing for one without events.</summary>
    public IReadOnlyList<object> Read(object entity)
    {
        IReadOnlyList<object> events = [];
        foreach (var collector in collectors)
        {
            if (HasEvents(collector, entity))
                events = Append(events, collector, entity);
        }
        return events;
    }

    public void Clear(object entity)
    {
        foreach (var collector in collectors)
        {
            // A list that is null cannot be cleared.
            if (HasEvents(collector, entity))
                collector.Clear(entity);
        }
    }

    /// <summary>Only a save throws this, because events are also read where the application expects no exception.</summary>
    public void RequireRepeatableReads()
    {
        if (removesOnRead is null)
            return;
        throw new InvalidOperationException(
            $"CollectFrom<{removesOnRead.Entity.Name}> removes events while it reads them, so a failed save would lose them. "
                + "Pass a function that only reads, and one that clears."
        );
    }

    private static bool HasEvents(Collector collector, object entity) =>
        collector.Entity.IsInstanceOfType(entity) && collector.Events(entity)?.Any() == true;

    private List<object> Append(IReadOnlyList<object> earlier, Collector collector, object entity)
    {
        List<object> read = [.. collector.Events(entity) ?? []];
        if (read.Count == 0)
            removesOnRead = collector;
        if (earlier.Count == 0)
            return read;
        // Two collectors may read the same list, through a base class and an interface.
        return [.. earlier, .. read.Where(raised => !earlier.Contains(raised, ReferenceEqualityComparer.Instance))];
    }
}
