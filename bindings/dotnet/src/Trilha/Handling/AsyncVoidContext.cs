using System.Runtime.ExceptionServices;

namespace Trilha;

/// <summary>Makes a handler's <c>async void</c> calls, such as a lambda for <c>List.ForEach</c>, part of the handler. Continuations run on the thread pool, as without it.</summary>
internal sealed class AsyncVoidContext : SynchronizationContext
{
    private readonly TaskCompletionSource idle = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int running = 1;
    private ExceptionDispatchInfo? failure;

    /// <summary>Ends when the handler and those calls have ended, and throws the first of their exceptions.</summary>
    public static async Task RunAsync(Func<Task> handler, CancellationToken cancellationToken)
    {
        AsyncVoidContext calls = new();
        try
        {
            await calls.Start(handler).ConfigureAwait(false);
        }
        finally
        {
            // Also after a failure, because they still use the scope.
            calls.OperationCompleted();
            await calls.idle.Task.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        if (!calls.idle.Task.IsCompleted)
            throw new OperationCanceledException(
                "An async void method that the handler called has not ended. Make it return a Task, and await that.",
                cancellationToken
            );
        calls.failure?.Throw();
    }

    public override SynchronizationContext CreateCopy() => this;

    public override void OperationStarted() => Interlocked.Increment(ref running);

    public override void OperationCompleted()
    {
        if (Interlocked.Decrement(ref running) == 0)
            idle.TrySetResult();
    }

    public override void Post(SendOrPostCallback d, object? state)
    {
        // This is how an async void method throws. On the pool it would end the process.
        if (state is ExceptionDispatchInfo thrown && !idle.Task.IsCompleted)
            Interlocked.CompareExchange(ref failure, thrown, null);
        else
            ThreadPool.QueueUserWorkItem(
                static call => call.Context.Continue(call.d, call.state),
                (Context: this, d, state),
                preferLocal: true
            );
    }

    // The pool resets its thread's context afterwards.
    private void Continue(SendOrPostCallback callback, object? state)
    {
        if (!idle.Task.IsCompleted)
            SetSynchronizationContext(this);
        callback(state);
    }

    private Task Start(Func<Task> handler)
    {
        var outer = Current;
        SetSynchronizationContext(this);
        try
        {
            return handler();
        }
        finally
        {
            SetSynchronizationContext(outer);
        }
    }
}
