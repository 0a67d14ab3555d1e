using Microsoft.Extensions.Logging;

namespace Trilha;

// The deliveries that no relay makes: on the InMemory provider, and through an inbox guard.
internal static partial class Log
{
    [LoggerMessage(
        340,
        LogLevel.Warning,
        "Module {Module} uses the InMemory provider, so nothing is durable. Each message is handled once in this process, without a transaction or a retry. "
            + "Call UseSqlite or UseNpgsql for the behaviour of production."
    )]
    public static partial void NothingDurable(this ILogger logger, string module);

    [LoggerMessage(
        341,
        LogLevel.Warning,
        "{MessageName} {MessageId} to {Destination} is dropped, because {Cause}, and the InMemory provider keeps no message."
    )]
    public static partial void DroppedInMemory(
        this ILogger logger,
        string messageName,
        Guid messageId,
        string destination,
        string cause
    );

    [LoggerMessage(
        342,
        LogLevel.Warning,
        "Module {Module} uses the InMemory provider without services, so nothing is durable and no handler runs. "
            + "To run handlers in a test, get the context from services that have AddTrilha and AddTrilhaTesting()."
    )]
    public static partial void InMemoryWithoutServices(this ILogger logger, string module);

    [LoggerMessage(
        343,
        LogLevel.Error,
        "The inbox guard of {Destination} rejected a body. {Cause} Send the result of MessageContext.ToCloudEvent()."
    )]
    public static partial void BodyRejected(this ILogger logger, string destination, string cause);

    [LoggerMessage(
        344,
        LogLevel.Warning,
        "The inbox guard of {Destination} got {MessageName}, and has no handler for it in this process. Add one with Handle; until then it asks for a retry."
    )]
    public static partial void NoGuardedHandler(this ILogger logger, string destination, string messageName);

    [LoggerMessage(
        345,
        LogLevel.Warning,
        "{Context} uses the InMemory provider without services or UseTrilha, so its messages are dropped unchecked. "
            + "To run handlers in a test, get the context from services that have AddTrilha and AddTrilhaTesting()."
    )]
    public static partial void InMemoryWithoutModule(this ILogger logger, string context);

    [LoggerMessage(
        346,
        LogLevel.Warning,
        "Module {Module} cannot send messages, unless its context has another provider in a request. {Cause}"
    )]
    public static partial void UnsupportedWithoutTenant(this ILogger logger, string module, string cause);
}
