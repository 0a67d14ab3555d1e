namespace Trilha.Simulation.Tests;

public enum Fact
{
    /// <summary>An attempt of the operation is about to commit these writes.</summary>
    Committing,

    // What the operation's call reported.
    Committed,
    Failed,
    Unknown,

    /// <summary>The call threw something that no injected fault explains.</summary>
    UnexpectedError,

    // A post-commit event ran. Its subject is the entry's token or the handler's attempt.
    ProducerEvent,
    HandlerEvent,

    // Evidence that a fault happened.
    Retried,
    SavepointUndone,
    SaveFailed,
    HandlerFailed,
    AcknowledgementLost,
    Killed,
    Cut,
    CutBeforeCommit,
    CutDuringCommit,
    CutAfterCommit,
}

public sealed record Write(string Token, bool HasEvent);

/// <summary>One line of the run's history. A process prints it at once, so a kill loses none.</summary>
public sealed record Note(Fact Fact, string Subject = "", string Detail = "", Write[]? Writes = null)
{
    /// <summary>A token is the name of its operation, a slash and a number.</summary>
    public static string OperationOf(string token) => token.Split('/')[0];

    public override string ToString() =>
        $"{Fact} {Subject} {Detail} {string.Join(' ', Writes?.Select(write => write.Token) ?? [])}";
}
