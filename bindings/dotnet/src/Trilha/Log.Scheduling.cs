using Microsoft.Extensions.Logging;

namespace Trilha;

// Entries about recurring messages. Their ids are 420 to 439.
internal static partial class Log
{
    [LoggerMessage(EventId = 420, Message = "schedule.failed: the schedule {Schedule} cannot go on, and keeps trying.")]
    public static partial void ScheduleFailed(this ILogger logger, LogLevel level, Exception error, string schedule);
}
