using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Trilha;

/// <summary>Runs the native program with this process's streams, signals and exit status. On Linux and macOS the program replaces the process.</summary>
internal static partial class Program
{
    // As in a shell, so that they differ from the program's own statuses.
    private const int CannotExecute = 126,
        NotFound = 127;

    private const string CommandVariable = "TRILHA_COMMAND";

    /// <summary>What the program's printed commands begin with. A local tool runs in dotnet, and a global one has a launcher of its own.</summary>
    private static string Command =>
        Environment.GetEnvironmentVariable(CommandVariable) is { Length: > 0 } chosen ? chosen
        : Path.GetFileNameWithoutExtension(Environment.ProcessPath) == "dotnet" ? "dotnet trilha"
        : "trilha";

    private static int Main(string[] arguments)
    {
        var program = Path.Combine(
            AppContext.BaseDirectory,
            OperatingSystem.IsWindows() ? @"win-x64\trilha.exe" : $"{UnixRuntime()}/trilha"
        );
        if (OperatingSystem.IsWindows() && File.Exists(program))
            return RunAsChild(program, arguments);
        if (!(OperatingSystem.IsLinux() || OperatingSystem.IsMacOS()) || !File.Exists(program))
        {
            Console.Error.WriteLine(
                $"trilha: this package has no program for {RuntimeInformation.RuntimeIdentifier}. {LoadAdvice.ForThisProcess}"
            );
            return NotFound;
        }
        // A package stores no permissions. If this fails and matters, execv reports it.
        _ = chmod(
            program,
            File.GetUnixFileMode(program)
                | UnixFileMode.UserExecute
                | UnixFileMode.GroupExecute
                | UnixFileMode.OtherExecute
        );
        DeleteDiagnosticEndpoints();
        _ = setenv(CommandVariable, Command, overwrite: 1); // .NET keeps its own copy of the environment, which execv ignores
        _ = execv(program, [program, .. arguments, null]);
        Console.Error.WriteLine(
            $"trilha: cannot run {program}: {Marshal.GetLastPInvokeErrorMessage()}. Let its owner run `chmod a+x` on it, on a file system that allows programs."
        );
        return CannotExecute;
    }

    private static int RunAsChild(string program, string[] arguments)
    {
        Console.CancelKeyPress += (_, key) => key.Cancel = true; // the console sends Ctrl-C to the child too
        Environment.SetEnvironmentVariable(CommandVariable, Command);
        string reason;
        try
        {
            using var child = Process.Start(program, arguments);
            child.WaitForExit();
            // Windows' statuses for a DLL that is missing, damaged, or blocked by policy.
            if ((uint)child.ExitCode is not (0xC0000135 or 0xC000007B or 0xC0E90002))
                return child.ExitCode;
            reason = $"status 0x{child.ExitCode:x}";
        }
        catch (Win32Exception error)
        {
            reason = Marshal.GetPInvokeErrorMessage(error.NativeErrorCode);
        }
        Console.Error.WriteLine($"trilha: cannot run {program} ({reason}). {LoadAdvice.Blocked}");
        return CannotExecute;
    }

    // A distribution's own build of .NET reports a name such as alpine.3.22-x64.
    private static string UnixRuntime()
    {
        var musl = RuntimeInformation.RuntimeIdentifier.Split('-', '.').Any(part => part is "musl" or "alpine");
        var system = OperatingSystem.IsMacOS() ? "osx" : $"linux{(musl ? "-musl" : "")}";
        return $"{system}-{RuntimeInformation.ProcessArchitecture}".ToLowerInvariant();
    }

    // The runtime would delete them at its exit, which never comes.
    private static void DeleteDiagnosticEndpoints()
    {
        try
        {
            string[] patterns =
            [
                $"dotnet-diagnostic-{Environment.ProcessId}-*",
                $"clr-debug-pipe-{Environment.ProcessId}-*",
            ];
            foreach (var path in patterns.SelectMany(pattern => Directory.GetFiles(Path.GetTempPath(), pattern)))
                File.Delete(path);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The program needs no temporary folder.
        }
    }

    [LibraryImport("libc", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int chmod(string path, UnixFileMode mode);

    [LibraryImport("libc", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int setenv(string name, string value, int overwrite);

    [LibraryImport("libc", StringMarshalling = StringMarshalling.Utf8, SetLastError = true)]
    private static partial int execv(string path, string?[] arguments);
}
