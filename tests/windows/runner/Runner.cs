// Runs the xunit tests of Trilha.Tests, except those whose name has one of the arguments. VSTest crashes under Wine 8.
using System.Reflection;
using Xunit.Abstractions;
using Xunit.Sdk;

var assembly = Assembly.Load("Trilha.Tests");
using XunitTestFramework framework = new(new NullMessageSink());
Sink sink = new();
framework.GetDiscoverer(new ReflectionAssemblyInfo(assembly)).Find(false, sink, new DefaultOptions());
await sink.Discovered.Task;
var chosen = sink.Cases.Where(test => !args.Any(test.DisplayName.Contains) && !test.Traits.ContainsKey("Suite"));
var first = await RunAsync(chosen, sink);

var repeated = sink.FailedByWine;
var failed = first.TestsFailed - repeated.Count + (await RunAsync(repeated, new())).TestsFailed;
Console.WriteLine($"{first.TestsRun} ran, {failed} failed, {first.TestsSkipped} skipped, {repeated.Count} repeated");
Environment.Exit(0);

Task<ITestAssemblyFinished> RunAsync(IEnumerable<ITestCase> cases, Sink results)
{
    framework.GetExecutor(assembly.GetName()).RunTests([.. cases], results, new DefaultOptions());
    return results.Finished.Task;
}

internal sealed class Sink : IMessageSink
{
    public List<ITestCase> Cases { get; } = [];
    public List<ITestCase> FailedByWine { get; } = [];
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
                if (test is not null && IsWineReadError(text))
                    FailedByWine.Add(test.TestCase);
                Console.WriteLine($"failed: {test?.Test.DisplayName}: {text}");
                break;
            case ITestAssemblyFinished finished:
                Finished.SetResult(finished);
                break;
        }
        return true;
    }

    // In about one PostgreSQL case of 100, Wine 8 ends an asynchronous read of Npgsql early, also without Trilha's DLL.
    private static bool IsWineReadError(string text) =>
        text.Contains(new EndOfStreamException().Message) && text.Contains("NpgsqlReadBuffer");
}

internal sealed class DefaultOptions : ITestFrameworkDiscoveryOptions, ITestFrameworkExecutionOptions
{
    private readonly Dictionary<string, object?> values = [];

    public T GetValue<T>(string name) => values.GetValueOrDefault(name) is T value ? value : default!;

    public void SetValue<T>(string name, T value) => values[name] = value;
}
