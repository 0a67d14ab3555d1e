using System.Diagnostics;
using System.Text.Json;

namespace Trilha.Simulation.Tests;

/// <summary>Runs a node as a process, and records the notes that it prints.</summary>
public sealed class NodeProcess : IAsyncDisposable
{
    private const int KilledStatus = 128 + 9;

    private readonly Process process;
    private readonly Task ended;

    public NodeProcess(Node node, Action<Note> record)
    {
        process = Process.Start(
            new ProcessStartInfo(
                Environment.ProcessPath!,
                [typeof(Node).Assembly.Location, JsonSerializer.Serialize(node)]
            )
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
                // A short life does not repay optimised code, and a killed runtime would leave its diagnostic sockets behind.
                Environment = { ["DOTNET_TC_CallCountThreshold"] = "FFFF", ["DOTNET_EnableDiagnostics"] = "0" },
            }
        )!;
        ended = Task.Run(async () =>
        {
            var errors = process.StandardError.ReadToEndAsync();
            while (await process.StandardOutput.ReadLineAsync() is { } line)
                record(JsonSerializer.Deserialize<Note>(line)!);
            await process.WaitForExitAsync();
            Assert.True(
                process.ExitCode == KilledStatus,
                $"{node.Name} ended with status {process.ExitCode}: {await errors}"
            );
            record(new(Fact.Killed, node.Name));
        });
    }

    public bool HasEnded => ended.IsCompleted;

    public async ValueTask DisposeAsync()
    {
        using var disposing = process;
        process.Kill();
        await ended;
    }
}
