using System.Globalization;

namespace Trilha;

/// <summary>A module's recurring message.</summary>
internal sealed record ScheduleDefinition(
    ModuleDefinition Module,
    string Name,
    CronTimes Times,
    Type Message,
    Func<DateTimeOffset, object> Create,
    string? TenantId
)
{
    public string StoredName => Module.Qualify(Name);

    /// <summary>Refuses at the start what would otherwise fail at the first occurrence.</summary>
    public static void Check(IEnumerable<ScheduleDefinition> all)
    {
        HashSet<string> names = [];
        foreach (var each in all)
        {
            if (!names.Add(each.Name))
                throw new InvalidOperationException($"Two schedules have the name \"{each.Name}\". Give each its own.");
            if (each.Module.FindMessage(each.Message) is null)
                throw each.Module.Undeclared(each.Message);
            if (each.TenantId is null ? each.Module.Tenant is not null : each.TenantId.Trim().Length is 0 or > 255)
            {
                throw new InvalidOperationException(
                    $"The schedule \"{each.Name}\" needs a tenantId of 1 to 255 characters, because TenantFrom has no context at an occurrence. "
                        + "For work in every tenant, let its handler enqueue a message for each."
                );
            }
        }
    }

    /// <summary>With the aggregate that the C library gives an occurrence.</summary>
    public OutgoingMessage MessageAt(DateTimeOffset at) =>
        OutgoingMessage.Serialize(
            Module,
            Create(at) ?? throw new InvalidOperationException($"The schedule \"{Name}\" returned no message."),
            new("trilha.schedule", string.Create(CultureInfo.InvariantCulture, $"{StoredName}/{at.UtcDateTime:s}Z")),
            new(TenantId ?? MessageHeaders.DefaultTenant, null, Guid.NewGuid(), null, null, null, null)
            {
                ScheduledAt = at,
            }
        );
}
