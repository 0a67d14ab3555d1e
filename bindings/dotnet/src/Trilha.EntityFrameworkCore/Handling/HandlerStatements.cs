using System.Text.RegularExpressions;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Trilha;

/// <summary>Checks the statements that a context runs for a handler.</summary>
internal static partial class HandlerStatements
{
    public static void Starting(ContextLink link, CommandEndEventData start)
    {
        if (link.IsStopped)
            throw new InvalidOperationException(
                "The handler has returned without awaiting this work, and its transaction rolls back."
            );
        if (start.CommandSource == CommandSource.SaveChanges || link.IsRereading)
            return;
        link.UsedOutbox?.RefuseInnerScope();
        var isRaw = start.CommandSource == CommandSource.ExecuteSqlRaw;
        var (query, root) = isRaw ? default : link.LastQuery;
        ContextTenancy.CheckStatement(link, query, root);
        if (isRaw && Delivery.Current is not null && Write().IsMatch(start.Command.CommandText))
            link.Outbox?.CheckWrite();
    }

    /// <summary>Only now has the statement the text that the application's interceptors gave it.</summary>
    public static void Ended(ContextLink link, CommandExecutedEventData end)
    {
        if (
            end.CommandSource == CommandSource.SaveChanges
            || link.IsRereading
            || link.GuardedDelivery is not { } delivery
        )
            return;
        if (end.CommandSource is CommandSource.ExecuteSqlRaw or CommandSource.FromSqlQuery)
            delivery.Guard.HasOwnSql = true;
        if (Lock().IsMatch(end.Command.CommandText))
            delivery.NoteLock();
    }

    /// <summary>A handler that catches a serialization failure or a deadlock would go on without that write.</summary>
    public static void Failed(ContextLink link, Exception error)
    {
        if (
            link.GuardedDelivery is { } delivery
            && DatabaseErrors.FindConflict(error) is { } cause
            && DatabaseErrors.IsProvenRace(cause)
        )
            delivery.Fail(error);
    }

    [GeneratedRegex(@"^\s*(insert|update|delete|merge|truncate)\s", RegexOptions.IgnoreCase)]
    private static partial Regex Write();

    // Not in a line of comment, such as that of TagWith.
    [GeneratedRegex(
        @"(\bpg_(try_)?advisory_|\bfor\s+(update|share|no\s+key|key\s+share)\b|\A\s*lock\s)(?<!(?m:^)--.*)",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex Lock();
}
