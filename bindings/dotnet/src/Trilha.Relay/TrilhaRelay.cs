namespace Trilha;

/// <summary>Something that an operator should know about an outbox. Its text names no host, path or payload.</summary>
/// <param name="Schema">The outbox.</param>
/// <param name="Level">As <c>trilha status</c> prints it, such as <c>problem</c> or <c>warning</c>.</param>
/// <param name="Kind">A stable name, such as <c>relay_failing</c> or <c>no_handler</c>, if it has one.</param>
/// <param name="Code">The code of the error behind it, if any.</param>
/// <param name="Text">What is wrong, and what to do.</param>
public sealed record RelayFinding(string Schema, string Level, string? Kind, string? Code, string Text);

/// <summary>This process's relay. It is a singleton service.</summary>
public sealed class TrilhaRelay
{
    private readonly RelayService service;
    private readonly OutboxJobs jobs;

    internal TrilhaRelay(RelayService service, OutboxJobs jobs) => (this.service, this.jobs) = (service, jobs);

    /// <summary>Runs the checks of <c>trilha status</c> on the relay's outboxes. A database that cannot be reached is a finding, and no exception.
    /// With more than four outboxes, it reuses results without a fault for up to 30 seconds.</summary>
    public Task<IReadOnlyList<RelayFinding>> CheckHealthAsync(CancellationToken cancellationToken = default) =>
        Task.Run(CheckAsync, cancellationToken).WaitAsync(cancellationToken);

    private async Task<IReadOnlyList<RelayFinding>> CheckAsync() =>
        [
            .. await service.CheckHealthAsync(Timeout.InfiniteTimeSpan).ConfigureAwait(false),
            .. await jobs.FindUnlistedAsync().ConfigureAwait(false),
        ];
}
