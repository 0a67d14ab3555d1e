using Microsoft.Extensions.Logging;

namespace Trilha;

// Entries that help to repair a failed message. Their ids are 320 to 339.
internal static partial class Log
{
    [LoggerMessage(
        320,
        LogLevel.Information,
        "Words of a payload are masked in the exceptions of handlers. To log the originals in development, call EnableSensitiveDataLogging() on the options of {Context}."
    )]
    public static partial void ExceptionsAreMasked(this ILogger logger, string context);
}
