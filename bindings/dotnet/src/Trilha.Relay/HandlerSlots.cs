namespace Trilha;

/// <summary>Bounds the handlers that run at once. A free slot goes to the waiting tenant that has the fewest running.</summary>
internal sealed class HandlerSlots(int count)
{
    private readonly List<string> running = [];
    private readonly List<(string Tenant, TaskCompletionSource<bool> Admitted)> waiting = [];
    private readonly Lock guard = new();

    public int Count => count;

    /// <summary>Returns false if it was cancelled first. After true, call <see cref="Leave"/>.</summary>
    public async Task<bool> EnterAsync(string tenant, CancellationToken cancellationToken)
    {
        TaskCompletionSource<bool> admitted = new(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (guard)
        {
            waiting.Add((tenant, admitted));
            Admit();
        }
        using var cancelling = cancellationToken.Register(() =>
        {
            lock (guard)
            {
                if (waiting.Remove((tenant, admitted))) admitted.SetResult(false);
            }
        });
        return await admitted.Task.ConfigureAwait(false);
    }

    public void Leave(string tenant)
    {
        lock (guard)
        {
            running.Remove(tenant);
            Admit();
        }
    }

    private void Admit()
    {
        if (running.Count == count || waiting.Count == 0) return;
        var load = running.CountBy(tenant => tenant).ToDictionary();
        var next = waiting.MinBy(each => load.GetValueOrDefault(each.Tenant));
        waiting.Remove(next);
        running.Add(next.Tenant);
        next.Admitted.SetResult(true);
    }
}
