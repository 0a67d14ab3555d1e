namespace Trilha;

/// <summary>A failure that Trilha names with a stable code.</summary>
/// <remarks>A transient database error keeps its driver's type, so that an execution strategy recognises it. Misuse throws the standard exceptions.</remarks>
public sealed class TrilhaException : Exception
{
    internal TrilhaException(string code, string message, Exception? cause = null, bool isTransient = false)
        : base($"{message} [{code}]", cause)
    {
        Code = code;
        IsTransient = isTransient;
    }

    /// <summary>The code, such as <c>NO_ROUTE</c> or <c>COMMIT_UNKNOWN</c>. The manual lists them all.</summary>
    public string Code { get; }

    /// <summary>Whether nothing was stored, and the same work may succeed when it is repeated from its start.</summary>
    public bool IsTransient { get; }
}
