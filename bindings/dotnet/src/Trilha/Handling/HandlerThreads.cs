namespace Trilha;

/// <summary>Runs the holders of a SQLite file's write lock outside the thread pool, whose threads may all be waiting for that lock.</summary>
/// <remarks>
/// A backlog stays on one thread, so no message waits for a thread switch while it holds the lock.
/// A task never waits for a thread that runs the application's code: if none is idle, another starts.
/// </remarks>
internal sealed class HandlerThreads(bool followsCaller, bool needsOwnThread) : TaskScheduler
{
    /// <summary>Runs a task on an idle or new thread.</summary>
    public static readonly HandlerThreads Other = new(followsCaller: false, needsOwnThread: true);

    /// <summary>Like <see cref="Other"/>, but one of these threads runs the task itself. Its callers must all return without blocking.</summary>
    public static readonly HandlerThreads Same = new(followsCaller: true, needsOwnThread: true);

    /// <summary>Like <see cref="Same"/>, but from any other thread, or while requests wait for the pool, the task queues there.</summary>
    public static readonly HandlerThreads SameOrPool = new(followsCaller: true, needsOwnThread: false);

    private static readonly TimeSpan IdleTimeMax = TimeSpan.FromSeconds(20);
    private static readonly List<Worker> Idle = [];

    [ThreadStatic]
    private static Worker? current;

    protected override void QueueTask(Task task)
    {
        Action run = () => TryExecuteTask(task);
        if (followsCaller && current is { Next: null } own && (needsOwnThread || ThreadPool.PendingWorkItemCount == 0))
            own.Next = run;
        else if (needsOwnThread)
            RunOnOther(run);
        else
            ThreadPool.UnsafeQueueUserWorkItem(static run => run(), run, preferLocal: false);
    }

    protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

    protected override IEnumerable<Task>? GetScheduledTasks() => null;

    private static void RunOnOther(Action run)
    {
        Worker? worker = null;
        lock (Idle)
        {
            if (Idle.Count > 0)
            {
                worker = Idle[^1];
                Idle.RemoveAt(Idle.Count - 1);
            }
        }
        if (worker is null)
            new Thread(new Worker { Next = run }.Work) { IsBackground = true, Name = "Trilha handler" }.UnsafeStart();
        else
            worker.Wake(run);
    }

    private sealed class Worker
    {
        private readonly object signal = new();

        /// <summary>Only its own thread sets it, or the one that has removed it from the idle workers.</summary>
        public Action? Next { get; set; }

        public void Wake(Action run)
        {
            lock (signal)
            {
                Next = run;
                Monitor.Pulse(signal);
            }
        }

        public void Work()
        {
            current = this;
            do
            {
                RunNext();
            } while (Next is not null || AwaitNext());
        }

        private void RunNext()
        {
            var run = Next!;
            Next = null;
            run();
        }

        private bool AwaitNext()
        {
            lock (Idle)
                Idle.Add(this);
            lock (signal)
            {
                while (Next is null)
                {
                    if (Monitor.Wait(signal, IdleTimeMax))
                        continue;
                    lock (Idle)
                    {
                        if (Idle.Remove(this))
                            return false;
                    }
                }
            }
            return true;
        }
    }
}
