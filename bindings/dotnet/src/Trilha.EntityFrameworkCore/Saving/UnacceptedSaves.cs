using Microsoft.EntityFrameworkCore;

namespace Trilha;

/// <summary>Keeps the messages of SaveChanges(acceptAllChangesOnSuccess: false). If its transaction rolls back, a retry writes the rows again, so their messages must come again too.</summary>
internal sealed class UnacceptedSaves
{
    private readonly List<Save> saves = [];
    private Save? last;

    public bool HasAnyToRepeat => saves.Exists(save => save.IsLost);

    public void Saved(SaveBatch batch, TransactionRecord? record, TransactionSpan? span)
    {
        saves.RemoveAll(save => save.IsLost || save.Record?.Status == TransactionStatus.Committed);
        last = batch.IsEmpty ? null : new(batch, record, span);
    }

    /// <summary>Handles the context's SavedChanges.</summary>
    public void Ended(object? sender, SavedChangesEventArgs ended)
    {
        if (ended.AcceptAllChangesOnSuccess)
            saves.Clear();
        else if (last is not null)
        {
            foreach (var message in last.Batch.Durable.Where(message => message.Source is not null))
                message.Change = message.Change?.UpdatedFrom(message.Source!.Entry, isReset: false);
            saves.Add(last);
        }
        last = null;
    }

    public void Accept()
    {
        saves.Clear();
        last = null;
    }

    /// <summary>Puts the messages to repeat before the batch's own. Returns the one for which the save must be refused, if any.</summary>
    public (PendingMessage Message, SaveAction Action)? AddTo(SaveBatch batch)
    {
        if (!HasAnyToRepeat)
            return null;
        var lost = saves.FindAll(save => save.IsLost);
        var successors = batch
            .Durable.GroupBy(each => each.Subject)
            .ToDictionary(same => same.Key, same => same.ToList());
        List<PendingMessage> repeated = [];
        HashSet<object> ended = new(ReferenceEqualityComparer.Instance);
        foreach (var message in lost.SelectMany(save => save.Batch.Durable))
        {
            var entry = message.Source?.Entry;
            var extent = message.Change?.ExtentIn(entry!, Overwriting.IsUnclear, message.Change.IsAcceptedBy(entry!))
                ?? (
                    batch.Rows.Count == 0 && lost.Exists(save => save.Batch.Rows.Count > 0)
                        ? ChangeExtent.Nothing
                        : ChangeExtent.Whole
                );
            if (extent == ChangeExtent.Part)
                return (message, SaveAction.RefusePart);
            if (extent != ChangeExtent.Nothing && successors.GetValueOrDefault(message.Subject) is { } later)
            {
                var index = later.FindIndex(other =>
                    (other.IsFromInterceptor && message.IsFromInterceptor)
                    || other.Repeats(message, isSameChange: message.Change is not null && extent == ChangeExtent.Whole)
                );
                if (index < 0)
                    return (message, SaveAction.RefuseRepeated);
                later.RemoveAt(index);
                extent = ChangeExtent.Nothing;
            }
            if (extent == ChangeExtent.Nothing)
                ended.Add(message.Value);
            else
                repeated.Add(message);
        }
        batch.Durable.InsertRange(0, repeated);
        var raisedAgain = batch.Events.Select(each => each.Event).ToHashSet();
        batch.Events.InsertRange(
            0,
            lost.SelectMany(save => save.Batch.Events)
                .Where(each => !ended.Contains(each.Event) && !raisedAgain.Contains(each.Event))
        );
        return null;
    }

    private sealed record Save(SaveBatch Batch, TransactionRecord? Record, TransactionSpan? Span)
    {
        // After an unknown outcome, the application saves again only if it has found its rows missing.
        public bool IsLost =>
            Span is { Outcome: not SpanOutcome.Intact }
            || Record?.Status is TransactionStatus.RolledBack or TransactionStatus.Unknown;
    }
}
