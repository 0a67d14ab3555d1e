namespace Trilha;

internal enum SpanOutcome
{
    /// <summary>Open or committed, as far as Trilha has seen.</summary>
    Intact,
    RolledBackToSavepoint,
    RolledBack,
}

/// <summary>The part of a transaction from its start or a savepoint to the next savepoint. It rolls back as a whole.</summary>
internal sealed class TransactionSpan
{
    /// <summary>The savepoint at which it began, until that is released.</summary>
    public string? Savepoint { get; set; }

    public SpanOutcome Outcome { get; set; }
}
