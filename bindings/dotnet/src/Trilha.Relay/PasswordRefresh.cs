using System.Threading.Channels;
using Microsoft.Extensions.Logging;

namespace Trilha;

/// <summary>Gives the C library the current passwords. They are pushed, so that its threads never wait for the application's code.</summary>
internal sealed class PasswordRefresh(
    Func<RelaySource, CancellationToken, ValueTask<string>> provider,
    IReadOnlyList<RelayArguments> relays,
    ILogger logger
)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1),
        CallTimeout = TimeSpan.FromSeconds(30),
        Pause = TimeSpan.FromSeconds(1);

    private readonly Channel<bool> requests = Channel.CreateBounded<bool>(1);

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
            relays
                .DistinctBy(relay => relay.Url)
                .Select(async relay =>
                {
                    try
                    {
                        RelayHandle.SetPassword(
                            relay.Url,
                            await provider(new(relay.Schema, relay.Url), stopping)
                                .AsTask()
                                .WaitAsync(CallTimeout, stopping)
                                .ConfigureAwait(false)
                        );
                    }
                    catch (Exception error) when (!stopping.IsCancellationRequested)
                    {
                        logger.PasswordFailed(error, relay.Schema);
                    }
                })
        );
}
