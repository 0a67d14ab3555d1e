using System.Text.Json;

namespace Trilha.Simulation.Tests;

/// <summary>Compares the history of a run with its database, after the last delivery.</summary>
public sealed class Checker(BankDb db, ScratchDatabase database, IReadOnlyList<Note> history)
{
    private readonly List<Entry> entries = [.. db.Entries.AsNoTracking().OrderBy(entry => entry.Version)];
    private readonly List<Effect> effects = [.. db.Effects.AsNoTracking().OrderBy(effect => effect.Id)];

    public List<string> Violations() =>
        [.. Operations(), .. Streams(BankDb.PostedName), .. Streams(BankDb.BookedName), .. HandlerEvents()];

    private static bool Same(IEnumerable<string> left, IEnumerable<string> right) =>
        left.Order().SequenceEqual(right.Order());

    private IEnumerable<string> Operations()
    {
        var rows = entries.ToLookup(entry => Note.OperationOf(entry.Token));
        var notes = history.ToLookup(note => Note.OperationOf(note.Subject));
        return from name in rows.Select(operation => operation.Key).Union(notes.Select(operation => operation.Key))
            let violation = Violation([.. notes[name]], [.. rows[name]])
            where violation is not null
            select $"{name} {violation}. Stored: {string.Join(' ', rows[name].Select(row => row.Token))}\n  {string.Join("\n  ", notes[name])}";
    }

    private static string? Violation(List<Note> notes, List<Entry> rows)
    {
        // A killed operation has no outcome.
        var outcome = notes
            .Find(note => note.Fact is Fact.Committed or Fact.Failed or Fact.Unknown or Fact.UnexpectedError)
            ?.Fact;
        var isCommitted = outcome == Fact.Committed || rows.Count > 0;
        var writes = isCommitted ? notes.FindLast(note => note.Fact == Fact.Committing)?.Writes ?? [] : [];
        var due = writes.Where(write => write.HasEvent).Select(write => write.Token).ToList();
        var events = notes.Where(note => note.Fact == Fact.ProducerEvent).Select(note => note.Subject).ToList();

        if (outcome == Fact.UnexpectedError)
            return "threw an unexpected error";
        if (outcome == Fact.Failed && isCommitted)
            return "reported a failure, but stored rows";
        if (!Same(writes.Select(write => write.Token), rows.Select(row => row.Token)))
            return "did not store exactly the writes of its last attempt";
        if (events.Except(due).Any())
            return "ran the event of a write that was rolled back";
        if (outcome == Fact.Committed && !Same(events, due))
            return "did not run each of its events once";
        if (outcome == Fact.Unknown && events.Count > 0)
            return "ran events without knowing of its commit";
        var inOrder = rows.GroupBy(row => row.AccountId, row => row.Token)
            .All(account => events.Where(account.Contains).SequenceEqual(account.Where(events.Contains)));
        return inOrder ? null : "ran an account's events out of order";
    }

    /// <summary>For each account, the entries, the messages and their effects are the same sequence.</summary>
    private IEnumerable<string> Streams(string name)
    {
        var sql = $"""
            SELECT aggregate_key AS "Account", CAST(payload AS text) AS "Payload" FROM {database.Outbox(
                BankDb.Module,
                "outbox_message"
            )}
            WHERE message_type = '{name}' ORDER BY aggregate_sequence
            """;
        var messages = db
            .Database.SqlQueryRaw<StoredMessage>(sql)
            .ToLookup(
                message => message.Account,
                message => JsonElement.Parse(message.Payload).GetProperty("token").GetString()!
            );
        var applied = effects
            .Where(effect => effect.Message == name)
            .ToLookup(effect => effect.Account, effect => effect.Token);
        return Compare($"effects of {name}", applied).Concat(Compare($"messages {name}", messages));
    }

    private IEnumerable<string> Compare(string what, ILookup<string, string> actual)
    {
        var expected = entries.ToLookup(entry => $"{entry.AccountId}", entry => entry.Token);
        return from account in expected.Concat(actual).Select(stream => stream.Key).Distinct()
            where !expected[account].SequenceEqual(actual[account])
            select $"Account {account} has the entries\n  {string.Join(' ', expected[account])}\nbut the {what}\n  {string.Join(' ', actual[account])}";
    }

    private IEnumerable<string> HandlerEvents()
    {
        var unseen = effects.Select(effect => $"{effect.Attempt}").ToHashSet();
        foreach (var note in history.Where(note => note.Fact == Fact.HandlerEvent))
        {
            if (!unseen.Remove(note.Subject))
                yield return $"A handler's event {note.Subject} ran twice, or after a rollback.";
        }
    }

    private sealed record StoredMessage(string Account, string Payload);
}
