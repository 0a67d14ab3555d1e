namespace Trilha;

/// <summary>Writes a command of Trilha.Tool as the C library does, for the packages that run without it.</summary>
internal static class ToolCommand
{
    // The connection string may hold a password, so a variable stands for it.
    public static string Of(string words) =>
        $"`dotnet trilha {words} --store \"${(OperatingSystem.IsWindows() ? "env:" : "")}TRILHA_STORE\"` "
        + "(install Trilha.Tool, and set TRILHA_STORE to the connection string)";

    /// <summary>Quotes a value for a POSIX shell, or on Windows for PowerShell.</summary>
    public static string Quote(string word) =>
        $"'{word.Replace("'", OperatingSystem.IsWindows() ? "''" : @"'\''", StringComparison.Ordinal)}'";
}
