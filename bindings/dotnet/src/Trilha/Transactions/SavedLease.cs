using System.Data.Common;

namespace Trilha;

/// <summary>Whether the round trip of a handler's COMMIT has settled its lane.</summary>
internal enum Settlement
{
    None,

    /// <summary>The answer was lost.</summary>
    Unknown,

    Confirmed,
}

/// <summary>A lease that a save in this process has taken. Its handler may settle it behind its own COMMIT, and otherwise the relay does.</summary>
/// <param name="Schema">The outbox's schema.</param>
/// <param name="Text">The relay's description of it, which only the outbox reads.</param>
internal sealed record SavedLease(string Schema, string Text)
{
    /// <summary>Whether the handler's commit is the delivery's last step that can fail.</summary>
    public bool EndsWithCommit { get; set; }

    public Settlement Settlement { get; set; }

    /// <summary>Whether a save has shown that this login reaches the outbox, with the duty relay.</summary>
    public bool MaySettleOn(DbConnection connection) =>
        EndsWithCommit && SaveRoutines.Of(connection, Schema).Rights == SaveRights.Lease;
}
