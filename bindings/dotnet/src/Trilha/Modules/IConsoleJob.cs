namespace Trilha;

/// <summary>The C library's job answerConsole, which the package Trilha.Relay supplies.</summary>
internal interface IConsoleJob
{
    /// <summary>Without a caller it uses no database, and answers a request for data with 401, unless it refuses its origin or size.</summary>
    ConsoleAnswer AnswerAnonymous(ConsoleRequest request);

    /// <summary>Returns null if too many requests are waiting for their databases.</summary>
    Task<ConsoleAnswer?> AnswerAsync(ConsoleRequest request, CancellationToken cancellationToken);
}

// The members have the names of the job's arguments and results.
internal sealed record ConsoleRequest(string Method, string Path, string? Query, IReadOnlyList<string[]> Headers)
{
    public string Host { get; } = "dotnet";
    public string? Mount { get; init; }
    public bool HasLogin { get; init; }
    public string? Body { get; init; }
    public string? User { get; init; }
    public string? Role { get; init; }
    public bool AllTenants { get; init; }
    public IReadOnlyList<string>? TenantIds { get; init; }
    public string? Address { get; init; }
    public string? RetentionOption { get; init; }
    public IReadOnlyList<ConsoleOutbox>? Outboxes { get; init; }
}

internal sealed record ConsoleOutbox(
    string Name,
    string Database,
    string Url,
    string Schema,
    long? RetryMs,
    IReadOnlyList<string>? Tenants,
    bool Audited
);

internal sealed record ConsoleAnswer(
    int Status,
    Dictionary<string, string> Headers,
    string Body,
    IReadOnlyList<ConsoleView> Views
);

internal sealed record ConsoleView(string Source, string Action);
