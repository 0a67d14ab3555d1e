using System.Collections.Concurrent;
using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Demo;

/// <summary>One of the example's programs, as a process. Disposing it kills it.</summary>
public sealed class Service : IDisposable
{
    private readonly ConcurrentQueue<string?> output = [];

    private Service(string name, IEnumerable<string> settings)
    {
        DirectoryInfo own = new(AppContext.BaseDirectory);
        ProcessStartInfo start = new(
            Path.GetFullPath("../../../dotnet", RuntimeEnvironment.GetRuntimeDirectory()),
            [$"{name}.dll", "urls=http://127.0.0.1:0", "environment=Development"]
        )
        {
            WorkingDirectory = Path.Combine(own.Parent!.Parent!.FullName, name, own.Name),
            RedirectStandardOutput = true,
        };
        // In the environment, because other users can read a command line.
        foreach (var setting in settings.Select(each => each.Split('=', 2)))
            start.Environment[setting[0].Replace(":", "__")] = setting[1];
        Process = Process.Start(start)!;
        Process.OutputDataReceived += (_, line) => output.Enqueue(line.Data);
        Process.BeginOutputReadLine();
    }

    public Process Process { get; }
    public string Url => FindLine("Now listening on")!.Split(' ')[^1];

    /// <summary>What Trilha has logged as a warning or worse. The console writes an entry's text on the line after its category.</summary>
    public IEnumerable<string> Warnings =>
        output
            .Zip(output.Skip(1))
            .Where(lines => lines.First?.Split('[')[0] is "warn: Trilha" or "fail: Trilha" or "crit: Trilha")
            .Select(lines => $"{lines.Second}");

    public static async Task<Service> StartAsync(string name, params IEnumerable<string> settings)
    {
        Service service = new(name, settings);
        try
        {
            await Wait.UntilAsync(() =>
                service.FindLine("Application started") is not null || service.Process.HasExited
            );
            return service.Process.HasExited ? throw new InvalidOperationException($"{name} did not start.") : service;
        }
        catch
        {
            service.Dispose();
            throw;
        }
    }

    public string? FindLine(string text) => output.FirstOrDefault(line => line?.Contains(text) == true);

    public void Dispose()
    {
        Process.Kill();
        Process.WaitForExit();
    }
}
