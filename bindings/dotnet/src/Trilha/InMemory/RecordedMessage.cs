using System.Text;

namespace Trilha;

/// <summary>A message that is delivered from memory.</summary>
internal sealed record RecordedMessage(
    ModuleDefinition Module,
    OutgoingMessage Message,
    long Sequence,
    DateTimeOffset WrittenAt
)
{
    /// <summary>The destinations that have handled it.</summary>
    public HashSet<string> Delivered { get; } = [];

    public IEnumerable<string> Destinations =>
        Module.Routes.Where(route => route.Message == Message.Definition.Name).Select(route => route.Destination);

    public bool IsDueBy(DateTimeOffset time) => !(Message.Headers.DueAt > time);

    public bool HasDelayKey(ModuleDefinition module, string tenant, string key) =>
        Module == module && Message.Headers.TenantId == tenant && Message.Headers.DelayKey == key;

    public MessageContext ToContext(string destination)
    {
        var (id, definition, aggregate, headers, payload) = Message;
        return new()
        {
            MessageId = id,
            Name = definition.Name,
            Version = definition.Version,
            Origin = Module.StoredName,
            Destination = destination,
            TenantId = headers.TenantId,
            CompanyId = headers.CompanyId,
            Aggregate = aggregate,
            Sequence = Sequence,
            IsRecorded = true,
            IsDelayed = headers.DueAt > WrittenAt,
            CorrelationId = headers.CorrelationId,
            CausationId = headers.CausationId,
            TraceParent = headers.TraceParent,
            OccurredAt = headers.ScheduledAt ?? headers.DueAt ?? WrittenAt,
            Payload = Encoding.UTF8.GetBytes(payload),
        };
    }
}
