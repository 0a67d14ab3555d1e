using System.Text.Json;

namespace Trilha;

/// <summary>Selects audit rows. A row must match every property that is set.</summary>
public sealed record AuditQuery
{
    internal const int LimitMax = 500;

    /// <summary>The exact action.</summary>
    public string? Action { get; init; }

    /// <summary>The kind of entity.</summary>
    public string? Entity { get; init; }

    /// <summary>The entity's key.</summary>
    public string? EntityId { get; init; }

    /// <summary>Who acted.</summary>
    public string? User { get; init; }

    /// <summary>The earliest time, inclusive.</summary>
    public DateTimeOffset? From { get; init; }

    /// <summary>The latest time, inclusive.</summary>
    public DateTimeOffset? To { get; init; }

    /// <summary>The previous page's <see cref="AuditPage.Next"/>.</summary>
    public long? Before { get; init; }

    /// <summary>The size of a page, from 1 to 500. The default is 100.</summary>
    public int Limit { get; init; } = 100;
}

/// <summary>A row of the audit trail. Its time has a precision of 10 milliseconds.</summary>
public sealed record AuditRecord(
    long Id,
    string Entity,
    string EntityId,
    EntityChangeType ChangeType,
    string Action,
    string User,
    JsonElement Metadata,
    DateTimeOffset CreatedAt
);

/// <summary>A page of audit rows.</summary>
/// <param name="Items">The rows, newest first.</param>
/// <param name="Next">The cursor of the next page, or null after the last.</param>
public sealed record AuditPage(IReadOnlyList<AuditRecord> Items, long? Next);
