using System.Collections.Concurrent;
using System.Threading.Channels;

namespace Trilha;

/// <summary>Gives the C library the current passwords. They are pushed, so that its threads never wait for the application's code.</summary>
internal sealed class PasswordRefresh(TrilhaHost host, RelayOptions options, IReadOnlyList<RelaySource> sources)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1),
        CallTimeout = TimeSpan.FromSeconds(30),
        Pause = TimeSpan.FromSeconds(1);

    private readonly Channel<bool> requests = Channel.CreateBounded<bool>(1);
    private readonly ConcurrentDictionary<string, bool> supplied = new();

    /// <summary>What to append to the text of a failed connection.</summary>
    public string? Advice(string? code, string url) =>
        code == "STORE_UNAVAILABLE"
        && options.PasswordProvider is null
        && !supplied.GetValueOrDefault(url)
        && RelayPlan.LacksPassword(url)
            ? ". Its connection string has no password. If an NpgsqlDataSource holds one, set RelayOptions.PasswordProvider in AddTrilhaRelay."
            : null;

    public void Request() => requests.Writer.TryWrite(true);

    public async Task RunAsync(CancellationToken stopping)
    {
        using Timer timer = new(_ => Request(), null, Interval, Interval);
        await foreach (var _ in requests.Reader.ReadAllAsync(stopping).ConfigureAwait(false))
        {
            await RefreshAsync(stopping).ConfigureAwait(false);
            await Task.Delay(Pause, stopping).ConfigureAwait(false);
        }
    }

    public Task RefreshAsync(CancellationToken stopping) =>
        Task.WhenAll(
            sources.DistinctBy(source => source.ConnectionString).Select(source => RefreshOneAsync(source, stopping))
        );

    private async Task RefreshOneAsync(RelaySource source, CancellationToken stopping)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        try
        {
            supplied[source.ConnectionString] = await Passwords
                .PushAsync(host, options, source, limit.Token)
                .WaitAsync(CallTimeout, stopping)
                .ConfigureAwait(false);
        }
        catch (Exception error) when (!stopping.IsCancellationRequested)
        {
            await limit.CancelAsync().ConfigureAwait(false);
            host.Logger.PasswordFailed(error, source.Schema);
        }
    }
}
