namespace Purchasing;

public enum RequestState
{
    Pending,
    Approved,
    Returned,
}

public sealed record RequestChanged(Guid RequestId, string Text) : INotification;

public sealed class ApprovalRequest : AggregateRoot
{
    public const int Quorum = 2;

    public required string CostCenter { get; init; }
    public long Amount { get; init; }

    /// <summary>Counts the changes of what is asked for. A vote names the revision that its voter saw.</summary>
    public int Revision { get; private set; } = 1;

    /// <summary>Counts all changes, including votes.</summary>
    public int Version { get; private set; } = 1;

    public RequestState State { get; private set; }
    public string? ReturnReason { get; private set; }
    public List<string> Voters { get; private set; } = [];

    public void Vote(string voter, int revision, int expectedVersion)
    {
        if (expectedVersion != Version)
            throw new DomainException("VERSION_CONFLICT", $"The request is at version {Version}. Load it again.");
        if (revision != Revision)
            throw new DomainException("REVISION_CONFLICT", $"The request is at revision {Revision}.");
        if (State != RequestState.Pending)
            throw new DomainException("VOTING_CLOSED", $"The request is {State}.");
        if (Voters.Contains(voter))
            throw new DomainException("VOTE_ALREADY_EXISTS", "This user has voted.");
        Voters.Add(voter);
        Version++;
    }

    public void Approve()
    {
        State = RequestState.Approved;
        Announce("approved");
    }

    public void Return(string reason)
    {
        (State, ReturnReason) = (RequestState.Returned, reason);
        Announce($"returned: {reason}");
    }

    public void Announce(string text) => AddDomainEvent(new RequestChanged(Id, text));
}
