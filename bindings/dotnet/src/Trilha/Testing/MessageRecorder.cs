namespace Trilha;

/// <summary>Keeps every message that a host under test has written. The database knows which of them were committed.</summary>
internal sealed class MessageRecorder(bool keepsRelay) : IInMemoryOutbox
{
    private readonly List<RecordedMessage> messages = [];
    private readonly Lock guard = new();
    private long sequence;

    public bool KeepsRelay => keepsRelay;

    /// <summary>The latest refusal of a handler. Its message waits without failing.</summary>
    public Exception? Refusal { get; set; }

    public void Add(ModuleDefinition module, IEnumerable<OutgoingMessage> written)
    {
        lock (guard)
            messages.AddRange(
                written.Select(message => new RecordedMessage(module, message, ++sequence, DateTimeOffset.UtcNow))
            );
    }

    /// <summary>For the InMemory provider, which has no table of delayed messages.</summary>
    public bool CancelDelayed(ModuleDefinition module, string tenant, string key)
    {
        lock (guard)
            return messages.RemoveAll(each => each.Delivered.Count == 0 && each.HasDelayKey(module, tenant, key)) > 0;
    }

    public List<RecordedMessage> Snapshot()
    {
        lock (guard)
            return [.. messages];
    }

    public void Clear()
    {
        Refusal = null;
        lock (guard)
            messages.Clear();
    }
}
