using System.ComponentModel.DataAnnotations;
using System.ComponentModel.DataAnnotations.Schema;
using System.Data.Common;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Mvc.Testing;
using Trilha;

// The application that the guide's snippets assume. scripts/guide-snippets adds them to this build.
namespace Guide;

internal sealed partial class Snippets
{
    public IServiceCollection services = null!;
    public WebApplication app = null!;
    public WebApplicationFactory<Trilha.Tests.Program> factory = null!;
    public TrilhaBuilder<PurchasingDb> t = null!;
    public PurchasingDb db = null!;
    public Order order = null!;
    public DbConnection connection = null!;
    public DbTransaction transaction = null!;
    public TrilhaOutbox outbox = null!;
    public TrilhaOperator operations = null!;
    public TrilhaTester tester = null!;
    public CancellationToken ct = default;
    public string connectionString = "",
        userId = "";
    public Dictionary<string, string> tenantDatabases = [];
    public Uri brokerUri = null!;
    public int id = 1;
}

internal sealed record ReportDue(DateTimeOffset At);

internal sealed class WriteReport : IMessageHandler<ReportDue>
{
    public Task HandleAsync(ReportDue message, MessageContext context, CancellationToken cancellationToken) =>
        Task.CompletedTask;
}

internal interface IDomainEvent : MediatR.INotification;

internal sealed record OrderApproved(int OrderId, decimal Total) : IDomainEvent, IHasUser
{
    public string? UserId { get; set; }
}

internal sealed record OrderOverdue(int OrderId);

internal sealed record OrderPlaced(int OrderId, decimal Total);

internal sealed record OrderStarted(Order Order);

internal sealed record OrderSnapshot(int OrderId, decimal Total);

internal abstract class AggregateRoot
{
    private readonly List<IDomainEvent> events = [];

    [NotMapped]
    public IReadOnlyList<IDomainEvent> DomainEvents => events;

    public void ClearDomainEvents() => events.Clear();

    protected void Raise(IDomainEvent raised) => events.Add(raised);
}

internal sealed class Order : AggregateRoot
{
    public int Id { get; init; }
    public decimal Total { get; init; }
    public bool IsApproved { get; private set; }

    [ConcurrencyCheck]
    public int Version { get; private set; }

    public void Approve()
    {
        (IsApproved, Version) = (true, Version + 1);
        Raise(new OrderApproved(Id, Total));
    }
}

internal sealed class PurchasingDb(DbContextOptions<PurchasingDb> options) : DbContext(options)
{
    public DbSet<Order> Orders => Set<Order>();
}

internal abstract class UpdateForecast : IMessageHandler<OrderApproved>
{
    public abstract Task HandleAsync(OrderApproved message, MessageContext context, CancellationToken ct);
}

internal sealed class BudgetDb(DbContextOptions<BudgetDb> options) : DbContext(options)
{
    public DbSet<Budget> Budgets => Set<Budget>();
}

internal sealed class CurrentTenant
{
    public string? Id { get; set; }
}

internal sealed class CurrentUser
{
    public string? Id { get; set; }
}

internal abstract class ErpClient
{
    public abstract Task PostAsync(OrderPlaced order, Guid idempotencyKey, CancellationToken ct);
}

internal abstract class DomainException : Exception
{
    public abstract string Code { get; }
}
