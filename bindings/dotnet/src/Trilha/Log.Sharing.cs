using Microsoft.Extensions.Logging;

namespace Trilha;

// The findings about modules that share an outbox.
internal static partial class Log
{
    [LoggerMessage(
        380,
        LogLevel.Warning,
        "The modules {Module} and {OtherModule} each have a table {Table}, and share the outbox {Schema}. Rows with equal keys therefore share one order, "
            + "and a failing message of one blocks the other's. To separate them, call UseSharedSchema in place of UseSchema. "
            + "That renames a module's aggregates and delay keys, so do it when none of its messages is undelivered."
    )]
    public static partial void TablesShareOrder(
        this ILogger logger,
        string module,
        string otherModule,
        string table,
        string schema
    );

    [LoggerMessage(
        381,
        LogLevel.Warning,
        "Module {Module} also sends {MessageName} to {Destination}, because the module {OtherModule} routes a message of that name there, "
            + "and they share the outbox {Schema}. Give one of the messages another name."
    )]
    public static partial void MessageTakesOtherRoute(
        this ILogger logger,
        string module,
        string messageName,
        string destination,
        string otherModule,
        string schema
    );
}
