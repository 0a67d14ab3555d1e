using System.Text.Json;

namespace Trilha;

/// <summary>Answers the console's requests about this application's outboxes.</summary>
internal sealed class ConsoleJob(TrilhaHost host, OutboxJobs jobs, RelayService? relay = null)
    : IConsoleJob,
        IDisposable
{
    private const string Job = "answerConsole";
    private const int CallsMax = 8;
    private static readonly TimeSpan SlotWait = TimeSpan.FromSeconds(10);

    // Its own slots, so that open tabs never delay a health probe while a database hangs.
    private readonly SemaphoreSlim calls = new(CallsMax);

    public ConsoleAnswer AnswerAnonymous(ConsoleRequest request) => AnswerWithoutRelay(request);

    public async Task<ConsoleAnswer?> AnswerAsync(ConsoleRequest request, CancellationToken cancellationToken)
    {
        if (!await calls.WaitAsync(SlotWait, cancellationToken).ConfigureAwait(false))
            return null;
        try
        {
            var sources = await jobs.SourcesAsync().ConfigureAwait(false);
            sources.RemoveAll(RelayPlan.IsSqliteInMemory); // as in tests; the C library cannot open it
            await Task.WhenAll(sources.Select(source => RenewPasswordAsync(source, cancellationToken)))
                .ConfigureAwait(false);
            var arguments = request with
            {
                Outboxes = sources.ConvertAll(Describe),
                RetentionOption = "AddTrilhaRelay(o => o.Purge())",
            };
            var answer = await OutboxJobs.RunBlocking(() => Answer(arguments)).ConfigureAwait(false);
            foreach (var view in answer.Views)
                host.Logger.ConsoleViewed(request.User, request.Address, view.Source, view.Action);
            return answer;
        }
        finally
        {
            calls.Release();
        }
    }

    public void Dispose() => calls.Dispose();

    private static ConsoleAnswer AnswerWithoutRelay(ConsoleRequest request) =>
        RelayHandle.CallWithoutRelay<JsonElement>(Job, request).Deserialize<ConsoleAnswer>(JsonSerializerOptions.Web)!;

    // With the relay's handle, the overview also shows that relay's own failures.
    private ConsoleAnswer Answer(ConsoleRequest request)
    {
        try
        {
            return relay?.Handle?.Call<ConsoleAnswer>(Job, request) ?? AnswerWithoutRelay(request);
        }
        catch (ObjectDisposedException)
        {
            return AnswerWithoutRelay(request); // the relay had stopped, so the job did not begin
        }
    }

    // One database's failure must not hide the others.
    private async Task RenewPasswordAsync(RelaySource source, CancellationToken cancellationToken)
    {
        try
        {
            await jobs.RenewPasswordAsync(source, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception error) when (!cancellationToken.IsCancellationRequested)
        {
            host.Logger.ConsolePasswordFailed(source.Schema, error.GetType().Name);
        }
    }

    // A loop over tenants lists a shared database once for each of them.
    private List<string>? TenantsOf(RelaySource source)
    {
        var lists = jobs
            .Options.Sources.Where(each =>
                each.Schema == source.Schema && each.ConnectionString == source.ConnectionString
            )
            .Select(each => each.Tenants)
            .OfType<IReadOnlyList<string>>()
            .ToList();
        return lists.Count == 0 ? null : [.. lists.SelectMany(tenants => tenants)];
    }

    private ConsoleOutbox Describe(RelaySource source)
    {
        var name = host.SharedOutboxes.NameOf(source.Schema);
        return new(
            name,
            Path.GetFileNameWithoutExtension(RelayPlan.DatabaseOf(source.ConnectionString)),
            RelayPlan.UrlOf(source),
            source.Schema,
            jobs.Target(name, source.ConnectionString).RetryMs,
            TenantsOf(source),
            host.Modules.Any(module => module.InstallsAudit)
        );
    }
}
