using System.Text.Json;
using Microsoft.Extensions.Logging;

namespace Trilha;

/// <summary>Offers a schedule's occurrences to its outbox. The rules are in the C library's outbox/recurring.h.</summary>
internal sealed class ScheduleRunner(TrilhaHost host, ScheduleDefinition schedule, RelayArguments relay)
{
    private static readonly TimeSpan FirstPause = TimeSpan.FromSeconds(1),
        LongestPause = TimeSpan.FromSeconds(30);

    public ScheduleDefinition Schedule => schedule;

    /// <summary>The relay of its outbox, whose heartbeat keeps the declaration live.</summary>
    public RelayArguments Relay => relay;
    public DeclaredSchedule Declared =>
        new(
            schedule.StoredName,
            schedule.Times.Cron,
            schedule.Times.TimeZone,
            schedule.Module.FindMessage(schedule.Message)!.Name
        );

    public static List<ScheduleRunner> AllOf(
        TrilhaHost host,
        RelayPlan plan,
        Dictionary<ModuleDefinition, DatabaseAddress> addresses
    ) =>
        [
            .. host
                .Schedules.Where(each => !addresses[each.Module].IsInMemory)
                .Select(each => new ScheduleRunner(host, each, RelayOf(each, plan))),
        ];

    public void Start(Task relayStarted, PasswordRefresh passwords, CancellationToken stopping)
    {
        using (ExecutionContext.SuppressFlow())
            _ = Task.Run(() => RunAsync(relayStarted, passwords, stopping), stopping);
    }

    public Task TriggerAsync(DateTimeOffset at) => CallAsync<JsonElement>("triggerSchedule", OccurrenceAt(at));

    private static RelayArguments RelayOf(ScheduleDefinition schedule, RelayPlan plan)
    {
        var relays = plan
            .Relays.Where(each =>
                each.Schema == schedule.Module.Schema && each.Destinations.Count + each.Webhooks.Count > 0
            )
            .ToList();
        return relays.Find(each => plan.OwnerOf(each) == schedule.Module)
            ?? relays switch
            {
                [var only] => only,
                [] => throw new InvalidOperationException(
                    $"The schedule \"{schedule.Name}\" runs beside the relay of its outbox, and this process handles no message of \"{schedule.Module.Name}\". "
                        + "Add a handler for the schedule's message, which can enqueue for other services."
                ),
                _ => throw new InvalidOperationException(
                    $"The schedule \"{schedule.Name}\" would run in each database of \"{schedule.Module.Name}\". "
                        + "Declare it in a module with one database, and let its handler do the work of each tenant."
                ),
            };
    }

    private async Task RunAsync(Task relayStarted, PasswordRefresh passwords, CancellationToken stopping)
    {
        await relayStarted.WaitAsync(stopping).ConfigureAwait(false);
        var (pause, reported) = (FirstPause, (string?)null);
        while (true)
        {
            TimeSpan wait;
            try
            {
                wait = await AdvanceAsync().ConfigureAwait(false);
                (pause, reported) = (FirstPause, null);
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                var cause = (error as TrilhaException)?.Code ?? error.GetType().Name;
                if (cause != reported && !stopping.IsCancellationRequested)
                    Report(error);
                passwords.Request();
                (wait, pause, reported) = (pause, pause * 2 < LongestPause ? pause * 2 : LongestPause, cause);
            }
            await Task.Delay(wait, stopping).ConfigureAwait(false);
        }
    }

    /// <summary>Offers the occurrence that is due, if any, and returns the time until the outbox must be asked again.</summary>
    private async Task<TimeSpan> AdvanceAsync()
    {
        var state = await StepAsync([]).ConfigureAwait(false);
        if (state.WaitMs > 0)
            return TimeSpan.FromMilliseconds(state.WaitMs);
        var (now, done) = (
            DateTimeOffset.FromUnixTimeMilliseconds(state.Now),
            DateTimeOffset.FromUnixTimeMilliseconds(state.Done)
        );
        var offer = schedule.Times.Latest(done, now) is { } due ? OccurrenceAt(due) : [];
        offer["next"] = schedule.Times.Next(now > done ? now : done).ToUnixTimeMilliseconds();
        return TimeSpan.FromMilliseconds((await StepAsync(offer).ConfigureAwait(false)).WaitMs);
    }

    private Dictionary<string, object> OccurrenceAt(DateTimeOffset at)
    {
        var message = schedule.MessageAt(at);
        return new()
        {
            ["at"] = at.ToUnixTimeMilliseconds(),
            ["tenant_id"] = message.Headers.TenantId,
            ["message_type"] = message.Definition.Name,
            ["version"] = message.Definition.Version,
            ["origin"] = schedule.Module.StoredName,
            ["payload"] = message.Payload,
        };
    }

    private Task<ScheduleState> StepAsync(Dictionary<string, object> offer) =>
        CallAsync<ScheduleState>(
            "stepSchedule",
            new(offer) { ["cron"] = Declared.Cron, ["timeZone"] = Declared.TimeZone }
        );

    private Task<TResult> CallAsync<TResult>(string job, Dictionary<string, object> arguments)
    {
        (arguments["url"], arguments["schema"], arguments["name"]) = (relay.Url, relay.Schema, schedule.StoredName);
        return OutboxJobs.RunBlocking(() => RelayHandle.CallWithoutRelay<TResult>(job, arguments));
    }

    private void Report(Exception error)
    {
        var isOutage = error is TrilhaException { IsTransient: true } or TrilhaException { Code: "STORE_UNAVAILABLE" };
        try
        {
            host.Logger.ScheduleFailed(isOutage ? LogLevel.Warning : LogLevel.Error, error, schedule.Name);
        }
        catch (AggregateException)
        {
            // A log provider failed, which must not end the retries.
        }
    }
}
