namespace Trilha;

/// <summary>What a PostgreSQL inbox has answered.</summary>
/// <param name="Outcome">New, duplicate, conflict or held.</param>
/// <param name="Report">The transaction.</param>
/// <param name="Lacking">The waiting messages that it lacks.</param>
/// <param name="OfferedBy">The transaction's backend, if a probe has found that it may write a <see cref="LateInboxRow"/>.</param>
internal sealed record InboxAnswer(string Outcome, TransactionReport Report, HashSet<Guid> Lacking, Backend? OfferedBy);

/// <summary>The statement that accepts a message before its handlers run, on PostgreSQL.</summary>
internal sealed record InboxQuestion(string Schema, string Consumer, MessageContext Message, bool IsOrdered)
{
    /// <summary>The messages that it also asks about.</summary>
    public List<MessageContext> Waiting { get; init; } = [];

    /// <summary>Whether it probes for the routines of a late row instead.</summary>
    public bool Probes { get; init; }

    /// <summary>The pattern that it refreshes.</summary>
    public LockPattern? Locks { get; init; }

    /// <summary>Whether the relay must leave the aggregate's row unchanged, because the handlers have a snapshot and may enqueue for it.</summary>
    public bool KeepsLanes { get; init; }

    /// <summary>Whether it first replaces the transaction with a new one of the same level.</summary>
    public bool BeginsAgain { get; init; }

    /// <summary>The argument with a message's id. For a relay's message it fails if a failover has lost it, which takes a further value.</summary>
    public static string CheckedId(string prefix, MessageContext message, List<object> arguments)
    {
        if (message.ReadFrom is not { } source)
            return "@p2::uuid";
        arguments.Add(source);
        return $"{prefix}inbox_check_source(@p0, @p1, @p2::uuid, @p{arguments.Count - 1})";
    }

    public async Task<InboxAnswer> AskAsync(Session session)
    {
        var prefix = session.Dialect.Prefix(Schema);
        // Inside an argument, the setting is made before the call.
        var tenant = KeepsLanes
            ? "CASE WHEN pg_catalog.set_config('trilha.keep_lanes', 'on', true) = 'on' THEN @p0 END"
            : "@p0";
        List<object> arguments = [.. Dialect.InboxArguments(Consumer, Message, IsOrdered)];
        var id = CheckedId(prefix, Message, arguments);
        var call = IsOrdered
            ? $"inbox_accept_ordered({tenant}, @p1, {id}, @p3, @p4, @p5, @p6, @p7)"
            : $"inbox_accept({tenant}, @p1, {id}, @p3)";
        // Unless it is prepared, the server parses and plans this for each message. Casts and a function in FROM would cost more than the inbox's row.
        var sql =
            $"{(BeginsAgain ? "ROLLBACK AND CHAIN;\n" : "")}SELECT ({prefix}{call}).outcome, {TransactionReport.Expression}";
        if (Waiting.Count > 0)
        {
            sql += $", {prefix}inbox_lacks(@p{arguments.Count}, @p1, @p{arguments.Count + 1})";
            arguments.Add(Waiting.Select(each => each.Tenant).ToArray());
            arguments.Add(Waiting.Select(each => each.MessageId).ToArray());
        }
        else if (Probes)
        {
            sql += $", CASE WHEN {LateInboxRow.ProbeSql(Schema)} THEN {Backend.Now} END";
        }
        if (Locks is not null)
            sql += $", {prefix}inbox_lock_pattern()";

        var row = (await session.QueryAsync(sql, arguments).ConfigureAwait(false))[0];
        var report = TransactionReport.Parse((string)row[1])!;
        Locks?.Update((string)row[^1]);
        await PlanCache.KeepAsync(session, report.BackendId).ConfigureAwait(false);
        return new(
            (string)row[0],
            report,
            Waiting.Count > 0 ? [.. (Guid[])row[2]] : [],
            Probes && row[2] is string now ? new(report.BackendId, report.State.ServerStart!, now) : null
        );
    }
}
