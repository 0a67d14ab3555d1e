namespace Trilha;

/// <summary>What follows the statements of a write.</summary>
internal enum WriteEnd
{
    /// <summary>The caller's transaction goes on.</summary>
    Open,

    /// <summary>The same, and the write also releases the savepoint of its save.</summary>
    ReleaseSavepoint,

    /// <summary>Trilha commits next, so no rollback to a savepoint can undo the events.</summary>
    Commit,
}

/// <summary>What one write stores.</summary>
internal sealed record Outgoing(List<OutgoingMessage> Messages, List<AuditRow> Audit)
{
    /// <summary>The rows to lock first, as <see cref="RootLock"/> takes them.</summary>
    public string? RootRows { get; init; }
}

/// <summary>One module in one host.</summary>
internal sealed record Producer(TrilhaHost Host, ModuleDefinition Module)
{
    /// <summary>Writes messages and audit rows in one round trip, and ties events to the transaction. Without a record, Trilha will not see the commit.</summary>
    public async Task WriteAsync(
        Session session,
        TransactionRecord? record,
        Outgoing outgoing,
        IReadOnlyList<PostCommitEvent> events,
        WriteEnd end
    )
    {
        var messages = outgoing.Messages;
        // An enqueue locks its aggregate, so a fixed order keeps two saves from deadlocking. The sort is stable.
        List<OutgoingMessage> immediate =
        [
            .. messages
                .Where(message => message.Headers.DueAt is null)
                .OrderBy(message => message.Headers.TenantId, StringComparer.Ordinal)
                .ThenBy(message => message.Aggregate.Type, StringComparer.Ordinal)
                .ThenBy(message => message.Aggregate.Key, StringComparer.Ordinal),
        ];
        List<OutgoingMessage> delayed = [.. messages.Where(message => message.Headers.DueAt is not null)];
        long? mark =
            record is not null && events.Count > 0 && end != WriteEnd.Commit ? TransactionRecord.NewMark() : null;

        Module.Checks.ReportLosses(Host.Logger, messages.SelectMany(message => message.Losses));
        var routes = Module.Checks.RoutesToCheck(session.Connection, messages);

        record?.Involve(this, enqueues: messages.Count > 0);
        var (state, routeStates) = await session
            .Dialect.WriteAsync(
                session,
                Module,
                routes,
                immediate,
                delayed,
                outgoing.Audit,
                outgoing.RootRows,
                mark,
                end == WriteEnd.ReleaseSavepoint
            )
            .ConfigureAwait(false);
        Module.Checks.NoteRoutes(Host.Logger, session.Connection, routes.Zip(routeStates));
        Host.Recorder?.Add(Module, messages);
        if (record is null)
            PostCommitEvent.ReportUndelivered(events);
        record?.Wrote(state, mark, events);
    }
}
