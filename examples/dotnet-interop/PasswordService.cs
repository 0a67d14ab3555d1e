namespace Invoices;

/// <summary>Keeps libtrilha's password current. For a cloud login, fetch the token in RefreshAsync.</summary>
internal sealed partial class PasswordService(TrilhaOptions options, ILogger<PasswordService> logger)
    : BackgroundService
{
    public override async Task StartAsync(CancellationToken cancellationToken)
    {
        await RefreshAsync(cancellationToken);
        await base.StartAsync(cancellationToken);
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using PeriodicTimer timer = new(TimeSpan.FromSeconds(2));
        while (await timer.WaitForNextTickAsync(stoppingToken))
        {
            try
            {
                await RefreshAsync(stoppingToken);
            }
            catch (Exception error) when (error is not OperationCanceledException)
            {
                LogFailure(error);
            }
        }
    }

    private async Task RefreshAsync(CancellationToken cancellationToken)
    {
        string password = await File.ReadAllTextAsync(options.PasswordFile, cancellationToken);
        Trilha.SetPassword(options.ConnectionString, password.TrimEnd('\r', '\n'));
    }

    [LoggerMessage(LogLevel.Warning, "The password was not refreshed, so the previous one stays")]
    private partial void LogFailure(Exception error);
}
