using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;

namespace Trilha;

/// <summary>An event that waits in memory for its transaction's commit.</summary>
internal sealed record PostCommitEvent(Producer Producer, object Event, string? TenantId)
{
    private const int DepthMax = 16;
    private static readonly AsyncLocal<int> Depth = new();

    /// <summary>Runs the handlers in the order of the events. It never throws, because the commit has succeeded.</summary>
    public static Task RunAsync(IReadOnlyList<PostCommitEvent> events, bool async)
    {
        if (events.Count == 0)
            return Task.CompletedTask;
        if (async)
            return RunAllAsync(events);
        // A handler must not wait for the synchronization context that its caller blocks.
        (
            SynchronizationContext.Current is null && TaskScheduler.Current == TaskScheduler.Default
                ? RunAllAsync(events)
                : Task.Run(() => RunAllAsync(events))
        )
            .GetAwaiter()
            .GetResult();
        return Task.CompletedTask;
    }

    private static async Task RunAllAsync(IReadOnlyList<PostCommitEvent> events)
    {
        Depth.Value++;
        foreach (var each in events)
        {
            foreach (
                var listener in each.Producer.Module.Listeners.Where(listener =>
                    listener.Event.IsInstanceOfType(each.Event)
                )
            )
            {
                await each.RunAsync(listener).ConfigureAwait(false);
            }
        }
    }

    private async Task RunAsync(Listener listener)
    {
        TenantCheck tenantCheck = new(
            Producer.Host,
            TenantWork.AfterCommit,
            Event.GetType().Name,
            TenantId ?? MessageHeaders.DefaultTenant,
            null
        );
        tenantCheck.Begin();
        try
        {
            if (Depth.Value > DepthMax)
                throw new TrilhaException(
                    "NESTED_TOO_DEEP",
                    $"AfterCommit handlers raised events for each other {DepthMax} times in a row. Break the cycle."
                );
            var scope = Producer.Host.Scopes.CreateAsyncScope();
            await using var disposing = scope.ConfigureAwait(false);
            await listener.Handle(Event, new(scope.ServiceProvider, TenantId)).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            Producer.Host.Logger.EventHandlerFailed(await ForLogAsync(error).ConfigureAwait(false), Event.GetType());
        }
        finally
        {
            tenantCheck.End();
        }
    }

    private async Task<Exception> ForLogAsync(Exception error)
    {
        if (!Producer.Module.Messages.ContainsKey(Event.GetType()))
            return error;
        var payload = JsonSerializer.SerializeToUtf8Bytes(Event, Event.GetType(), Producer.Module.Json);
        try
        {
            var scope = Producer.Host.Scopes.CreateAsyncScope();
            await using var disposing = scope.ConfigureAwait(false);
            return MaskedException.ForLog(error, payload, Producer, scope.ServiceProvider);
        }
        catch (Exception)
        {
            // The services may have ended with the application. The save has committed, and must not fail for that.
            return MaskedException.Of(error, payload);
        }
    }
}
