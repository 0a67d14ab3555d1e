using System.Text.Json;
using System.Text.Json.Nodes;
using Microsoft.Extensions.Options;

namespace Trilha;

/// <summary>Runs the C library's jobs on this application's outboxes, with or without a relay.</summary>
internal sealed class OutboxJobs(TrilhaHost host, IOptions<RelayOptions> options, RelayService? relay = null)
    : IOutboxJobs,
        IDisposable
{
    private const int CallsMax = 8;
    private static readonly JsonSerializerOptions Results = new(JsonSerializerDefaults.Web)
    {
        PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower,
    };

    private readonly SemaphoreSlim calls = new(CallsMax);
    private HealthSamples<(string, string), RelayFinding>? samples;
    private UnservedOutboxes? unserved;

    public RelayOptions Options => options.Value;

    /// <summary>Every outbox whose database is known outside a request.</summary>
    public async Task<List<RelaySource>> SourcesAsync()
    {
        var own = (await host.AddressesAsync().ConfigureAwait(false)).Where(each =>
            !string.IsNullOrEmpty(each.Value.ConnectionString)
            && !Options.Sources.Any(source => source.Schema == each.Key.Schema)
        );
        return
        [
            .. own.Select(each => new RelaySource(each.Key.Schema, each.Value.ConnectionString!))
                .Concat(Options.Sources)
                .DistinctBy(source => (source.Schema, source.ConnectionString)),
        ];
    }

    public OutboxTarget Target(string outbox, string? connectionString)
    {
        var schema = Options.SchemaOf(host, outbox);
        return new(this, schema, connectionString, Options.Of(host, schema).Retention ?? Options.Retention);
    }

    /// <summary>The arguments' members have the library's own names. A cancellation does not stop a job that has begun.</summary>
    public async Task<TResult> CallAsync<TResult>(
        RelaySource source,
        string job,
        object arguments,
        CancellationToken cancellationToken
    )
    {
        var all = (JsonObject)JsonSerializer.SerializeToNode(arguments, JsonSerializerOptions.Web)!;
        var url = RelayPlan.UrlOf(source);
        (all["url"], all["schema"]) = (url, source.Schema);
        await RenewPasswordAsync(source, cancellationToken).ConfigureAwait(false);
        await calls.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            return (
                await RunBlocking(() => RelayHandle.CallWithoutRelay<JsonElement>(job, all)).ConfigureAwait(false)
            ).Deserialize<TResult>(Results)!;
        }
        finally
        {
            calls.Release();
        }
    }

    public async Task RenewPasswordAsync(RelaySource source, CancellationToken cancellationToken)
    {
        if (relay?.Reads(source) != true)
            await Passwords.PushAsync(host, Options, source, cancellationToken).ConfigureAwait(false);
    }

    public async Task<IReadOnlyList<string>> FindDelaysAsync()
    {
        if (host.Recorder is { KeepsRelay: false })
            return [];
        var unlisted = FindUnlistedAsync();
        var others = (await SourcesAsync().ConfigureAwait(false)).Where(source => relay?.Reads(source) != true);
        var ofOthers = LazyInitializer
            .EnsureInitialized(ref samples, () => RelayHealth.SamplesOf<(string, string)>(CheckAsync))
            .ReadAsync(others.Select(source => (source.Schema, source.ConnectionString)), RelayHealth.ProbePatience);
        List<RelayFinding> findings = relay is null
            ? []
            : [.. await relay.CheckHealthAsync(RelayHealth.ProbePatience).ConfigureAwait(false)];
        findings.AddRange(await ofOthers.ConfigureAwait(false));
        findings.AddRange(await unlisted.ConfigureAwait(false));
        return [.. findings.Where(RelayHealth.Degrades).Select(finding => $"{finding.Schema}: {finding.Text}")];
    }

    /// <summary>The findings about outboxes that are none of this process's sources.</summary>
    public async Task<List<RelayFinding>> FindUnlistedAsync()
    {
        if (host.Recorder is { KeepsRelay: false })
            return [];
        var inKnownDatabases = LazyInitializer.EnsureInitialized(ref unserved, () => new(host, this)).FindAsync();
        var inOthers = await UnlistedDatabases
            .CheckAsync(host, await SourcesAsync().ConfigureAwait(false), source => relay?.Reads(source) == true)
            .ConfigureAwait(false);
        return [.. inOthers, .. await inKnownDatabases.ConfigureAwait(false)];
    }

    public Func<Receipt, CancellationToken, Task<bool>> CallbacksOf(string module, string destination)
    {
        var target = Target(module, null);
        return async (receipt, token) =>
        {
            // With a database for each tenant, only the message's id says which one has it.
            var sources = (await SourcesAsync().ConfigureAwait(false)).FindAll(source =>
                source.Schema == target.Schema
            );
            Exception? failure = null;
            foreach (
                var each in sources
                    .Select(source => target with { ConnectionString = source.ConnectionString })
                    .DefaultIfEmpty(target)
            )
            {
                try
                {
                    return await each.RecordAsync(destination, receipt, destination, callback: true, token)
                        .ConfigureAwait(false);
                }
                catch (TrilhaException error)
                {
                    if (failure is null || error.Code != "MESSAGE_NOT_FOUND")
                        failure = error;
                }
            }
            throw failure!;
        };
    }

    public void Dispose() => calls.Dispose();

    // A database that does not answer must not take the thread pool from requests.
    public static Task<T> RunBlocking<T>(Func<T> work) =>
        Task.Factory.StartNew(
            work,
            CancellationToken.None,
            TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously,
            TaskScheduler.Default
        );

    private async Task<IReadOnlyList<RelayFinding>> CheckAsync((string Schema, string ConnectionString) outbox)
    {
        RelaySource source = new(outbox.Schema, outbox.ConnectionString);
        var result = await CallAsync<HealthResult>(source, "checkHealth", new { }, CancellationToken.None)
            .ConfigureAwait(false);
        return RelayHealth.FindingsOf(result, source.Schema);
    }
}
