using System.Text.Json.Serialization;

namespace Trilha;

/// <summary>What a destination reports about a message, apart from having accepted its bytes.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<ReceiptFact>))]
public enum ReceiptFact
{
    /// <summary>It has the message.</summary>
    Received,

    /// <summary>It has applied the message's effect.</summary>
    Applied,

    /// <summary>It has refused the message.</summary>
    Refused,

    /// <summary>It does not know the message.</summary>
    Unknown,

    /// <summary>It has other content under the message's id.</summary>
    Conflict,
}

/// <summary>A destination's report about one message.</summary>
public sealed record Receipt(Guid MessageId, ReceiptFact Fact)
{
    /// <summary>The payload's revision. Give it, so that a late report is not applied to a later correction.</summary>
    public int? Revision { get; init; }

    /// <summary>The destination's own id of the operation.</summary>
    public string? OperationId { get; init; }

    /// <summary>When the fact occurred. The default is now.</summary>
    public DateTimeOffset? StatedAt { get; init; }

    /// <summary>A remark for operators.</summary>
    public string? Note { get; init; }
}
