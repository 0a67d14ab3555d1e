using System.Collections.ObjectModel;
using System.Diagnostics;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Threading.Channels;
using Microsoft.Extensions.Logging;

namespace Trilha;

/// <summary>Starts the relay of one outbox once that outbox has taken this process's declaration, and reports like a relay until then.</summary>
internal sealed class OutboxRelay(
    TrilhaHost host,
    RelayArguments planned,
    int token,
    Declaration declaration,
    SemaphoreSlim connections,
    PasswordRefresh passwords
)
{
    private const int ConnectionsMax = 4;

    // An outbox forgets a build whose relay has not started within 30 s.
    private static readonly TimeSpan Validity = TimeSpan.FromSeconds(10),
        FirstPause = TimeSpan.FromMilliseconds(50),
        OutagePause = TimeSpan.FromSeconds(1),
        LongestPause = TimeSpan.FromSeconds(10);

    private static readonly JsonSerializerOptions Plain = new()
    {
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
    };

    private readonly Channel<bool> wakeUps = Channel.CreateBounded<bool>(1);
    private readonly TaskCompletionSource started = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Task<Attempt>? attempt;
    private long id;

    public RelayArguments Planned => planned;

    /// <summary>Completes when the relay runs with its declaration.</summary>
    public Task Started => started.Task;

    /// <summary>The C library's relay, or 0 before its start.</summary>
    public long Id => Volatile.Read(ref id);

    /// <summary>By destination.</summary>
    public IReadOnlyDictionary<string, Receiver> Receivers { get; private set; } =
        ReadOnlyDictionary<string, Receiver>.Empty;

    /// <summary>Why the relay has not started or restarted.</summary>
    public RelayFinding? Finding { get; private set; }

    /// <summary>The mistake in the code for which the outbox has refused the last declaration.</summary>
    public TrilhaException? Refusal => Last?.Error is { } error && IsRefusal(error) ? error : null;

    /// <summary>Whether the last answer failed, is old, or may have preceded a migration.</summary>
    public bool NeedsAnotherDeclaration =>
        Last is { } last
        && (last.Declared is not { LacksRoutes: false } || Stopwatch.GetElapsedTime(last.EndedAt) > Validity);

    private Attempt? Last => attempt is { IsCompletedSuccessfully: true } ended ? ended.Result : null;

    public static List<OutboxRelay> AllOf(
        TrilhaHost host,
        RelayPlan plan,
        PasswordRefresh passwords,
        List<ScheduleRunner> schedules
    )
    {
        var connections = plan
            .Relays.Select(relay => relay.Url)
            .Distinct()
            .ToDictionary(url => url, _ => new SemaphoreSlim(ConnectionsMax));
        return
        [
            .. plan.Relays.Select(
                (relay, index) =>
                    new OutboxRelay(
                        host,
                        relay,
                        index,
                        new(host, plan, relay)
                        {
                            Schedules = [.. schedules.Where(each => each.Relay == relay).Select(each => each.Declared)],
                        },
                        connections[relay.Url],
                        passwords
                    )
            ),
        ];
    }

    public static string Explain(TrilhaException refusal) =>
        refusal.Code == "HANDLER_RENAMED"
            ? $"{refusal.Message}. In .NET, that is an argument of Handle or HandleAt. If you renamed its module, call RenamedFrom with that name instead."
            : refusal.Message;

    public bool Reads(RelaySource source) => planned.Schema == source.Schema && planned.Url == RelayPlan.UrlOf(source);

    /// <summary>A destination may never have had a route if its handlers only move there, or are retired.</summary>
    public bool ExpectsNoRoute(string? destination) =>
        Receivers.GetValueOrDefault(destination ?? "") is { Destination: { Transport: null } known }
        && known.AllSubscriptions.All(each => each.Handler is { MovingFrom: not null } or { IsRetired: true })
        && !host.Modules.Any(module =>
            module.Schema == planned.Schema && module.Routes.Any(route => route.Destination == destination)
        );

    public Task DeclareAsync() => attempt = TryDeclareAsync();

    /// <summary>Starts the relay now, or in the background once a declaration has succeeded.</summary>
    public void Start(RelayHandle handle, CancellationToken stopping)
    {
        if (Last is { Declared: { } declared })
        {
            Run(handle, declared);
            return;
        }
        using (ExecutionContext.SuppressFlow())
            _ = Task.Run(() => RetryAsync(handle, stopping), stopping);
    }

    /// <summary>Replaces the relay in the background, once a new declaration has succeeded.</summary>
    public void Restart(RelayHandle handle, CancellationToken stopping)
    {
        attempt = TryDeclareAsync();
        _ = Task.Run(() => RetryAsync(handle, stopping), stopping);
    }

    public void Wake(RelayHandle handle)
    {
        if (Id > 0)
            handle.Wake(Id);
        else
            wakeUps.Writer.TryWrite(true);
    }

    private static bool IsRefusal(TrilhaException error) =>
        error.Code
            is "HANDLER_RENAMED"
                or "HANDLER_AMBIGUOUS"
                or "HANDLER_INBOX_CHANGED"
                or "HANDLER_LIMITS"
                or "WINDOW_INVALID"
                or "HANDLER_NAME_TAKEN"
                or "SCHEDULE_NAME_TAKEN"
                or "BACKFILL_REFUSED"
                or "BACKFILL_FROM_INVALID"
                or "DESTINATIONS_MAX"
                or "ERASURE_LEDGER_MISSING"
                or "ERASURE_LEDGER_FOREIGN";

    private static bool IsOutage(TrilhaException error) => error.IsTransient || error.Code == "STORE_UNAVAILABLE";

    private async Task<Attempt> TryDeclareAsync()
    {
        await connections.WaitAsync().ConfigureAwait(false);
        try
        {
            return new(await declaration.DeclareAsync().ConfigureAwait(false), null);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return new(null, error as TrilhaException ?? new("DATABASE_ERROR", error.Message, error));
        }
        finally
        {
            connections.Release();
        }
    }

    private async Task RetryAsync(RelayHandle handle, CancellationToken stopping)
    {
        for (var pause = FirstPause; ; attempt = TryDeclareAsync())
        {
            var (declared, error) = await attempt!.WaitAsync(stopping).ConfigureAwait(false);
            try
            {
                if (declared is not null)
                {
                    Run(handle, declared);
                    return;
                }
            }
            catch (TrilhaException refused) when (!stopping.IsCancellationRequested)
            {
                error = refused;
            }
            Report(error!);
            passwords.Request();
            // A wake-up cuts the pause to a tenth.
            await Task.Delay(pause / 10, stopping).ConfigureAwait(false);
            using var rest = CancellationTokenSource.CreateLinkedTokenSource(stopping);
            rest.CancelAfter(pause * 0.9);
            await ((Task)wakeUps.Reader.ReadAsync(rest.Token).AsTask()).ConfigureAwait(
                ConfigureAwaitOptions.SuppressThrowing
            );
            stopping.ThrowIfCancellationRequested();
            var longest = IsOutage(error!) || error!.Code == "OUTBOX_OUTDATED" ? OutagePause : LongestPause;
            pause = pause * 2 < longest ? pause * 2 : longest;
        }
    }

    private void Run(RelayHandle handle, Declared declared)
    {
        Receivers = declared.Receivers;
        if (Interlocked.Exchange(ref id, handle.StartRelay(declared.Relay, token)) is > 0 and var replaced)
            handle.Stop(replaced);
        Finding = null;
        started.TrySetResult();
    }

    private void Report(TrilhaException error)
    {
        if (Finding?.Code == error.Code)
            return;
        var (level, name, text) =
            IsOutage(error)
                ? (
                    LogLevel.Warning,
                    "relay.store_away",
                    "the outbox's database is unavailable; the relay keeps retrying"
                )
            : error.Code == "OUTBOX_OUTDATED"
                ? (
                    LogLevel.Error,
                    "relay.outbox_outdated",
                    "the outbox needs an upgrade; the relay sends nothing, and starts by itself afterwards"
                )
            : (
                LogLevel.Error,
                "relay.failed",
                "the relay cannot start and keeps retrying; messages wait in the outbox"
            );
        var fields = new
        {
            code = error.Code,
            error = RelayHandle.CompleteAdvice(Explain(error), planned.Schema),
            schema = planned.Schema,
        };
        Finding = new(
            planned.Schema,
            "problem",
            IsOutage(error) ? "relay_waiting" : "relay_failing",
            error.Code,
            IsRefusal(error)
                ? $"this process's relay cannot start: {Explain(error)}"
                : $"this process's relay is failing ({error.Code}). Fix the cause, which the log has: delivery then starts by itself"
        );
        var (advised, json) = (
            text + passwords.Advice(error.Code, planned.Url),
            JsonSerializer.Serialize(fields, Plain)
        );
        try
        {
            host.Logger.RelayDiagnostic(level, name, advised, json);
        }
        catch (AggregateException)
        {
            // A log provider failed, which must not end the retries.
        }
    }

    private sealed record Attempt(Declared? Declared, TrilhaException? Error)
    {
        public long EndedAt { get; } = Stopwatch.GetTimestamp();
    }
}
