using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Trilha;

/// <summary>Delivers the messages of the InMemory provider in Development, one at a time. It never retries, because that provider cannot roll back a failed handler's saves.</summary>
internal sealed class InMemoryRelay(TrilhaHost host) : IHostedLifecycleService, IDisposable
{
    private readonly CancellationTokenSource stopping = new();
    private Task running = Task.CompletedTask;

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    // After the other hosted services, which may seed what handlers need.
    public async Task StartedAsync(CancellationToken cancellationToken)
    {
        if (host.InMemoryOutbox is not InMemoryQueue queue || TrilhaHost.IsBuildTool)
            return;
        // A context that needs a tenant does not show its provider at the start.
        var addresses = await host.AddressesAsync().ConfigureAwait(false);
        if (addresses.Values.Any(address => address.Dialect is null))
            running = RunAsync(queue);
        foreach (var schedule in host.Schedules.Where(each => addresses[each.Module].IsInMemory))
            _ = RunAsync(queue, schedule);
    }

    public async Task StopAsync(CancellationToken cancellationToken)
    {
        await stopping.CancelAsync().ConfigureAwait(false);
        await running.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public void Dispose() => stopping.Cancel();

    private async Task RunAsync(InMemoryQueue queue)
    {
        while (!stopping.IsCancellationRequested)
        {
            var recorded = await queue.TakeAsync(stopping.Token).ConfigureAwait(false);
            foreach (var destination in recorded.Destinations)
                await DeliverAsync(recorded.ToContext(destination)).ConfigureAwait(false);
        }
    }

    // One process without stored state, so its own clock decides.
    private async Task RunAsync(InMemoryQueue queue, ScheduleDefinition schedule)
    {
        using PeriodicTimer timer = new(TimeSpan.FromSeconds(1));
        var done = DateTimeOffset.UtcNow;
        while (await timer.WaitForNextTickAsync(stopping.Token).ConfigureAwait(false))
        {
            if (schedule.Times.Latest(done, DateTimeOffset.UtcNow) is not { } due)
                continue;
            done = due;
            try
            {
                queue.Add(schedule.Module, [schedule.MessageAt(due)]);
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                host.Logger.ScheduleFailed(LogLevel.Error, error, schedule.Name);
            }
        }
    }

    private async Task DeliverAsync(MessageContext message)
    {
        if (!host.Destinations.TryGetValue(message.Destination, out var destination) || !destination.Takes(message))
        {
            Drop("this process has no handler or transport for it");
            return;
        }
        try
        {
            await TimedDelivery
                .RunAsync(host, destination, message, TimedDelivery.DefaultTimeout, stopping.Token)
                .ConfigureAwait(false);
        }
        catch (Exception) when (!stopping.IsCancellationRequested)
        {
            Drop("its handler failed or passed its time limit");
        }

        void Drop(string cause) =>
            host.Logger.DroppedInMemory(message.Name, message.MessageId, message.Destination, cause);
    }
}
