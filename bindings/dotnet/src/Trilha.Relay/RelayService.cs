using System.Collections.Concurrent;
using System.Data.Common;
using System.Text.Encodings.Web;
using System.Text.Json;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Trilha;

/// <summary>Starts the C library's relays with the application, and drains them at its end.</summary>
internal sealed class RelayService(
    TrilhaHost host,
    IOptions<RelayOptions> options,
    IHostApplicationLifetime? lifetime = null
) : IHostedLifecycleService, IRelay, IDisposable
{
    private static readonly TimeSpan RollbackTimeout = TimeSpan.FromSeconds(2),
        DeclarationPatience = TimeSpan.FromSeconds(5);

    private readonly CancellationTokenSource stopping = new();
    private readonly TaskCompletionSource closed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ConcurrentDictionary<
        (string Schema, string Database, string DataSource),
        OutboxRelay[]
    > relaysOfProducers = new();
    private List<OutboxRelay> outboxes = [];
    private List<ScheduleRunner> schedules = [];
    private PasswordRefresh? passwords;
    private RelayPlan? plan;
    private Started? started;

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        if (host.Recorder is { KeepsRelay: false } || TrilhaHost.IsBuildTool)
            return;
        ArgumentOutOfRangeException.ThrowIfLessThan(
            options.Value.ShutdownTimeout,
            TimeSpan.Zero,
            nameof(RelayOptions.ShutdownTimeout)
        );
        plan = new(host, await host.AddressesAsync().ConfigureAwait(false), options.Value);
        try
        {
            // The relays start only after the web server.
            if (!plan.IsInMemory)
                RelayHandle.CheckSettings(plan.Relays);
        }
        catch (TrilhaException error) when (SettingAdvice(error.Code) is { } advice)
        {
            throw new InvalidOperationException(error.Message + advice, error);
        }
        await new LayoutCheck(host, options.Value.Sources.Select(source => source.Schema))
            .RunAsync(plan.ModulesWithDatabases, cancellationToken)
            .ConfigureAwait(false);
        if (plan.IsInMemory)
            return;
        passwords = new(host, options.Value, plan.Databases);
        schedules = ScheduleRunner.AllOf(host, plan, await host.AddressesAsync().ConfigureAwait(false));
        outboxes = OutboxRelay.AllOf(host, plan, passwords, host.Recorder is null ? schedules : []);
        // Before the web server, so that older replicas know of a new handler when its build saves the first message.
        await DeclareAsync(outboxes, cancellationToken).ConfigureAwait(false);
    }

    // After the other hosted services, which may migrate the database or prepare what handlers need.
    public async Task StartedAsync(CancellationToken cancellationToken)
    {
        if (plan is null or { IsInMemory: true })
            return;
        if (outboxes.FindAll(outbox => outbox.NeedsAnotherDeclaration) is [_, ..] undeclared)
            await DeclareAsync(undeclared, cancellationToken).ConfigureAwait(false);
        var handle = RelayHandle.Open();
        try
        {
            foreach (var outbox in outboxes)
                outbox.Start(handle, stopping.Token);
        }
        catch
        {
            await stopping.CancelAsync().ConfigureAwait(false);
            handle.Dispose();
            throw;
        }
        started = new(handle, new(host, handle, plan.Slots, stopping.Token), new(handle, plan.Relays, ExpectsNoRoute));
        _ = passwords!.RunAsync(stopping.Token);
        foreach (var schedule in host.Recorder is null ? schedules : [])
            schedule.Start(
                outboxes.Single(outbox => outbox.Planned == schedule.Relay).Started,
                passwords,
                stopping.Token
            );
        host.Relay = this;
        AppDomain.CurrentDomain.ProcessExit += OnProcessExit;
        // Without the starter's execution context, so that no handler inherits an AsyncLocal.
        new Thread(() => Pump(started)) { IsBackground = true, Name = "Trilha relay" }.UnsafeStart();
    }

    public async Task StopAsync(CancellationToken cancellationToken)
    {
        if (started is null)
            return;
        Shutdown(options.Value.ShutdownTimeout);
        using (cancellationToken.Register(() => Shutdown(TimeSpan.Zero)))
        {
            await closed.Task.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (cancellationToken.IsCancellationRequested)
                Shutdown(TimeSpan.Zero);
        }
        await Task.WhenAll([closed.Task, .. started.Dispatcher.Running])
            .WaitAsync(RollbackTimeout, CancellationToken.None)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (started.Dispatcher.Running.Count is > 0 and var count)
            host.Logger.HandlersStillRun(count);
    }

    public void Dispose()
    {
        if (started is null)
            return;
        Shutdown(TimeSpan.Zero);
        closed.Task.Wait(RollbackTimeout);
    }

    public void Wake(ModuleDefinition module, DbConnection connection)
    {
        foreach (var outbox in RelaysOf(module, connection))
            outbox.Wake(started!.Handle);
    }

    public LaneReservation? Reserve(
        ModuleDefinition module,
        DbConnection connection,
        string destination,
        Guid messageId
    ) =>
        RelaysOf(module, connection) is [{ Id: > 0 and var id } outbox]
        && outbox.Receivers.TryGetValue(destination, out var receiver)
        && started!.Handle.Reserve(id, destination, messageId.ToString()) is { } lane
            ? lane with
            {
                NeedsPrevious = receiver
                    .Guests.Append(receiver.Destination)
                    .Any(each => each.IsOrdered || each.Transport is not null),
            }
            : null;

    public void EndReservation(
        LaneReservation lane,
        string? report,
        string? message,
        bool mayBeLeased,
        bool isCommitted
    ) => started!.Handle.EndReservation(lane, report, message, mayBeLeased, isCommitted);

    public bool HasWebhook(string destination) => options.Value.Webhooks.ContainsKey(destination);

    public Task TriggerAsync(ScheduleDefinition schedule, DateTimeOffset at) =>
        schedules.Find(each => each.Schedule == schedule)?.TriggerAsync(at)
        ?? throw new InvalidOperationException(
            $"The relay cannot read the database of the schedule \"{schedule.Name}\". Call AddTrilhaTesting() without keepRelay."
        );

    public RelayHandle? Handle => started?.Handle;

    public bool Reads(RelaySource source) => started is not null && outboxes.Exists(outbox => outbox.Reads(source));

    /// <summary>The handlers that run at a destination because of a move, which their code may not name.</summary>
    public IEnumerable<Subscription> MovedHandlersAt(RelaySource source, string destination) =>
        outboxes.Find(outbox => outbox.Reads(source))?.Receivers.GetValueOrDefault(destination) is { } receiver
            ? receiver
                .Guests.Append(receiver.Destination)
                .SelectMany(each => each.AllSubscriptions)
                .Where(each => each.Move is not null)
            : [];

    public async Task<IReadOnlyList<RelayFinding>> CheckHealthAsync(TimeSpan patience)
    {
        if (host.Recorder is { KeepsRelay: false } || plan is { IsInMemory: true })
            return [];
        try
        {
            if (started is not null)
            {
                return
                [
                    .. await started.Health.FindAsync(patience).ConfigureAwait(false),
                    .. outboxes.Select(outbox => outbox.Finding).OfType<RelayFinding>(),
                ];
            }
        }
        catch (ObjectDisposedException)
        {
            // The relay has stopped.
        }
        return [new("", "problem", "relay_failing", null, "the relay has not started, or has stopped")];
    }

    // An outbox that does not answer holds the start only for a moment. Its relay starts later.
    private async Task DeclareAsync(List<OutboxRelay> undeclared, CancellationToken cancellationToken)
    {
        await passwords!.RefreshAsync(cancellationToken).ConfigureAwait(false);
        await ((Task)Task.WhenAll(undeclared.Select(outbox => outbox.DeclareAsync())))
            .WaitAsync(DeclarationPatience, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
        if (undeclared.Select(outbox => outbox.Refusal).OfType<TrilhaException>().FirstOrDefault() is { } refusal)
            throw new InvalidOperationException(OutboxRelay.Explain(refusal), refusal);
    }

    // An unhandled exception needs no such notice: it aborts the process, which leaves the leases as a kill does.
    private void OnProcessExit(object? sender, EventArgs e)
    {
        if (Environment.ExitCode != 0 && lifetime?.ApplicationStopping.IsCancellationRequested != true)
            started!.Handle.NoteCrash();
    }

    private void Shutdown(TimeSpan drain)
    {
        AppDomain.CurrentDomain.ProcessExit -= OnProcessExit;
        started!.Handle.Shutdown(drain);
        stopping.Cancel();
    }

    private OutboxRelay[] RelaysOf(ModuleDefinition module, DbConnection connection) =>
        relaysOfProducers.GetOrAdd((module.Schema, connection.Database, connection.DataSource), _ =>
            FindRelays(module, connection)
        );

    private OutboxRelay[] FindRelays(ModuleDefinition module, DbConnection connection)
    {
        var database = RelayPlan.DatabaseOf(connection.ConnectionString);
        var ofSchema = outboxes.FindAll(outbox => outbox.Planned.Schema == module.Schema);
        OutboxRelay[] found =
        [
            .. ofSchema.Where(outbox =>
                RelayPlan.DatabaseOf(outbox.Planned.Url) is var read && (read == database || read.Length == 0)
            ),
        ];
        if (ofSchema.Count > 0 && found.Length == 0)
            host.Logger.DatabaseNotServed(module.Name, database);
        return found;
    }

    private void Pump(Started relay)
    {
        relay.Handle.Pump(new(stopping.Token), item =>
        {
            try
            {
                Take(relay, item);
            }
            catch (AggregateException)
            {
                // A log provider failed, as a test's does once the test is over. On this thread that would end the process.
            }
        });
        relay.Handle.Dispose();
        closed.SetResult();
    }

    private void Take(Started relay, RelayItem item)
    {
        switch (item)
        {
            case RelayItem.Offered(var id, var token, var message):
                // A relay that is being replaced can offer a message of a destination that its successor lacks.
                if (outboxes[token].Receivers.TryGetValue(message.Destination, out var receiver))
                    relay.Dispatcher.Start(id, receiver, message);
                else
                    relay.Handle.Withdraw(id);
                break;
            case RelayItem.Stale(var token):
                outboxes[token].Restart(relay.Handle, stopping.Token);
                break;
            case RelayItem.Overdue(var id):
                relay.Dispatcher.Cancel(id, abandoned: false);
                break;
            case RelayItem.Abandoned(var id):
                relay.Dispatcher.Cancel(id, abandoned: true);
                break;
            case RelayItem.Ended(var schema, var error):
                host.Logger.RelayEnded(error, schema);
                break;
            case RelayItem.Logged(var level, var (name, text, fields)):
                if (
                    name == "relay.route_missing"
                    && ExpectsNoRoute(Field(fields, "schema"), Field(fields, "destination"))
                )
                    break;
                if (name is "relay.failed" or "relay.store_away")
                    passwords!.Request();
                var (advised, json) = (
                    RelayHandle.CompleteAdvice(
                        text + Advice(Field(fields, "code"), Field(fields, "schema")),
                        Field(fields, "schema")
                    ),
                    WithAdvice(fields)
                );
                host.Logger.RelayDiagnostic(level, name, advised, json);
                break;
        }
    }

    private bool ExpectsNoRoute(string? schema, string? destination) =>
        outboxes.Exists(outbox => outbox.Planned.Schema == schema && outbox.ExpectsNoRoute(destination));

    private static string? Field(JsonElement fields, string name) =>
        fields.TryGetProperty(name, out var value) ? value.ToString() : null;

    private static string WithAdvice(JsonElement fields)
    {
        if (Field(fields, "error") is not { } error)
            return fields.GetRawText();
        var advised = RelayHandle.CompleteAdvice(error, Field(fields, "schema"), Field(fields, "code"));
        return fields
            .GetRawText()
            .Replace(
                fields.GetProperty("error").GetRawText(),
                $"\"{JsonEncodedText.Encode(advised, JavaScriptEncoder.UnsafeRelaxedJsonEscaping)}\"",
                StringComparison.Ordinal
            );
    }

    // The library does not know these options.
    private string Advice(string? code, string? schema) =>
        SettingAdvice(code)
        ?? outboxes
            .Where(outbox => outbox.Planned.Schema == schema)
            .Select(outbox => passwords!.Advice(code, outbox.Planned.Url))
            .Max()
        ?? "";

    private static string? SettingAdvice(string? code) =>
        code switch
        {
            "WEBHOOK_ADDRESS" =>
                ". In .NET, add its range to the webhook's AllowedNetworks, such as 10.0.0.0/8, or 127.0.0.0/8 and ::1/128 for localhost.",
            "WINDOW_INVALID" =>
                ". In .NET, the lease is LeaseDuration, the send timeout is HandlerTimeout, and Retention has Messages, Inbox, Receipts, Aggregates, InboxMarks, RetryWindow and RestoreWindow.",
            _ => null,
        };

    private sealed record Started(RelayHandle Handle, Dispatcher Dispatcher, RelayHealth Health);
}
