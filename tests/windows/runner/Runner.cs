// Runner PART PARTS TEXT...: runs one part of the xunit tests of Trilha.Tests, except those whose name has one of the texts.
// VSTest crashes under Wine 8.
using System.Reflection;
using Xunit.Abstractions;
using Xunit.Sdk;

var assembly = Assembly.Load("Trilha.Tests");
using XunitTestFramework framework = new(new NullMessageSink());
Sink sink = new();
framework.GetDiscoverer(new ReflectionAssemblyInfo(assembly)).Find(false, sink, new DefaultOptions());
await sink.Discovered.Task;
var (part, parts) = (int.Parse(args[0], null), int.Parse(args[1], null));
var chosen = sink
    .Cases.Where(test => !args[2..].Any(test.DisplayName.Contains) && !test.Traits.ContainsKey("Platform"))
    .OrderBy(test => test.DisplayName, StringComparer.Ordinal)
    .Where((_, index) => index % parts == part);

// If data arrives while the thread that began an asynchronous read exits, Wine 8 completes the read with 0 bytes.
// Without a synchronization context, xunit continues a test on a new thread, which exits at the test's next await.
// The threads of this context never exit. There are enough of them for tests that block some.
SynchronizationContext.SetSynchronizationContext(new MaxConcurrencySyncContext(32));
framework.GetExecutor(assembly.GetName()).RunTests([.. chosen], sink, new DefaultOptions());
var result = await sink.Finished.Task;
Console.WriteLine($"{result.TestsRun} ran, {result.TestsFailed} failed, {result.TestsSkipped} skipped");
Environment.Exit(0);

internal sealed class Sink : IMessageSink
{
    public List<ITestCase> Cases { get; } = [];
    public TaskCompletionSource Discovered { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    public TaskCompletionSource<ITestAssemblyFinished> Finished { get; } =
        new(TaskCreationOptions.RunContinuationsAsynchronously);

    public bool OnMessage(IMessageSinkMessage message)
    {
        switch (message)
        {
            case ITestCaseDiscoveryMessage found:
                Cases.Add(found.TestCase);
                break;
            case IDiscoveryCompleteMessage:
                Discovered.SetResult();
                break;
            case ITestStarting started:
                Console.WriteLine($"started: {started.Test.DisplayName}");
                break;
            case IFailureInformation failure:
                var test = message as ITestFailed;
                var text = string.Join(' ', [.. failure.Messages, .. failure.StackTraces]).ReplaceLineEndings(" ");
                Console.WriteLine($"failed: {test?.Test.DisplayName}: {text}");
                break;
            case ITestAssemblyFinished finished:
                Finished.SetResult(finished);
                break;
        }
        return true;
    }
}

internal sealed class DefaultOptions : ITestFrameworkDiscoveryOptions, ITestFrameworkExecutionOptions
{
    private readonly Dictionary<string, object?> values = [];

    public T GetValue<T>(string name) => values.GetValueOrDefault(name) is T value ? value : default!;

    public void SetValue<T>(string name, T value) => values[name] = value;
}
