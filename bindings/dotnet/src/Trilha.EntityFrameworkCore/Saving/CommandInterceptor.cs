using System.Data.Common;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Trilha;

/// <summary>Trilha's only command interceptor, so that <see cref="ReportRequest"/> can tell whether the application has one.</summary>
internal sealed class CommandInterceptor(ContextLink link) : DbCommandInterceptor
{
    public override DbCommand CommandInitialized(CommandEndEventData eventData, DbCommand result)
    {
        if (eventData.CommandSource == CommandSource.SaveChanges)
            link.UsedOutbox?.ReportRequest?.AddTo(result);
        HandlerStatements.Starting(link, eventData);
        return result;
    }

    public override DbDataReader ReaderExecuted(
        DbCommand command,
        CommandExecutedEventData eventData,
        DbDataReader result
    )
    {
        HandlerStatements.Ended(link, eventData);
        return result;
    }

    public override ValueTask<DbDataReader> ReaderExecutedAsync(
        DbCommand command,
        CommandExecutedEventData eventData,
        DbDataReader result,
        CancellationToken cancellationToken = default
    ) => new(ReaderExecuted(command, eventData, result));

    public override int NonQueryExecuted(DbCommand command, CommandExecutedEventData eventData, int result)
    {
        HandlerStatements.Ended(link, eventData);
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
            HandlerStatements.Failed(link, eventData.Exception);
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

    private static void FollowSavepoints(CommandEventData ended, bool hasFailed)
    {
        if (
            ended.CommandSource == CommandSource.ExecuteSqlRaw
            && ended.Context?.Database.CurrentTransaction is OutboxTransaction { RecordOutsideSave: { } record }
        )
            RawSavepoints.Apply(ended.Command.CommandText, record, hasFailed);
    }
}
