using Microsoft.Extensions.Hosting;

namespace Trilha;

/// <summary>Names, once after the start, the routes and messages that the outboxes hold for this process's destinations and no handler takes.</summary>
/// <remarks>It only warns, because another process may have the handler. It reads one outbox at a time, and delays neither the start nor delivery.</remarks>
internal sealed class UnhandledCheck(TrilhaHost host, OutboxJobs jobs, RelayService relay)
    : IHostedLifecycleService,
        IDisposable
{
    private readonly CancellationTokenSource stopping = new();

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    // After the other hosted services, which may migrate the database.
    public Task StartedAsync(CancellationToken cancellationToken)
    {
        var token = stopping.Token;
        if (relay.Handle is not null)
            _ = Task.Run(() => CheckAllAsync(token), token);
        return Task.CompletedTask;
    }

    public Task StoppingAsync(CancellationToken cancellationToken) => stopping.CancelAsync();

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public void Dispose() => stopping.Cancel();

    private async Task CheckAllAsync(CancellationToken cancellationToken)
    {
        foreach (var source in await jobs.SourcesAsync().ConfigureAwait(false))
        {
            try
            {
                var unhandled = await FindAsync(source, cancellationToken).ConfigureAwait(false);
                cancellationToken.ThrowIfCancellationRequested();
                foreach (var each in unhandled)
                    Report(source, each);
                host.Logger.UnhandledChecked(source.Schema, unhandled.Count);
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                if (cancellationToken.IsCancellationRequested)
                    return;
                // The relay and the health checks report a database that is down or not migrated.
                host.Logger.UnhandledNotChecked(source.Schema, error.Message);
            }
        }
    }

    private async Task<List<Held>> FindAsync(RelaySource source, CancellationToken cancellationToken)
    {
        var found = await ReadAsync(allDelayed: false).ConfigureAwait(false);
        // No index has the types of delayed messages. Only a route without a handler, present or former, is a reason to read them all.
        if (found.Exists(each => each.Version is null))
            found = await ReadAsync(allDelayed: true).ConfigureAwait(false);
        return found.FindAll(each => each.Version is not null || each.Routed);

        async Task<List<Held>> ReadAsync(bool allDelayed) =>
            (
                await jobs.CallAsync<List<Held>>(source, "listBacklogTypes", new { allDelayed }, cancellationToken)
                    .ConfigureAwait(false)
            ).FindAll(each => IsUnhandled(source, each));
    }

    private bool IsUnhandled(RelaySource source, Held held)
    {
        var producers = host.Modules.Where(module => module.Schema == source.Schema).ToList();
        if (relay.HasWebhook(held.Destination) || source.Destinations?.Contains(held.Destination) == false)
            return false;
        if (relay.MovedHandlersAt(source, held.Destination).Any(each => held.IsOf(each.Message)))
            return false;
        var destination = host.Destinations.GetValueOrDefault(held.Destination);
        // The start has already warned of a route that the code declares and does not handle.
        if (
            destination?.Takes(held.MessageType) != true
            && producers.Exists(module => module.Routes.Contains(new(held.MessageType, held.Destination)))
        )
            return false;
        // A module that has lost its last handler is no destination any more.
        if (destination is null)
            return producers.Count > 0 && host.Modules.Any(module => module.Name == held.Destination);
        return destination.Transport is null && !destination.AllSubscriptions.Any(each => held.IsOf(each.Message));
    }

    private void Report(RelaySource source, Held held)
    {
        var (name, destination) = (held.MessageType, held.Destination);
        if (held.Version is not { } version)
        {
            host.Logger.RouteUnhandled(
                source.Schema,
                name,
                destination,
                Command($"route {Quoted(name)} {destination} --remove")
            );
            return;
        }
        var discard =
            $"discard --destination {destination} --all-of-type {Quoted(name)} --type-version {Quoted(version)} --reason unhandled --yes";
        host.Logger.MessagesUnhandled(
            source.Schema,
            held.Waiting,
            held.Delayed,
            name,
            version,
            destination,
            Command(discard)
        );

        string Command(string words) => RelayHandle.CompleteAdvice($"`trilha outbox {words}`", source.Schema);
    }

    // Another producer may have stored any name, and a shell would expand a pattern.
    private static string Quoted(string word) =>
        word.All(each => char.IsAsciiLetterOrDigit(each) || each is '.' or '-' or '_' or '+')
            ? word
            : $"'{word.Replace("'", @"'\''", StringComparison.Ordinal)}'";

    /// <summary>The messages of one type and version. Without a version it is a route, whose type may be a pattern.</summary>
    private sealed record Held(
        string Destination,
        string MessageType,
        string? Version,
        bool Routed,
        long Waiting,
        long Delayed
    )
    {
        public bool IsOf(MessageDefinition message) =>
            Version is null
                ? MessageType == message.Name
                    || (
                        MessageType is [.. var prefix, '*'] && message.Name.StartsWith(prefix, StringComparison.Ordinal)
                    )
                : MessageType == message.Name && MessageDefinition.MajorOf(Version) == message.Major;
    }
}
