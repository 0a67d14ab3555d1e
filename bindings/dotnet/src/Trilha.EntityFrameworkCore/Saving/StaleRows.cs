namespace Trilha;

/// <summary>Knows the messages whose save has rolled back, although the context still takes its rows for saved.</summary>
/// <remarks>If the application repeats its work on them, EF Core finds nothing to write, and only the message is stored.</remarks>
internal sealed class StaleRows
{
    private Dictionary<object, TransactionSpan> stored = [];
    private TransactionRecord? transaction;

    public void Saved(SaveBatch batch, TransactionRecord? record, TransactionSpan? span)
    {
        // What is intact after its transaction has committed.
        if (stored.Count > 0 && (record != transaction || record is null))
            stored = stored.Where(each => each.Value.Outcome != SpanOutcome.Intact).ToDictionary();
        transaction = record;
        foreach (var message in batch.Durable)
        {
            if (span is not null)
                stored[SubjectOf(message)] = span;
            else if (stored.Count > 0)
                stored.Remove(SubjectOf(message));
        }
    }

    public bool IsRepeated(PendingMessage message) =>
        stored.Count > 0 && stored.GetValueOrDefault(SubjectOf(message)) is { Outcome: not SpanOutcome.Intact };

    public void Reset() => stored.Clear();

    // An entity's MessageSource ends with each save, but its entry stays.
    private static object SubjectOf(PendingMessage message) =>
        message.Source is { } source ? (message.Value.GetType(), source.Entry) : message.Subject;
}
