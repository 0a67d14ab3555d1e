using System.Threading.Channels;

namespace Trilha;

/// <summary>The undelivered messages of an application that runs on the InMemory provider.</summary>
internal sealed class InMemoryQueue : IInMemoryOutbox
{
    private static readonly TimeSpan DelayedPollInterval = TimeSpan.FromMilliseconds(200);

    private readonly List<RecordedMessage> waiting = [];
    private readonly Channel<bool> wakeUps = Channel.CreateBounded<bool>(1);
    private readonly Lock guard = new();
    private long sequence;

    public void Add(ModuleDefinition module, IEnumerable<OutgoingMessage> written)
    {
        lock (guard)
            waiting.AddRange(
                written.Select(message => new RecordedMessage(module, message, ++sequence, DateTimeOffset.UtcNow))
            );
        wakeUps.Writer.TryWrite(true);
    }

    public bool CancelDelayed(ModuleDefinition module, string tenant, string key)
    {
        lock (guard)
            return waiting.RemoveAll(each => each.HasDelayKey(module, tenant, key)) > 0;
    }

    /// <summary>Waits for the oldest message that is due, and removes it.</summary>
    public async Task<RecordedMessage> TakeAsync(CancellationToken cancellationToken)
    {
        using Timer timer = new(_ => wakeUps.Writer.TryWrite(true), null, DelayedPollInterval, DelayedPollInterval);
        while (true)
        {
            lock (guard)
            {
                if (waiting.Find(each => each.IsDueBy(DateTimeOffset.UtcNow)) is { } due)
                {
                    waiting.Remove(due);
                    return due;
                }
            }
            await wakeUps.Reader.ReadAsync(cancellationToken).ConfigureAwait(false);
        }
    }
}
