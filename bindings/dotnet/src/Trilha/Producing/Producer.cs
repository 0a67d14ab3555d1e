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
    /// <summary>Writes messages and audit rows in one round trip, and ties events to the transaction. Without a record, Trilha will not see the commit, so there are no events.</summary>
    public async Task WriteAsync(
        Session session,
        TransactionRecord? record,
        Outgoing outgoing,
        IReadOnlyList<PostCommitEvent> events,
        WriteEnd end
    )
    {
        await Host
            .SharedOutboxes.Former.RequireDeliveredAsync(session, Module, outgoing.Messages)
            .ConfigureAwait(false);
        // An interceptor may end the transaction itself, and on SQLite only the mark shows how.
        var needsMark =
            events.Count > 0
            && (end != WriteEnd.Commit || (session.Dialect == Dialect.Sqlite && record!.HasInterceptor));
        var routines = SaveRoutines.Of(session.Connection, Module.Schema);
        var request = RequestFor(session, outgoing, routines.Rights) with
        {
            Mark = needsMark ? TransactionRecord.NewMark() : null,
            ReleasesSavepoint = end == WriteEnd.ReleaseSavepoint,
            ProbesReport = end == WriteEnd.Commit && !routines.OffersReport,
        };
        record?.Involve(this, enqueues: outgoing.Messages.Count > 0);
        WriteResult result;
        try
        {
            result = await session.Dialect.WriteAsync(session, request).ConfigureAwait(false);
        }
        catch (TrilhaException error) when (error.Code is "OUTBOX_NOT_INSTALLED" or "DATABASE_ERROR")
        {
            // An older backup may have been restored, or the role has changed.
            routines.Rights = SaveRights.None;
            throw;
        }
        catch (TrilhaException error) when (DatabaseErrors.WithRouteAdvice(error, Module) is { } advised)
        {
            throw advised;
        }
        Module.Checks.NoteRoutes(Host.Logger, session.Connection, request.CheckedRoutes.Zip(result.Routes));
        if (result.FoundSave)
            routines.Rights = SaveRights.Save;
        if (result.FoundReport)
            routines.OffersReport = true;
        Host.Recorder?.Add(Module, outgoing.Messages);
        LogEnqueues(outgoing);
        record?.Wrote(result.State, request.Mark, events);
    }

    /// <summary>Leaves the write to the record's commit, which must come next.</summary>
    public async Task WriteAtCommitAsync(
        Session session,
        TransactionRecord record,
        Outgoing outgoing,
        IReadOnlyList<PostCommitEvent> events,
        TransactionReport report
    )
    {
        await Host
            .SharedOutboxes.Former.RequireDeliveredAsync(session, Module, outgoing.Messages)
            .ConfigureAwait(false);
        SaveRoutines.Of(session.Connection, Module.Schema).Rights = report.Rights;
        var request = RequestFor(session, outgoing, report.Rights);
        FinalWrite write = new(new(request, selectsState: false), Module, report, session.CancellationToken)
        {
            Leases =
                report.Rights == SaveRights.Lease
                && request is { Immediate: [var only], Delayed: [], SavedRoutes: { } routes }
                && Host.Relay is { } relay
                    ? new(relay, Module, only, routes)
                    : null,
            RoutesChecked = states =>
                Module.Checks.NoteRoutes(Host.Logger, session.Connection, request.CheckedRoutes.Zip(states)),
        };
        record.Involve(this, enqueues: outgoing.Messages.Count > 0);
        record.WriteAtCommit(write, events);
        LogEnqueues(outgoing);
        await PlanCache.KeepAsync(session, report.BackendId).ConfigureAwait(false);
    }

    private void LogEnqueues(Outgoing outgoing)
    {
        foreach (var message in outgoing.Messages)
            Host.Logger.Enqueued(Module.Name, message.Definition.Name, message.Id);
    }

    private WriteRequest RequestFor(Session session, Outgoing outgoing, SaveRights rights)
    {
        var messages = outgoing.Messages;
        var immediate = messages.FindAll(message => message.Headers.DueAt is null);
        var delayed = messages.FindAll(message => message.Headers.DueAt is not null);
        // An enqueue locks its aggregate, so a fixed order keeps two saves from deadlocking. The sort is stable.
        if (immediate.Count > 1)
        {
            immediate =
            [
                .. immediate
                    .OrderBy(message => message.Headers.TenantId, StringComparer.Ordinal)
                    .ThenBy(message => message.Aggregate.Type, StringComparer.Ordinal)
                    .ThenBy(message => message.Aggregate.Key, StringComparer.Ordinal),
            ];
        }
        var saves = rights != SaveRights.None && immediate.Count > 0;
        var routes = Module.Checks.RoutesToCheck(session.Connection, saves ? delayed : messages);
        return new(Module, routes, immediate, delayed, outgoing.Audit)
        {
            RootRows = outgoing.RootRows,
            SavedRoutes = saves ? Module.Checks.RoutesOf(immediate) : null,
        };
    }
}
