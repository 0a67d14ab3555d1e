using Microsoft.Extensions.Logging;

namespace Trilha.Simulation.Tests.Careless;

/// <summary>Judges requests by what an operator could see: the tables, read with plain SQL, and the log's warnings. It checks the rule that SaveRules states.</summary>
public sealed class Oracle(ScratchDatabase database) : ILoggerProvider, ILogger
{
    private readonly List<string> warnings = [];
    private readonly HashSet<Field> reportedAsAbandoned = [];

    /// <summary>Returns the violations of the request that has just ended, and removes its rows.</summary>
    public List<string> Judge(Request request)
    {
        List<string> violations = [];
        if (
            request.Abandoned is { Field: var field }
            && warnings.RemoveAll(IsAboutAbandoned) > 0
            && !reportedAsAbandoned.Add(field)
        )
            violations.Add($"a class that ended with its unsaved rows was reported again: {field}");
        if (request.WasRefused && request.Promise != Promise.ExactOrRefused)
            violations.Add("correct work was refused");
        if (warnings.Count > 0 && request.Promise == Promise.Quiet)
            violations.Add($"correct work got a warning: {warnings[0]}");

        List<string> cells = [.. Read("SELECT * FROM \"Forms\""), .. Read("SELECT * FROM \"Attachment\"")];
        var payloads = Read($"SELECT payload FROM {database.Outbox(FormsDb.Module, "outbox_message")}");
        foreach (var edit in request.Edits)
        {
            var changes = cells.Count(cell => cell.Contains(edit.Token));
            var messages =
                payloads.Count(payload => payload.Contains(edit.Token))
                + request.StoredByOthers.Count(other => other.Token == edit.Token);
            var isReported = warnings.Exists(warning => warning.Contains($"{edit.Field}Set"));
            // No save follows such an event, so nothing can store it or be refused.
            if (changes != messages && !(edit.Token == request.RaisedAfterLastSave?.Token && isReported))
                violations.Add($"{changes} changes have {messages} messages: {edit}");
            if (changes == 0 && request.Confirmed.Exists(confirmed => confirmed.Token == edit.Token))
                violations.Add($"a call succeeded without storing its change: {edit}");
        }
        warnings.Clear();
        database.Execute("DELETE FROM \"Forms\"");
        return violations;

        bool IsAboutAbandoned(string warning) =>
            warning.Contains("but not saved") && warning.Contains($"{request.Abandoned!.Field}Set");
    }

    public ILogger CreateLogger(string categoryName) => this;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    ) => warnings.Add(formatter(state, exception));

    public void Dispose() { }

    private List<string> Read(string sql)
    {
        using var connection = database.Connect();
        connection.Open();
        using var command = connection.CreateCommand();
        command.CommandText = sql;
        using var reader = command.ExecuteReader();
        List<string> cells = [];
        while (reader.Read())
            cells.AddRange(Enumerable.Range(0, reader.FieldCount).Select(column => $"{reader[column]}"));
        return cells;
    }
}
