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
        FileChecksTimeout = TimeSpan.FromSeconds(5);

    private readonly CancellationTokenSource stopping = new();
    private readonly TaskCompletionSource closed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ConcurrentDictionary<
        (string Schema, string Database, string DataSource),
        long[]
    > relaysOfProducers = new();
    private readonly MoveCheck moves = new(host);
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
    }

    // After the other hosted services, which may migrate the database or prepare what handlers need.
    public async Task StartedAsync(CancellationToken cancellationToken)
    {
        if (plan is null or { IsInMemory: true })
            return;
        var producers = plan.ModulesWithDatabases;
        await HandlerMove.WarnOfBacklogsAsync(host, producers, cancellationToken).ConfigureAwait(false);
        await moves.StartAsync(producers, cancellationToken, stopping.Token).ConfigureAwait(false);
        PasswordRefresh passwords = new(host, options.Value, plan.Databases);
        var handle = RelayHandle.Open();
        try
        {
            await passwords.RefreshAsync(cancellationToken).ConfigureAwait(false);
            started = new(
                handle,
                plan.Relays.ToDictionary(handle.StartRelay),
                new(host, handle, plan.Slots, stopping.Token),
                passwords
            );
        }
        catch
        {
            handle.Dispose();
            throw;
        }
        _ = passwords.RunAsync(stopping.Token);
        host.Relay = this;
        AppDomain.CurrentDomain.ProcessExit += OnProcessExit;
        // Without the starter's execution context, so that no handler inherits an AsyncLocal.
        new Thread(() => Pump(started)) { IsBackground = true, Name = "Trilha relay" }.UnsafeStart();
        // A test often deletes its SQLite file right after the start, and no connection of these checks may still use it then.
        if (plan.HasOnlySqlite)
        {
            await moves
                .Background.WaitAsync(FileChecksTimeout, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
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
        foreach (var id in RelaysOf(module, connection))
            started!.Handle.Wake(id);
    }

    public LaneReservation? Reserve(
        ModuleDefinition module,
        DbConnection connection,
        string destination,
        Guid messageId
    ) =>
        RelaysOf(module, connection) is [var id]
            ? started!.Handle.Reserve(id, destination, messageId.ToString())
            : null;

    public void EndReservation(LaneReservation lane, string? report, bool mayBeLeased, bool isCommitted) =>
        started!.Handle.EndReservation(lane, report, mayBeLeased, isCommitted);

    public bool HasWebhook(string destination) => options.Value.Webhooks.ContainsKey(destination);

    private IEnumerable<RelayFinding> MoveFindings =>
        moves.Faults.Select(fault => new RelayFinding(fault.Schema, "problem", "handler_moved", null, fault.Text));

    public RelayHandle? Handle => started?.Handle;

    public bool Reads(RelaySource source) =>
        started?.Relays.Values.Any(relay => relay.Schema == source.Schema && relay.Url == RelayPlan.UrlOf(source))
        == true;

    public async Task<IReadOnlyList<RelayFinding>> CheckHealthAsync(TimeSpan patience)
    {
        if (host.Recorder is { KeepsRelay: false } || plan is { IsInMemory: true })
            return [];
        try
        {
            if (started is not null)
            {
                return [.. await started.Health.FindAsync(patience).ConfigureAwait(false), .. MoveFindings];
            }
        }
        catch (ObjectDisposedException)
        {
            // The relay has stopped.
        }
        return [new("", "problem", "relay_failing", null, "the relay has not started, or has stopped")];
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

    private long[] RelaysOf(ModuleDefinition module, DbConnection connection) =>
        relaysOfProducers.GetOrAdd((module.Schema, connection.Database, connection.DataSource), _ =>
            FindRelays(module, connection)
        );

    private long[] FindRelays(ModuleDefinition module, DbConnection connection)
    {
        var database = RelayPlan.DatabaseOf(connection.ConnectionString);
        var ofSchema = started!.Relays.Where(relay => relay.Value.Schema == module.Schema).ToList();
        long[] found =
        [
            .. ofSchema
                .Where(relay =>
                    RelayPlan.DatabaseOf(relay.Value.Url) is var read && (read == database || read.Length == 0)
                )
                .Select(relay => relay.Key),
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
            case RelayItem.Offered(var id, var message):
                relay.Dispatcher.Start(id, message);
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
                if (name is "relay.failed" or "relay.store_away")
                    relay.Passwords.Request();
                var (advised, json) = (
                    RelayHandle.CompleteAdvice(
                        text + Advice(Field(fields, "code"), Field(fields, "schema"), relay),
                        Field(fields, "schema")
                    ),
                    WithAdvice(fields)
                );
                host.Logger.RelayDiagnostic(level, name, advised, json);
                break;
        }
    }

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
    private static string Advice(string? code, string? schema, Started relay) =>
        code switch
        {
            "STORE_UNAVAILABLE"
                when relay.Relays.Values.Any(each =>
                    each.Schema == schema && !relay.Passwords.Supplies(each.Url) && RelayPlan.LacksPassword(each.Url)
                ) =>
                ". Its connection string has no password. If an NpgsqlDataSource holds one, set RelayOptions.PasswordProvider in AddTrilhaRelay.",
            _ => SettingAdvice(code) ?? "",
        };

    private static string? SettingAdvice(string? code) =>
        code switch
        {
            "WEBHOOK_ADDRESS" =>
                ". In .NET, add its range to the webhook's AllowedNetworks, such as 10.0.0.0/8, or 127.0.0.0/8 and ::1/128 for localhost.",
            "WINDOW_INVALID" =>
                ". In .NET, the lease is LeaseDuration, the send timeout is HandlerTimeout, and Retention has Messages, Inbox, Receipts, Aggregates, InboxMarks, RetryWindow and RestoreWindow.",
            _ => null,
        };

    private sealed record Started(
        RelayHandle Handle,
        Dictionary<long, RelayArguments> Relays,
        Dispatcher Dispatcher,
        PasswordRefresh Passwords
    )
    {
        public RelayHealth Health { get; } = new(Handle, Relays.Values);
    }
}
