using System.Data.Common;
using System.Diagnostics;
using System.Text.RegularExpressions;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;

namespace Trilha;

/// <summary>Runs before the application's command interceptors. Without any, it is the only one, by which <see cref="ReportRequest"/> knows that.</summary>
internal sealed partial class CommandInterceptor(ContextLink link) : LockInterceptor(link)
{
    // Whether the application's code gets a command before this interceptor executes it, and so may send a statement of its own.
    private bool IsObserved =>
        Link.Context.GetService<IInterceptors>().Aggregate<IDbCommandInterceptor>() != this
        || Link.Options.FindExtension<CoreOptionsExtension>()?.DbContextLogger is not null
        || Link.Context.GetService<DiagnosticSource>() is not DiagnosticListener listener
        || listener.IsEnabled();

    public override InterceptionResult<DbCommand> CommandCreating(
        CommandCorrelatedEventData eventData,
        InterceptionResult<DbCommand> result
    )
    {
        RefuseIfStopped();
        // This hook has no asynchronous form, so the snapshot begins here only if it must.
        if (Link.Snapshot?.AdmitStatement() is { } snapshot && IsObserved)
            snapshot.Begin();
        Link.IsCreatingCommand = true;
        return result;
    }

    public override DbCommand CommandInitialized(CommandEndEventData eventData, DbCommand result)
    {
        Link.IsCreatingCommand = false;
        if (eventData.CommandSource == CommandSource.SaveChanges)
        {
            Link.UsedOutbox?.ReportRequest?.AddTo(result);
            return result;
        }
        Link.UsedOutbox?.RefuseInnerScope();
        var isRaw = eventData.CommandSource == CommandSource.ExecuteSqlRaw;
        var (query, root) = isRaw ? default : Link.LastQuery;
        ContextTenancy.CheckStatement(Link, query, root);
        if (isRaw && Delivery.Current is not null && Write().IsMatch(result.CommandText))
            Link.Outbox?.CheckWrite();
        return result;
    }

    public override int NonQueryExecuted(DbCommand command, CommandExecutedEventData eventData, int result)
    {
        FollowSavepoints(eventData, hasFailed: false);
        return result;
    }

    public override ValueTask<int> NonQueryExecutedAsync(
        DbCommand command,
        CommandExecutedEventData eventData,
        int result,
        CancellationToken cancellationToken = default
    ) => new(NonQueryExecuted(command, eventData, result));

    public override void CommandFailed(DbCommand command, CommandErrorEventData eventData)
    {
        if (eventData.CommandSource != CommandSource.SaveChanges)
            Link.Snapshot?.Failed(eventData.Exception);
        FollowSavepoints(eventData, hasFailed: true);
    }

    public override Task CommandFailedAsync(
        DbCommand command,
        CommandErrorEventData eventData,
        CancellationToken cancellationToken = default
    )
    {
        CommandFailed(command, eventData);
        return Task.CompletedTask;
    }

    public override void CommandCanceled(DbCommand command, CommandEndEventData eventData) =>
        FollowSavepoints(eventData, hasFailed: true);

    public override Task CommandCanceledAsync(
        DbCommand command,
        CommandEndEventData eventData,
        CancellationToken cancellationToken = default
    )
    {
        FollowSavepoints(eventData, hasFailed: true);
        return Task.CompletedTask;
    }

    [GeneratedRegex(@"^\s*(insert|update|delete|merge|truncate)\s", RegexOptions.IgnoreCase)]
    private static partial Regex Write();

    private static void FollowSavepoints(CommandEventData ended, bool hasFailed)
    {
        if (
            ended.CommandSource == CommandSource.ExecuteSqlRaw
            && ended.Context?.Database.CurrentTransaction is OutboxTransaction { RecordOutsideSave: { } record }
        )
            RawSavepoints.Apply(ended.Command.CommandText, record, hasFailed);
    }
}
