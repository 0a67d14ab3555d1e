using System.ComponentModel.DataAnnotations;

namespace Purchasing;

public enum VoteOutcome
{
    Recorded,
    Approved,
    ReturnedForBudget,
}

[Command("buy", typeof(PurchasingDb))]
public sealed record SubmitRequest([property: Required] string CostCenter, [property: Range(1, 1e12)] long Amount)
    : IRequest<Guid>;

[Command("vote", typeof(PurchasingDb))]
public sealed record CastVote(Guid RequestId, int Revision, int ExpectedVersion) : IRequest<VoteOutcome>;

[Command("remind", typeof(PurchasingDb))]
public sealed record RemindVoters : IRequest;

public sealed class Approvals(PurchasingDb db, BudgetLedger budget)
    : IRequestHandler<SubmitRequest, Guid>,
        IRequestHandler<CastVote, VoteOutcome>,
        IRequestHandler<RemindVoters>
{
    public Task<Guid> Handle(SubmitRequest command, CancellationToken cancellationToken) =>
        Task.FromResult(
            db.Add(new ApprovalRequest { CostCenter = command.CostCenter, Amount = command.Amount }).Entity.Id
        );

    /// <summary>A lack of budget is a result, and keeps the vote. An exception undoes everything, including the vote.</summary>
    public async Task<VoteOutcome> Handle(CastVote command, CancellationToken cancellationToken)
    {
        var request = await db.LockRequestAsync(command.RequestId, cancellationToken);
        request.Vote(Caller.Required.Name, command.Revision, command.ExpectedVersion);
        Audit(PurchasingAuditActions.ApprovalGranted);
        if (request.Voters.Count < ApprovalRequest.Quorum)
            return VoteOutcome.Recorded;

        BudgetEntry commitment = new()
        {
            RequestId = request.Id,
            Kind = EntryKind.Commitment,
            Amount = request.Amount,
        };
        if (
            await budget.TryPostAsync(db.Transaction, request.CostCenter, commitment, cancellationToken) is
            { } shortfall
        )
        {
            request.Return(shortfall);
            Audit(PurchasingAuditActions.RequestReturned);
            return VoteOutcome.ReturnedForBudget;
        }
        request.Approve();
        return VoteOutcome.Approved;

        void Audit(string action) =>
            db.Audit(
                AuditEntry
                    .Builder("ApprovalRequest", request.Id)
                    .WithChangeType(EntityChangeType.Updated)
                    .WithAction(action)
                    .WithUser(Caller.Required.Name)
                    .WithMetadata("Quorum", $"{request.Voters.Count}/{ApprovalRequest.Quorum}")
                    .Build()
            );
    }

    public Task Handle(RemindVoters command, CancellationToken cancellationToken) =>
        db
            .Requests.Where(request => request.State == RequestState.Pending)
            .ForEachAsync(request => request.Announce("waits for votes"), cancellationToken);
}
