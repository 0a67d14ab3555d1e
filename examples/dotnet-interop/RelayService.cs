using System.Collections.Concurrent;

namespace Invoices;

/// <summary>Runs the handler for each delivery. Claims, leases, order and retries are libtrilha's.</summary>
internal sealed partial class RelayService(
    TrilhaOptions options,
    IServiceScopeFactory scopes,
    IHostApplicationLifetime lifetime,
    ILogger<RelayService> logger
) : BackgroundService
{
    private const string Destination = "archive";
    private readonly ConcurrentDictionary<ulong, CancellationTokenSource> running = new();
    private Relay? relay;

    public override async Task StartAsync(CancellationToken cancellationToken)
    {
        string[][] routes =
        [
            ["invoice.*", Destination],
        ];
        await Trilha.CallAsync(
            "installOutbox",
            new
            {
                url = options.ConnectionString,
                schema = options.Schema,
                routes,
            },
            cancellationToken
        );
        relay = Relay.Start(options, Destination);
        await base.StartAsync(cancellationToken);
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using Relay started = relay ?? throw new InvalidOperationException("StartAsync has not run.");
        // Handlers never see stoppingToken: each one that it cancelled would use an attempt.
        using CancellationTokenRegistration drain = stoppingToken.Register(() => started.Shutdown(options.DrainMs));
        List<Task> handlers = [];
        await foreach (Relay.Item item in started.Items.ReadAllAsync(CancellationToken.None))
        {
            switch (item)
            {
                case Relay.Delivery delivery:
                    CancellationToken abandoned = (running[delivery.Id] = new()).Token;
                    handlers.RemoveAll(handler => handler.IsCompleted);
                    handlers.Add(Task.Run(() => DeliverAsync(started, delivery, abandoned), CancellationToken.None));
                    break;
                case Relay.Abandoned(ulong id) when running.TryGetValue(id, out CancellationTokenSource? source):
                    handlers.Add(source.CancelAsync());
                    break;
                case Relay.Diagnostic(LogLevel level, string json):
                    LogDiagnostic(level, json);
                    break;
                case Relay.Failed(TrilhaException error):
                    LogRelayFailure(error);
                    Environment.ExitCode = 1;
                    lifetime.StopApplication();
                    break;
            }
        }
        await Task.WhenAll(handlers);
    }

    private async Task DeliverAsync(Relay from, Relay.Delivery delivery, CancellationToken abandoned)
    {
        Exception? failure = null;
        try
        {
            await using AsyncServiceScope scope = scopes.CreateAsyncScope();
            await scope.ServiceProvider.GetRequiredService<IMessageHandler>().HandleAsync(delivery.Message, abandoned);
        }
        catch (Exception error)
        {
            failure = error;
            if (!abandoned.IsCancellationRequested)
                LogHandlerFailure(error, delivery.Message.Id);
        }
        running.TryRemove(delivery.Id, out _);
        // An archive that cannot be written fails every tenant, so the relay should wait and not use up attempts.
        from.Acknowledge(
            delivery.Id,
            failure?.Message,
            permanent: failure is MessageRefusedException,
            destinationDown: failure is IOException
        );
    }

    [LoggerMessage("{Diagnostic}")]
    private partial void LogDiagnostic(LogLevel level, string diagnostic);

    [LoggerMessage(LogLevel.Warning, "The handler failed for {MessageId}")]
    private partial void LogHandlerFailure(Exception error, Guid messageId);

    [LoggerMessage(LogLevel.Critical, "The relay has ended")]
    private partial void LogRelayFailure(Exception error);
}
