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

    [LoggerMessage(
        382,
        LogLevel.Warning,
        "This migration moves the module {Module} from the outbox {Former} to {Schema}, and leaves its messages and inbox rows behind. "
            + "Deploy it only when no message from or to that module is undelivered or delayed, and stop every replica first."
    )]
    public static partial void MigrationChangesOutbox(this ILogger logger, string module, string former, string schema);

    [LoggerMessage(
        383,
        LogLevel.Warning,
        "Module {Module} now uses the outbox {Schema}, but undelivered or delayed messages remain in its former outbox {Former}, which this process does not read. "
            + "To deliver them, add that schema with its Destinations to RelayOptions.Sources, and restore its routes (see `dotnet trilha outbox route --help`). They then arrive out of order with newer messages."
    )]
    public static partial void FormerOutboxHasMessages(
        this ILogger logger,
        string module,
        string former,
        string schema
    );

    [LoggerMessage(
        384,
        LogLevel.Warning,
        "Messages of the module {Module} wait in {Schema} under the aggregate type {Former}, while its entities now write {Current}, so newer messages can overtake them. "
            + "If you have just called UseSharedSchema or renamed the module, undo that until they are delivered. If an AggregateKey means that entity, give it the new type."
    )]
    public static partial void AggregatesRenamed(
        this ILogger logger,
        string module,
        string schema,
        string former,
        string current
    );

    [LoggerMessage(
        385,
        LogLevel.Warning,
        "Delayed messages of the module {Module} wait in {Schema} under keys from before UseSharedSchema, or from another name of the module, so it can neither cancel nor replace them. "
            + "Undo that change until they are due, or cancel them (see `dotnet trilha outbox cancel --help`) and enqueue them again."
    )]
    public static partial void DelayKeysRenamed(this ILogger logger, string module, string schema);

    [LoggerMessage(386, LogLevel.Debug, "The search for messages of an earlier layout in {Schema} ended: {Result}")]
    public static partial void LayoutChecked(this ILogger logger, string schema, string result);
}
