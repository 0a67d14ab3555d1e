using System.Collections.Concurrent;
using System.Diagnostics;

namespace Trilha.Tests;

/// <summary>A process that runs one of the roles of <see cref="Program"/>.</summary>
internal sealed class Worker : IDisposable
{
    private readonly Process process;

    public Worker(TestDatabase database, string? passwordFile = null, string? authority = null, string role = "worker")
    {
        ProcessStartInfo start = new(
            Environment.ProcessPath!,
            [typeof(Program).Assembly.Location, role, $"{database.Store}", database.ConnectionString]
        )
        {
            RedirectStandardOutput = true,
        };
        if (passwordFile is not null)
            start.ArgumentList.Add(passwordFile);
        if (authority is not null)
            start.Environment["SSL_CERT_FILE"] = authority;
        process = Process.Start(start)!;
        process.OutputDataReceived += (_, line) => Output.Enqueue(line.Data ?? "");
        process.BeginOutputReadLine();
    }

    public ConcurrentQueue<string> Output { get; } = [];

    public bool HasExited => process.HasExited;

    public Task TerminateAsync()
    {
        TestDatabase.Run("sh", "-c", $"kill -TERM {process.Id}");
        return EndedAsync();
    }

    public async Task EndedAsync() => Assert.Equal(0, await ExitCodeAsync());

    public async Task<int> ExitCodeAsync()
    {
        await process.WaitForExitAsync().WaitAsync(TimeSpan.FromMinutes(2));
        return process.ExitCode;
    }

    public void Dispose() => process.Kill();
}
