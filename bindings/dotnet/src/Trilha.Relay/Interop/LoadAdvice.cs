using System.Runtime.InteropServices;

namespace Trilha;

/// <summary>What to do when the native library or program is missing or refused. Trilha.Tool compiles this file too.</summary>
internal static class LoadAdvice
{
    public const string Blocked =
        "Trilha's files are not signed, so Smart App Control, a company policy or an antivirus may block or remove them: "
        + "see the notifications of Windows Security and restore the packages again, or use WSL 2.";

    public static string ForThisProcess =>
        (OperatingSystem.IsWindows(), RuntimeInformation.ProcessArchitecture) switch
        {
            (true, Architecture.X64) =>
                $"Windows needs the packages of `make dist T=win-x64`, not those of `make dotnet-package`. {Blocked}",
            (true, _) =>
                "On Windows it needs an x64 process: use .NET for x64, which Windows 11 on ARM64 emulates, or WSL 2.",
            _ => "The packages of `make dotnet-package` need Linux, with the processor of the machine that built them "
                + "and a glibc at least as new. For Alpine, macOS or another system, use the packages of `make dist`.",
        };
}
