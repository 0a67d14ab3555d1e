using System.ComponentModel.DataAnnotations;

namespace Purchasing;

public sealed class OrderVersion : Entity
{
    public Guid PurchaseOrderId { get; init; }
    public int Number { get; init; }
    public required string Supplier { get; init; }
    public long Amount { get; init; }
}

/// <summary>A domain event. It holds an entity, so it is mapped to <see cref="OrderEffective"/>.</summary>
public sealed record VersionIssued(OrderVersion Version) : INotification;

/// <summary>What the ERP gets: the version as it was stored, however the order changes before the delivery.</summary>
public sealed record OrderEffective(Guid OrderId, int Version, string Supplier, long Amount);

public sealed class PurchaseOrder : AggregateRoot
{
    public Guid RequestId { get; init; }
    public List<OrderVersion> Versions { get; } = [];

    public void Issue(string supplier, long amount)
    {
        Versions.Add(
            new()
            {
                PurchaseOrderId = Id,
                Number = Versions.Count + 1,
                Supplier = supplier,
                Amount = amount,
            }
        );
        AddDomainEvent(new VersionIssued(Versions[^1]));
    }
}

[Command("buy", typeof(PurchasingDb))]
public sealed record IssueOrder(
    Guid RequestId,
    [property: Required] string Supplier,
    [property: Range(1, 1e12)] long Amount
) : IRequest<int>;

/// <summary>The effective version, the change of the obligation and the ERP's message commit together.</summary>
public sealed class Orders(PurchasingDb db, BudgetLedger budget) : IRequestHandler<IssueOrder, int>
{
    public async Task<int> Handle(IssueOrder command, CancellationToken cancellationToken)
    {
        var request = await db.LockRequestAsync(command.RequestId, cancellationToken);
        if (request.State != RequestState.Approved)
            throw new DomainException("STATE_CONFLICT", $"The request is {request.State}.");
        var order = await db.Set<PurchaseOrder>()
            .Include(each => each.Versions)
            .SingleOrDefaultAsync(each => each.RequestId == request.Id, cancellationToken)
            ?? db.Add(new PurchaseOrder { RequestId = request.Id }).Entity;

        var obligation = order.Versions.MaxBy(version => version.Number)?.Amount ?? request.Amount;
        BudgetEntry delta = new()
        {
            RequestId = request.Id,
            Kind = EntryKind.ObligationDelta,
            Amount = command.Amount - obligation,
        };
        if (await budget.TryPostAsync(db.Transaction, request.CostCenter, delta, cancellationToken) is { } shortfall)
            throw new DomainException("BUDGET_UNAVAILABLE", shortfall);
        order.Issue(command.Supplier, command.Amount);
        db.Audit(
            AuditEntry
                .Builder("PurchaseOrder", order.Id)
                .WithAction(PurchasingAuditActions.OrderIssued)
                .WithUser(Caller.Required.Name)
                .WithMetadata("Version", order.Versions.Count)
                .Build()
        );
        return order.Versions.Count;
    }
}
