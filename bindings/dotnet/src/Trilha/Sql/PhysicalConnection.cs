using System.Data.Common;
using System.Runtime.CompilerServices;

namespace Trilha;

/// <summary>What Trilha has learned of one of Npgsql's physical connections. Only the connection's current user may call its members.</summary>
internal sealed class PhysicalConnection
{
    private static readonly ConditionalWeakTable<object, PhysicalConnection> Known = [];

    /// <summary>Whether its statements reach the backend that announced itself at the login. Null until one has reported its backend.</summary>
    public bool? IsDirect { get; private set; }

    /// <summary>Null until an inbox's statement has reported it on a direct connection.</summary>
    public Backend? Backend { get; set; }

    /// <summary>The schemas in which its login was seen to have inbox_take and inbox_lacks.</summary>
    public HashSet<string> LateRowSchemas { get; } = [];

    /// <summary>How often it has sent each statement that may be prepared.</summary>
    public Dictionary<string, int> Uses { get; } = [];

    /// <summary>Whether it has prepared one of those since its plans were last kept.</summary>
    public bool HasPrepared { get; set; }

    /// <summary>Npgsql has no public object for a physical connection, but keeps one dictionary of the server's parameters for each.</summary>
    public static PhysicalConnection Of(DbConnection open) =>
        Get(open, "PostgresParameters") is { } key ? Known.GetOrCreateValue(key) : new();

    /// <summary>Takes the process id that a statement has returned. A pooler announces an id of its own.</summary>
    public void NoteBackend(DbConnection open, int backendId) =>
        IsDirect = IsDirect != false && backendId.Equals(Get(open, "ProcessID"));

    private static object? Get(DbConnection open, string property) =>
        open.GetType().GetProperty(property)?.GetValue(open);
}
