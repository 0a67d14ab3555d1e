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
    public Uri brokerUri = null!;
    public int id = 1;
}

internal interface IDomainEvent : MediatR.INotification;

internal sealed record OrderApproved(int OrderId, decimal Total) : IDomainEvent;

internal sealed record OrderOverdue(int OrderId);

internal sealed record OrderPlaced(int OrderId, decimal Total);

internal sealed record OrderStarted(Order Order);

internal abstract class AggregateRoot
{
    public abstract IReadOnlyList<IDomainEvent> DomainEvents { get; }
    public abstract void ClearDomainEvents();
}

internal abstract class Order : AggregateRoot
{
    public int Id { get; }
    public decimal Total { get; }
    public abstract void Approve();
}

internal sealed class PurchasingDb(DbContextOptions<PurchasingDb> options) : DbContext(options)
{
    public DbSet<Order> Orders => Set<Order>();

    protected override void OnModelCreating(ModelBuilder modelBuilder) => modelBuilder.Ignore<Order>();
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

internal abstract class ErpClient
{
    public abstract Task PostAsync(OrderPlaced order, Guid idempotencyKey, CancellationToken ct);
}

internal abstract class DomainException : Exception
{
    public abstract string Code { get; }
}
