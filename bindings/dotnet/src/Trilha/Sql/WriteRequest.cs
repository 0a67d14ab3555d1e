namespace Trilha;

/// <summary>What a dialect writes at once, each list in its order. If one of the routes is missing, it writes nothing.</summary>
internal sealed record WriteRequest(
    ModuleDefinition Module,
    List<Route> Routes,
    List<OutgoingMessage> Immediate,
    List<OutgoingMessage> Delayed,
    List<AuditRow> Audit
)
{
    /// <summary>The rows to lock first, as <see cref="RootLock"/> takes them.</summary>
    public string? RootRows { get; init; }

    /// <summary>The routes of the immediate messages, if outbox_save may be called. It checks them itself.</summary>
    public List<Route>? SavedRoutes { get; init; }

    /// <summary>The routes whose states the result has, in that order.</summary>
    public IEnumerable<Route> CheckedRoutes => Routes.Concat(SavedRoutes ?? []);

    /// <summary>The transaction's new mark, if it gets one.</summary>
    public long? Mark { get; init; }

    public bool ReleasesSavepoint { get; init; }

    /// <summary>Whether to find out if later saves can ask for a <see cref="TransactionReport"/>.</summary>
    public bool ProbesReport { get; init; }
}

/// <summary>The state has the mark from before the write.</summary>
internal sealed record WriteResult(
    TransactionState State,
    RouteState[] Routes,
    bool FoundReport = false,
    bool FoundSave = false
);
