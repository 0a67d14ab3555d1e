using System.Data;
using System.Data.Common;

namespace Trilha;

internal enum LateRowStatus
{
    Unsent,

    /// <summary>Its transaction's status says whether it is stored.</summary>
    Sent,

    /// <summary>The server did not take it, for a reason that asking the inbox first would have shown.</summary>
    Failed,

    /// <summary>The same, because the routine is missing, or the transaction may not call it.</summary>
    Refused,
}

/// <summary>A handler's last statement, which writes the inbox's row and is sent with COMMIT. If it fails, the server skips the COMMIT.</summary>
/// <remarks>The same round trip may settle the lane behind the COMMIT. If only that fails, the delivery finds its row and ends as a duplicate.</remarks>
/// <param name="schema">The inbox's schema.</param>
/// <param name="consumer">The destination's name in the inbox.</param>
/// <param name="message">The message.</param>
/// <param name="backend">The process that runs the transaction.</param>
internal sealed class LateInboxRow(string schema, string consumer, MessageContext message, Backend backend)
{
    private readonly string prefix = Dialect.Postgres.Prefix(schema);

    public Backend Backend => backend;

    public LateRowStatus Status { get; private set; }

    /// <summary>Whether a routine is missing or forbidden, as after the restore of an older backup, or under another role.</summary>
    public static bool IsRefusal(Exception? error) =>
        error is DbException { SqlState: "42883" or "3F000" or "42501" or "25006" }
        || (error is not null && IsRefusal(error.InnerException));

    /// <summary>Selects whether the login may call both routines.</summary>
    public static string ProbeSql(string schema) =>
        $"{MayCall(schema, "inbox_take(text,text,uuid,text)")} AND {MayCall(schema, "inbox_lacks(text[],text,uuid[])")}";

    /// <summary>The routine also does the work of outbox_require_standby, and fails in an aborted transaction.</summary>
    public async Task CommitAsync(Session session, bool hasEvents)
    {
        Status = LateRowStatus.Sent;
        // Events run after the commit, and the aggregate's next message must wait for them.
        var lease = !hasEvents && message.Lease?.MaySettleOn(session.Connection) == true ? message.Lease : null;
        try
        {
            List<object> arguments = [.. Dialect.InboxArguments(consumer, message, ordered: false)];
            var id = InboxQuestion.CheckedId(prefix, message, arguments);
            var sql = $"SELECT {prefix}inbox_take(@p0, @p1, {id}, @p3);\nCOMMIT";
            if (lease is not null)
            {
                // It needs no WAL flush: if a crash undoes it, the inbox drops the repeat.
                sql +=
                    $";\nSELECT {Dialect.Postgres.Prefix(lease.Schema)}outbox_settle_saved(@p{arguments.Count}::bigint[]), pg_catalog.set_config('synchronous_commit', 'off', true)";
                arguments.Add(lease.Text);
            }
            var rows = await (session with { Prepares = true }).QueryAsync(sql, arguments).ConfigureAwait(false);
            lease?.Settlement = rows is [_, [true, _]] ? Settlement.Confirmed : Settlement.None;
        }
        catch (Exception error)
        {
            if (session.Connection.State != ConnectionState.Open)
                lease?.Settlement = Settlement.Unknown;
            if (IsRefusal(error))
                Status = LateRowStatus.Refused;
            else if (IsRepeat(error) || PlanCache.IsLost(error) || DatabaseErrors.IsUnavailable(error))
                Status = LateRowStatus.Failed;
            throw;
        }
    }

    /// <summary>Whether this or another call has committed the row.</summary>
    public async Task<bool> IsStoredAsync(Session session) =>
        await session
            .QueryAsync(
                $"SELECT {prefix}inbox_lacks(ARRAY[@p0], @p1, ARRAY[@p2]) = '{{}}'",
                message.Tenant,
                consumer,
                message.MessageId
            )
            .ConfigureAwait(false)
            is [[true]];

    private static string MayCall(string schema, string routine) =>
        $"pg_catalog.has_function_privilege(pg_catalog.to_regprocedure('{Dialect.Postgres.Prefix(schema)}{routine}'), 'EXECUTE')";

    private static bool IsRepeat(Exception? error) =>
        error is not null && (error.Data["ConstraintName"] is "inbox_message_pkey" || IsRepeat(error.InnerException));
}
