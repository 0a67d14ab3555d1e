namespace Trilha;

/// <summary>Keeps the newest result of a check for each of many subjects, so that a probe's time does not grow with their number.</summary>
/// <remarks>A few subjects are all checked at every probe. Of more, a probe checks two, and has the outdated results renewed in the background. Nothing runs while nobody probes.</remarks>
/// <param name="check">Returns a subject's findings.</param>
/// <param name="isFault">Whether a finding keeps its result from being reused.</param>
/// <param name="reuse">The age from which a result is renewed.</param>
internal sealed class HealthSamples<TSubject, TFinding>(
    Func<TSubject, Task<IReadOnlyList<TFinding>>> check,
    Func<TFinding, bool> isFault,
    TimeSpan reuse
)
    where TSubject : notnull
{
    private const int Few = 4,
        AtOnce = 2;

    private static readonly TimeSpan TooOld = TimeSpan.FromSeconds(30);

    private readonly Dictionary<TSubject, Sample> samples = [];
    private readonly Lock guard = new();
    private Queue<Sample> due = [];
    private int running;

    /// <summary>Whether a probe waits for every result that is missing or faulty, however long that takes.</summary>
    public bool AwaitsProof { get; init; }

    /// <summary>Returns the findings in the subjects' order. It throws what a subject's last check threw.</summary>
    /// <param name="subjects">What to report on.</param>
    /// <param name="patience">How long it waits for results that are missing, faulty or too old.</param>
    public async Task<List<TFinding>> ReadAsync(IEnumerable<TSubject> subjects, TimeSpan patience)
    {
        List<Sample> all;
        List<Task> required,
            wanted;
        lock (guard)
        {
            all = [.. subjects.Select(SampleOf)];
            var idle = all.Where(each => !each.IsRunning).OrderByDescending(each => each.Age).ToList();
            var fresh = all.Count <= Few ? Few : Math.Min(AtOnce, AtOnce + 1 - running);
            foreach (var sample in idle.OrderByDescending(each => each.IsFaulty).Take(fresh))
                Start(sample);
            due = new(idle.Where(each => !each.IsRunning && (!each.IsProven || each.Age >= reuse)));
            required = NextOf(all.Where(each => each.IsRunning || (AwaitsProof && !each.IsProven)));
            wanted = NextOf(due.Where(each => !each.IsProven || each.Age >= TooOld));
        }
        var patient = Task.WhenAll(wanted).WaitAsync(patience);
        await Task.WhenAll(required).ConfigureAwait(false);
        await patient.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (guard)
            return [.. all.SelectMany(each => each.Last?.GetAwaiter().GetResult() ?? [])];

        static List<Task> NextOf(IEnumerable<Sample> some) => [.. some.Select(each => each.Next.Task)];
    }

    private Sample SampleOf(TSubject subject) =>
        samples.TryGetValue(subject, out var known) ? known : samples[subject] = new(subject);

    private void Start(Sample sample)
    {
        sample.IsRunning = true;
        running++;
        // It outlives the request, and must not use its tenant.
        using (ExecutionContext.SuppressFlow())
            _ = Task.Run(() => RunAsync(sample));
    }

    private async Task RunAsync(Sample sample)
    {
        var result = Task.Run(() => check(sample.Subject));
        await ((Task)result).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (guard)
        {
            (sample.Last, sample.EndedAt, sample.IsRunning) = (result, Environment.TickCount64, false);
            sample.IsFaulty = !result.IsCompletedSuccessfully || result.Result.Any(isFault);
            sample.Next.SetResult();
            sample.Next = new(TaskCreationOptions.RunContinuationsAsynchronously);
            running--;
            while (running < AtOnce && due.TryDequeue(out var next))
                Start(next);
        }
    }

    private sealed class Sample(TSubject subject)
    {
        public TSubject Subject => subject;
        public Task<IReadOnlyList<TFinding>>? Last { get; set; }
        public long EndedAt { get; set; }
        public bool IsFaulty { get; set; }
        public bool IsRunning { get; set; }

        /// <summary>Completes with the end of its next check.</summary>
        public TaskCompletionSource Next { get; set; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public bool IsProven => Last is not null && !IsFaulty;

        public TimeSpan Age =>
            Last is null ? TimeSpan.MaxValue : TimeSpan.FromMilliseconds(Environment.TickCount64 - EndedAt);
    }
}
