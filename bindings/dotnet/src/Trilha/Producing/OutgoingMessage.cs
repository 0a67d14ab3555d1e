using System.Collections;
using System.Diagnostics;
using System.Text;
using System.Text.Json;

namespace Trilha;

/// <summary>What a message takes from its options and surroundings at the moment of its enqueue.</summary>
internal sealed record MessageHeaders(
    string TenantId,
    string? CompanyId,
    Guid CorrelationId,
    Guid? CausationId,
    string? TraceParent,
    DateTimeOffset? DueAt,
    string? DelayKey
)
{
    public const string DefaultTenant = "default";

    /// <summary>Of a schedule's occurrence.</summary>
    public DateTimeOffset? ScheduledAt { get; init; }

    public static MessageHeaders Capture(ModuleDefinition module, object context, EnqueueOptions? options)
    {
        if (options is { DelayKey: not null, DueAt: null })
            throw new ArgumentException("DelayKey needs DueAt.", nameof(options));
        var cause = Delivery.Current?.Context;
        var activity = Activity.Current is { IdFormat: ActivityIdFormat.W3C } current ? current : null;
        var tenant = RequireTenant(module, context, options?.TenantId);
        return new(
            tenant,
            options?.CompanyId
                ?? FindCompany(module, context, tenant)
                ?? (cause?.Tenant == tenant ? cause.CompanyId : null),
            options?.CorrelationId
                ?? cause?.CorrelationId
                ?? (activity is null ? Guid.NewGuid() : Guid.Parse(activity.TraceId.ToHexString())),
            cause?.MessageId,
            activity?.Id,
            options?.DueAt,
            options?.DelayKey is { Length: > 0 } key ? module.Qualify(key) : options?.DelayKey
        );
    }

    public static string? FindTenant(ModuleDefinition module, object context) =>
        module.Tenant?.Invoke(context) is { } own && !string.IsNullOrWhiteSpace(own)
            ? TenantCheck.Current?.TenantOfMessages(module, context) ?? own
            : Delivery.Current?.Context.Tenant ?? (module.Tenant is null ? DefaultTenant : null);

    // A company belongs to its tenant, so the context's company does not go with a message for another one.
    private static string? FindCompany(ModuleDefinition module, object context, string tenant) =>
        module.Company?.Invoke(context) is { } own
        && !string.IsNullOrWhiteSpace(own)
        && (module.Tenant is null || FindTenant(module, context) == tenant)
            ? own
            : null;

    public static string RequireTenant(ModuleDefinition module, object context, string? given) =>
        given
        ?? FindTenant(module, context)
        ?? throw new TrilhaException(
            "TENANT_MISSING",
            $"TenantFrom of the module \"{module.Name}\" gave no tenant. Set the context's tenant first, or pass EnqueueOptions.TenantId; for an audit entry, call WithTenant."
        );
}

/// <summary>A message as it is written to the outbox.</summary>
internal sealed record OutgoingMessage(
    Guid Id,
    MessageDefinition Definition,
    AggregateKey Aggregate,
    MessageHeaders Headers,
    string Payload
)
{
    private const int PayloadBytesMax = 1024 * 1024;

    /// <summary>The object itself if it is a message, followed by what the mappers make of it.</summary>
    public static IEnumerable<OutgoingMessage> From(
        ModuleDefinition module,
        object raised,
        AggregateKey aggregate,
        MessageHeaders headers
    )
    {
        List<object> messages = module.FindMessage(raised.GetType()) is null ? [] : [raised];
        foreach (var mapper in module.Mappers.Where(mapper => mapper.Event.IsInstanceOfType(raised)))
        {
            if (mapper.Map(raised) is not { } mapped)
                continue;
            var results =
                mapped is IEnumerable several && module.FindMessage(mapped.GetType()) is null
                    ? several.OfType<object>()
                    : [mapped];
            foreach (var result in results)
            {
                var type = result.GetType();
                // A mapper of a base class may pass on the events that are messages already.
                if (
                    mapper.Event != type
                    && messages is [var own, ..]
                    && ReferenceEquals(own, raised)
                    && ReferenceEquals(result, raised)
                )
                    continue;
                if (type == raised.GetType())
                {
                    throw new InvalidOperationException(
                        $"Map cannot return {type.Name}, which is the class of its event. Map only adds messages, so it cannot change or hold back that one. "
                            + "Raise an event of a class that is not a Message, and map it to the message."
                    );
                }
                messages.Add(result);
            }
        }
        if (messages.Count > 1 && headers.DelayKey is not null)
        {
            throw new InvalidOperationException(
                $"{raised.GetType().Name} is mapped to several messages, which would replace each other under one DelayKey. Enqueue each with its own key."
            );
        }
        return messages.ConvertAll(message => Serialize(module, message, aggregate, headers));
    }

    public static OutgoingMessage Serialize(
        ModuleDefinition module,
        object message,
        AggregateKey aggregate,
        MessageHeaders headers
    )
    {
        var definition = module.FindMessage(message.GetType()) ?? throw module.Undeclared(message.GetType());
        var payload = JsonSerializer.Serialize(message, definition.Type, module.Json);
        var bytes = Encoding.UTF8.GetByteCount(payload);
        if (bytes > PayloadBytesMax)
        {
            throw new TrilhaException(
                "PAYLOAD_TOO_LARGE",
                $"{definition.Name} has {bytes} bytes as JSON, and the limit is {PayloadBytesMax}. Store the content elsewhere, and send its key."
            );
        }
        module.Checks.Check(message, definition, payload);
        return new(Guid.CreateVersion7(), definition, aggregate, headers, payload);
    }
}
