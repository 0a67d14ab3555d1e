using Microsoft.Extensions.Logging;

namespace Trilha;

// The findings about races, payloads, routes and the set-up.
internal static partial class Log
{
    [LoggerMessage(
        200,
        LogLevel.Debug,
        "{Destination} lost a race in handling {MessageName} {MessageId}, and repeats it."
    )]
    public static partial void ConflictRepeated(
        this ILogger logger,
        string destination,
        string messageName,
        Guid messageId
    );

    [LoggerMessage(
        216,
        LogLevel.Error,
        "{Destination} refuses {MessageName}, which waits for a corrected build. {Cause}"
    )]
    public static partial void HandlerRefused(
        this ILogger logger,
        string destination,
        string messageName,
        string cause
    );

    [LoggerMessage(
        215,
        LogLevel.Debug,
        "{Destination} could not commit {MessageName} {MessageId} together with its inbox row, and repeats it, asking the inbox first."
    )]
    public static partial void RepeatedWithInbox(
        this ILogger logger,
        string destination,
        string messageName,
        Guid messageId
    );

    [LoggerMessage(
        203,
        LogLevel.Warning,
        "Module {Module} sends {MessageName} to {Destination}, but its database does not have that route, so new messages do not go there. "
            + "If it was not removed on purpose, run {Command}."
    )]
    public static partial void RouteRemoved(
        this ILogger logger,
        string module,
        string messageName,
        string destination,
        string command
    );

    [LoggerMessage(
        206,
        LogLevel.Warning,
        "{Implementation} is registered as {Service}, and Trilha never runs it. It resolves only the classes that Handle, Use and Transport name. "
            + "To wrap handlers, add middleware with Use."
    )]
    public static partial void RegistrationIgnored(this ILogger logger, string implementation, Type service);

    [LoggerMessage(
        207,
        LogLevel.Warning,
        "InstallAsync has installed nothing for module {Module}, because its context cannot be created outside a request. "
            + "Apply its migrations to each tenant's database."
    )]
    public static partial void NotInstalled(this ILogger logger, Exception exception, string module);

    [LoggerMessage(
        209,
        LogLevel.Warning,
        "{Schema} routes {MessageName} to {Destination}, which has no handler for it in this process, as after a rollback. "
            + "Unless another process has one, each such message blocks its aggregate there. Deploy the handler, or remove the route: {Command}"
    )]
    public static partial void RouteUnhandled(
        this ILogger logger,
        string schema,
        string messageName,
        string destination,
        string command
    );

    [LoggerMessage(
        210,
        LogLevel.Warning,
        "{Schema} holds {Waiting} waiting and {Delayed} delayed {MessageName} {Version} for {Destination}, which has no handler for them in this process. "
            + "Unless another process has one, each blocks its aggregate there when it is due. Deploy the handler, or discard them for good: {Command}"
    )]
    public static partial void MessagesUnhandled(
        this ILogger logger,
        string schema,
        long waiting,
        long delayed,
        string messageName,
        string version,
        string destination,
        string command
    );

    [LoggerMessage(
        211,
        LogLevel.Debug,
        "{Schema} has {Count} routes or message types without a handler in this process."
    )]
    public static partial void UnhandledChecked(this ILogger logger, string schema, int count);

    [LoggerMessage(212, LogLevel.Debug, "Could not check whether {Schema} has messages without a handler: {Cause}")]
    public static partial void UnhandledNotChecked(this ILogger logger, string schema, string cause);

    [LoggerMessage(
        213,
        LogLevel.Warning,
        "{Destination} was cancelled at its time limit while it handled {MessageName} {MessageId}. "
            + "If it needs longer, raise HandlerTimeout in AddTrilhaRelay, or under Outboxes for the module {Module} alone."
    )]
    public static partial void HandlerTimedOut(
        this ILogger logger,
        string destination,
        string messageName,
        Guid messageId,
        string module
    );

    [LoggerMessage(
        214,
        LogLevel.Warning,
        "{Handler} already gets {MessageName} at {Destination}, so its argument from is ignored. To start from the past, add a new handler at a new destination."
    )]
    public static partial void FromIgnored(this ILogger logger, string handler, string messageName, string destination);
}
