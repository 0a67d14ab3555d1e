using Microsoft.Extensions.Logging;

namespace Trilha;

// The log messages about events and rows that may have parted.
internal static partial class Log
{
    [LoggerMessage(
        101,
        LogLevel.Warning,
        "Messages of type {MessageTypes} are dropped, because their change was reloaded, detached or rolled back. "
            + "If you repeat that change, raise or enqueue them again."
    )]
    public static partial void MessagesDropped(this ILogger logger, IEnumerable<string> messageTypes);

    [LoggerMessage(
        102,
        LogLevel.Warning,
        "Events of type {EventTypes} were raised but not saved before their context was cleared or disposed. "
            + "Call SaveChanges after the last event, unless the work was given up on purpose."
    )]
    public static partial void EventsNotSaved(this ILogger logger, IEnumerable<string> eventTypes);

    [LoggerMessage(
        103,
        LogLevel.Warning,
        "Events of type {EventTypes} were cleared before the save reached Trilha, and are not stored. "
            + "Replace the dispatcher that clears them with AfterCommit; or remove CollectFrom, and call Enqueue from its handlers."
    )]
    public static partial void EventsCleared(this ILogger logger, IEnumerable<string> eventTypes);

    [LoggerMessage(
        106,
        LogLevel.Warning,
        "A disposed {ContextType} may have had unsaved changes or events: looking for them failed with {ExceptionType}. "
            + "Save before you dispose it, and give CollectFrom a function that needs no context."
    )]
    public static partial void DisposedContextNotChecked(this ILogger logger, string contextType, Type exceptionType);

    [LoggerMessage(
        108,
        LogLevel.Debug,
        "Messages of type {MessageTypes} are discarded with their failed or cleared work."
    )]
    public static partial void MessagesDiscarded(this ILogger logger, IEnumerable<string> messageTypes);

    [LoggerMessage(
        109,
        LogLevel.Warning,
        "An entity of type {EntityType} changed again after each save, so its transaction commits without the last change. "
            + "Make that change before the save; or set the property's OriginalValue too, if it is not meant to be stored."
    )]
    public static partial void ChangedAfterEverySave(this ILogger logger, string entityType);

    [LoggerMessage(
        110,
        LogLevel.Error,
        "A transaction was ended directly, and the database could not be asked whether it committed, so AfterCommit does not run for it."
    )]
    public static partial void OutcomeUnknown(this ILogger logger, Exception exception);

    [LoggerMessage(
        360,
        LogLevel.Warning,
        "The database refused {Schema}.outbox_report_transaction, so the save is repeated without it, in one more round trip. "
            + "Apply the pending migrations, and check that the role has the producer duty."
    )]
    public static partial void SaveRepeatedWithoutReport(this ILogger logger, string schema);

    [LoggerMessage(
        361,
        LogLevel.Information,
        "A prepared statement for {Schema} was lost, as after DISCARD ALL, so the save is repeated. Trilha prepares no more statements in this connection pool."
    )]
    public static partial void SaveRepeatedUnprepared(this ILogger logger, string schema);
}
