using Microsoft.Extensions.Logging;

namespace Trilha;

/// <summary>Every log message of the packages. Ids are stable, and no message takes a payload.</summary>
internal static partial class Log
{
    public const string Category = "Trilha";

    [LoggerMessage(
        1,
        LogLevel.Information,
        "Module {Module} uses the schema {Schema}. Durable: [{Messages}]. Best effort, after the commit: [{Events}]. Handled: [{Handlers}]."
    )]
    public static partial void ModuleStarted(
        this ILogger logger,
        string module,
        string schema,
        IEnumerable<string> messages,
        IEnumerable<string> events,
        IEnumerable<string> handlers
    );

    [LoggerMessage(
        2,
        LogLevel.Warning,
        "Module {Module} collected and cleared an event of type {EventType}, which nothing takes. Declare it with Message, Map or AfterCommit."
    )]
    public static partial void EventNotTaken(this ILogger logger, string module, Type eventType);

    [LoggerMessage(
        3,
        LogLevel.Warning,
        "Messages of type {MessageTypes} were enqueued but not saved, and are forgotten. Call SaveChanges after Enqueue or Audit, unless the work was given up on purpose."
    )]
    public static partial void MessagesNotSaved(this ILogger logger, IEnumerable<string> messageTypes);

    [LoggerMessage(
        5,
        LogLevel.Error,
        "An AfterCommit handler of {EventType} failed. The transaction is committed, and the handler is not called again."
    )]
    public static partial void EventHandlerFailed(this ILogger logger, Exception exception, Type eventType);

#pragma warning disable SYSLIB1015 // TenantId is a property for queries. The text leaves out the tenant "default".
    [LoggerMessage(
        6,
        LogLevel.Error,
        "{Destination} failed to handle {MessageName} for {AggregateType}/{AggregateKey}{OfTenant} in {Handler} (attempt {Attempt}, message {MessageId})."
    )]
    public static partial void HandlerFailed(
        this ILogger logger,
        Exception exception,
        string destination,
        string messageName,
        string aggregateType,
        string aggregateKey,
        string ofTenant,
        string handler,
        int attempt,
        Guid messageId,
        string tenantId
    );
#pragma warning restore SYSLIB1015

    [LoggerMessage(7, LogLevel.Error, "The OnFailure hook of module {Module} failed.")]
    public static partial void FailureHookFailed(this ILogger logger, Exception exception, string module);

    [LoggerMessage(
        8,
        LogLevel.Warning,
        "This process has handlers but no relay, so they do not run here. Call AddTrilhaRelay(), unless another process does."
    )]
    public static partial void NoRelay(this ILogger logger);

    [LoggerMessage(
        9,
        LogLevel.Warning,
        "This process has no handler for {MessageName} at {Destination}. Add one with Handle or Transport, unless another process has it; until then those messages wait."
    )]
    public static partial void NoHandler(this ILogger logger, string messageName, string destination);

    [LoggerMessage(EventId = 10, Message = "{Diagnostic}: {Text} {Fields}")]
    public static partial void RelayDiagnostic(
        this ILogger logger,
        LogLevel level,
        string diagnostic,
        string text,
        string fields
    );

    [LoggerMessage(11, LogLevel.Error, "The relay of {Schema} has ended.")]
    public static partial void RelayEnded(this ILogger logger, Exception exception, string schema);

    [LoggerMessage(
        12,
        LogLevel.Error,
        "The password callback failed for {Schema}. The relay keeps the previous password."
    )]
    public static partial void PasswordFailed(this ILogger logger, Exception exception, string schema);

    [LoggerMessage(
        13,
        LogLevel.Warning,
        "Module {Module} enqueued in the database {Database}, which this process's relay does not read. Add it to RelayOptions.Sources, unless another process reads it."
    )]
    public static partial void DatabaseNotServed(this ILogger logger, string module, string database);

    [LoggerMessage(
        14,
        LogLevel.Warning,
        "{Count} handlers ignored their cancellation token and still run after the shutdown. They cannot commit, and their messages will be delivered again."
    )]
    public static partial void HandlersStillRun(this ILogger logger, int count);

    [LoggerMessage(
        15,
        LogLevel.Error,
        "{Destination} still handles {MessageName} {MessageId} after its cancellation, so its transaction is rolled back. Pass the handler's token to everything that it awaits."
    )]
    public static partial void HandlerHangs(
        this ILogger logger,
        string destination,
        string messageName,
        Guid messageId
    );

    [LoggerMessage(16, LogLevel.Warning, "The metrics of {Schema} cannot be read: {Cause}")]
    public static partial void MetricsFailed(this ILogger logger, string schema, string cause);

    [LoggerMessage(17, LogLevel.Warning, "The health check cannot reach the database of module {Module}: {Cause}")]
    public static partial void ModuleUnavailable(this ILogger logger, string module, string cause);

    [LoggerMessage(18, LogLevel.Information, "Error codes have these HTTP statuses:\n{Report}")]
    public static partial void ErrorCodes(this ILogger logger, string report);

    [LoggerMessage(19, LogLevel.Error, "A request failed with {Code}.")]
    public static partial void RequestFailed(this ILogger logger, Exception exception, string code);

    [LoggerMessage(
        20,
        LogLevel.Warning,
        "A webhook brought {MessageName} to {Destination}, which has no handler for it in this process. Add one with Handle. The sender retries until its attempts run out."
    )]
    public static partial void NoWebhookHandler(this ILogger logger, string messageName, string destination);

    [LoggerMessage(21, LogLevel.Warning, "{Route} refused a request. {Cause} This is logged at most once a minute.")]
    public static partial void WebhookRefused(this ILogger logger, string route, string cause);

    [LoggerMessage(
        22,
        LogLevel.Warning,
        "Retention is set, but only a relay deletes rows, and this process has none. Call AddTrilhaRelay(), unless another process does."
    )]
    public static partial void RetentionWithoutRelay(this ILogger logger);

    [LoggerMessage(
        400,
        LogLevel.Debug,
        "Module {Module} enqueued {MessageName}, which is sent if the transaction commits (message {MessageId})."
    )]
    public static partial void Enqueued(this ILogger logger, string module, string messageName, Guid messageId);

    [LoggerMessage(
        401,
        LogLevel.Debug,
        "{MessageName} was delivered to {Destination} (attempt {Attempt}, message {MessageId})."
    )]
    public static partial void Delivered(
        this ILogger logger,
        string messageName,
        string destination,
        int attempt,
        Guid messageId
    );
}
