using System.Runtime.InteropServices;

namespace Trilha;

/// <summary>Replaces this process by the native program, which thus gets its streams and signals, and sets its exit status.</summary>
internal static partial class Program
{
    // As in a shell, so that they differ from the program's own statuses.
    private const int CannotExecute = 126, NotFound = 127;

    private static int Main(string[] arguments)
    {
        var program = Path.Combine(AppContext.BaseDirectory, LinuxRuntime(), "trilha");
        if (!OperatingSystem.IsLinux() || !File.Exists(program))
        {
            Console.Error.WriteLine($"trilha: this package has no program for {RuntimeInformation.RuntimeIdentifier}. It runs on Linux, also in WSL 2 or a container; "
                + "on another machine than the one that built it, use the package of `make dist`.");
            return NotFound;
        }
        // A package stores no permissions. If this fails and matters, execv reports it.
        _ = chmod(program, File.GetUnixFileMode(program) | UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute);
        DeleteDiagnosticEndpoints();
        _ = execv(program, [program, .. arguments, null]);
        Console.Error.WriteLine($"trilha: cannot run {program}: {Marshal.GetLastPInvokeErrorMessage()}. Let its owner run `chmod a+x` on it, on a file system that allows programs.");
        return CannotExecute;
    }

    // A distribution's own build of .NET reports a name such as alpine.3.22-x64.
    private static string LinuxRuntime()
    {
        var musl = RuntimeInformation.RuntimeIdentifier.Split('-', '.').Any(part => part is "musl" or "alpine");
        return $"linux{(musl ? "-musl" : "")}-{RuntimeInformation.ProcessArchitecture}".ToLowerInvariant();
    }

    // The runtime would delete them at its exit, which never comes.
    private static void DeleteDiagnosticEndpoints()
    {
        try
        {
            string[] patterns = [$"dotnet-diagnostic-{Environment.ProcessId}-*", $"clr-debug-pipe-{Environment.ProcessId}-*"];
            foreach (var path in patterns.SelectMany(pattern => Directory.GetFiles(Path.GetTempPath(), pattern))) File.Delete(path);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // The program needs no temporary folder.
        }
    }

    [LibraryImport("libc", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int chmod(string path, UnixFileMode mode);

    [LibraryImport("libc", StringMarshalling = StringMarshalling.Utf8, SetLastError = true)]
    private static partial int execv(string path, string?[] arguments);
}
