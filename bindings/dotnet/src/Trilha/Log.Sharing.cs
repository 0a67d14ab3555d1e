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

    [LoggerMessage(386, LogLevel.Debug, "The search for messages of an earlier layout in {Schema} ended: {Result}")]
    public static partial void LayoutChecked(this ILogger logger, string schema, string result);
}
