using System.Diagnostics;

namespace Bench;

/// <summary>Messages whose handlers wait until the batch is released. Every side's handlers do this work.</summary>
public sealed class Batch(int size)
{
    private readonly TaskCompletionSource released = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<long> lastStart = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int started;

    public static Batch Current { get; set; } = new(0);

    /// <summary>The timestamp at which the last handler started.</summary>
    public Task<long> LastStart => lastStart.Task;

    /// <summary>Each handler that starts frees a slot of it.</summary>
    public SemaphoreSlim? Backlog { get; init; }

    public void Release() => released.SetResult();

    public async Task ApplyAsync(Charge charge, Shop db)
    {
        await released.Task;
        Backlog?.Release();
        if (Interlocked.Increment(ref started) == size)
            lastStart.SetResult(Stopwatch.GetTimestamp());
        (await db.Accounts.SingleAsync(account => account.Id == charge.Account)).Charges++;
    }

    public async Task ApplyAsync(Step step, Shop db)
    {
        await released.Task;
        db.Add(new Effect(0, step.Account, step.Number, DateTime.UtcNow));
    }
}
