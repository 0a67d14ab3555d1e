namespace Trilha;

/// <summary>What a PostgreSQL inbox has answered.</summary>
/// <param name="Outcome">New, duplicate, conflict or held.</param>
/// <param name="Report">The transaction.</param>
/// <param name="Lacking">The waiting messages that it lacks.</param>
/// <param name="OfferedBy">The transaction's backend, if a probe has found that it may write a <see cref="LateInboxRow"/>.</param>
internal sealed record InboxAnswer(string Outcome, TransactionReport Report, HashSet<Guid> Lacking, Backend? OfferedBy);

/// <summary>The statement that accepts a message before its handlers run, on PostgreSQL.</summary>
internal static class InboxQuestion
{
    /// <summary>In the same statement it asks about the waiting messages, or else probes for the routines of a late row.</summary>
    public static async Task<InboxAnswer> AskAsync(
        Session session,
        string schema,
        string consumer,
        MessageContext message,
        bool ordered,
        List<MessageContext> waiting,
        bool probes
    )
    {
        var prefix = session.Dialect.Prefix(schema);
        var call = ordered
            ? "inbox_accept_ordered(@p0, @p1, @p2::uuid, @p3, @p4, @p5, @p6, @p7)"
            : "inbox_accept(@p0, @p1, @p2::uuid, @p3)";
        // Unless it is prepared, the server parses and plans this for each message. Casts and a function in FROM would cost more than the inbox's row.
        var sql = $"SELECT ({prefix}{call}).outcome, {TransactionReport.Expression}";
        List<object> arguments = [.. Dialect.InboxArguments(consumer, message, ordered)];
        if (waiting.Count > 0)
        {
            sql += $", {prefix}inbox_lacks(@p{arguments.Count}, @p1, @p{arguments.Count + 1})";
            arguments.Add(waiting.Select(each => each.Tenant).ToArray());
            arguments.Add(waiting.Select(each => each.MessageId).ToArray());
        }
        else if (probes)
        {
            sql += $", CASE WHEN {LateInboxRow.ProbeSql(schema)} THEN {Backend.Now} END";
        }

        var row = (await session.QueryAsync(sql, arguments).ConfigureAwait(false))[0];
        var report = TransactionReport.Parse((string)row[1])!;
        await PlanCache.KeepAsync(session, report.BackendId).ConfigureAwait(false);
        return new(
            (string)row[0],
            report,
            row is [_, _, Guid[] lacking] ? [.. lacking] : [],
            row is [_, _, string now] ? new(report.BackendId, report.State.ServerStart!, now) : null
        );
    }
}
