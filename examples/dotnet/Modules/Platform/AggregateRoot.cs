using System.ComponentModel.DataAnnotations.Schema;

namespace Purchasing;

public abstract class Entity
{
    public Guid Id { get; private set; } = Guid.CreateVersion7();
    public string TenantId { get; private set; } = Caller.Required.TenantId;
}

/// <summary>The application's own base class. It knows nothing of Trilha.</summary>
public abstract class AggregateRoot : Entity
{
    private readonly List<INotification> events = [];

    [NotMapped]
    public IReadOnlyCollection<INotification> DomainEvents => events;

    public void ClearDomainEvents() => events.Clear();

    protected void AddDomainEvent(INotification raised) => events.Add(raised);
}

public sealed class DomainException(string code, string message) : Exception(message)
{
    public string Code => code;
}
