using Microsoft.Extensions.Logging;

namespace Trilha;

// A handler that moves to another destination.
internal static partial class Log
{
    [LoggerMessage(
        350,
        LogLevel.Warning,
        "This migration routes {MessageName} to {Destination}. If {Handler} is new, that is all it needs. If it ran at {Previous} until now, "
            + "it would miss its backlog and run twice beside old replicas: remove this migration and the route, and first deploy its HandleAt with movingFrom."
    )]
    public static partial void RouteMayMoveHandler(
        this ILogger logger,
        string messageName,
        string destination,
        string handler,
        string previous
    );

    [LoggerMessage(
        351,
        LogLevel.Warning,
        "This migration routes {MessageName} to {Destination}. Apply it only when every replica runs with movingFrom, or {Handler} runs twice. "
            + "If its order matters, also let the backlog at {Previous} drain first."
    )]
    public static partial void RouteMovesHandler(
        this ILogger logger,
        string messageName,
        string destination,
        string handler,
        string previous
    );

    [LoggerMessage(
        352,
        LogLevel.Warning,
        "{Handler} will not get {Count} of {MessageName}, which wait at {Previous} and are older than its route. That is right for a new handler. "
            + "If it has moved from there, give its HandleAt movingFrom, and repair the effect of those that are delivered meanwhile. The first are: {MessageIds}"
    )]
    public static partial void HandlerMissesBacklog(
        this ILogger logger,
        string handler,
        long count,
        string messageName,
        string previous,
        List<string> messageIds
    );

    [LoggerMessage(
        353,
        LogLevel.Warning,
        "{Handler} still has {Count} of {MessageName} waiting at {Previous}. Keep movingFrom until they are delivered. Newer messages of their aggregates can reach it first."
    )]
    public static partial void HandlerHasBacklog(
        this ILogger logger,
        string handler,
        long count,
        string messageName,
        string previous
    );

    [LoggerMessage(
        354,
        LogLevel.Information,
        "Could not check whether {Handler} has a backlog from before its route: {Cause}"
    )]
    public static partial void BacklogNotChecked(this ILogger logger, string handler, string cause);

    [LoggerMessage(355, LogLevel.Error, "{Finding} The first messages are: {MessageIds}")]
    public static partial void HandlerMovedWrongly(this ILogger logger, string finding, List<string> messageIds);

    [LoggerMessage(356, LogLevel.Debug, "Could not check {Schema} for handlers that have moved: {Cause}")]
    public static partial void MovesNotChecked(this ILogger logger, string schema, string cause);

    [LoggerMessage(357, LogLevel.Debug, "The search for handlers that have moved has ended.")]
    public static partial void MovesChecked(this ILogger logger);
}
