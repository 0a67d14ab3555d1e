using Microsoft.Extensions.Logging;

namespace Trilha;

// The mounted console.
internal static partial class Log
{
    [LoggerMessage(
        300,
        LogLevel.Information,
        "{User} at {Address} viewed all tenants of {Source} in the console ({Action})."
    )]
    public static partial void ConsoleViewed(
        this ILogger logger,
        string? user,
        string? address,
        string source,
        string action
    );

    [LoggerMessage(
        301,
        LogLevel.Warning,
        "The console got no new password for {Schema} ({ExceptionType}), and uses the last one. Check the password provider."
    )]
    public static partial void ConsolePasswordFailed(this ILogger logger, string schema, string exceptionType);
}
