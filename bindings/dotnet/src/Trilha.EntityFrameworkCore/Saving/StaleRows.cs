using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Knows the entities that a context takes for saved, although their save has rolled back.</summary>
/// <remarks>If the application repeats its work on them, EF Core finds nothing to write, and only the message is stored.</remarks>
internal sealed class StaleRows
{
    private readonly List<Save> saves = [];
    private TransactionRecord? transaction;

    public void Saved(SaveBatch batch, TransactionRecord? record, TransactionSpan? span)
    {
        // What is intact after its transaction has committed.
        if (record != transaction || record is null)
            saves.RemoveAll(save => save.Span.Outcome == SpanOutcome.Intact);
        transaction = record;
        if (span is not null && batch.Durable.Count > 0)
            saves.Add(new(span, [.. batch.Durable.Select(SubjectOf)], [.. batch.Rows]));
    }

    public void Reloaded(IUpdateEntry entry)
    {
        foreach (var save in saves.Where(HasRolledBack))
            save.Rows.Remove(entry);
    }

    /// <summary>The messages that repeat one of a rolled-back save, while a row of that save is not written again.</summary>
    public HashSet<PendingMessage> FindRepetitions(List<PendingMessage> messages)
    {
        var subjects = saves
            .Where(save => HasRolledBack(save) && save.Rows.Any(IsStale))
            .SelectMany(save => save.Subjects)
            .ToHashSet();
        return subjects.Count == 0 ? [] : [.. messages.Where(message => subjects.Contains(SubjectOf(message)))];
    }

    public void Reset() => saves.Clear();

    private static bool HasRolledBack(Save save) => save.Span.Outcome != SpanOutcome.Intact;

    private static bool IsStale(IUpdateEntry row) =>
        row.EntityState != EntityState.Detached && !EntityChange.WritesWholeRow(row);

    // An entity's MessageSource ends with each save, but its entry stays.
    private static object SubjectOf(PendingMessage message) =>
        message.Source is { } source ? (message.Value.GetType(), source.Entry) : message.Subject;

    private sealed record Save(TransactionSpan Span, List<object> Subjects, HashSet<IUpdateEntry> Rows);
}
