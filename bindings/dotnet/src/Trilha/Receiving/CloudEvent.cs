using System.Globalization;
using System.Text.Json;

namespace Trilha;

/// <summary>Reads and writes a message as a structured CloudEvent, in the form that Trilha's webhooks send.</summary>
internal static class CloudEvent
{
    /// <summary>The largest payload, and room for its attributes.</summary>
    public const int BytesMax = (1024 + 64) * 1024;

    private const int NameCharactersMax = 255;
    private static readonly JsonReaderOptions AnyDepth = new() { MaxDepth = int.MaxValue };

    public static byte[] Write(MessageContext message)
    {
        CheckComplete(message);
        using MemoryStream body = new();
        using (Utf8JsonWriter writer = new(body))
        {
            writer.WriteStartObject();
            foreach (var (name, value) in AttributesOf(message).Where(each => each.Value is not null))
                writer.WriteString(name, value);
            // Byte for byte, because an inbox compares digests.
            writer.WritePropertyName("data");
            writer.WriteRawValue(message.Payload.Span, skipInputValidation: true);
            writer.WriteEndObject();
        }
        return body.ToArray();
    }

    /// <exception cref="FormatException">Its message quotes nothing of the body.</exception>
    public static MessageContext Read(byte[] body, string destination, Func<string, string> schemaOfOrigin)
    {
        if (body.Length > BytesMax)
            throw new FormatException($"The body may have at most {BytesMax} bytes.");
        var (attributes, payload) = Split(body);
        var origin = Uri.UnescapeDataString(Required("source"));
        return new()
        {
            MessageId = Optional<Guid>("id") ?? throw Fault("id"),
            Name = Required("type"),
            Version = Uri.UnescapeDataString(Required("dataschema").Split(':')[^1]),
            Origin = origin,
            Source = schemaOfOrigin(origin),
            Destination = destination,
            TenantId = Required("tenantid"),
            CompanyId = attributes.GetValueOrDefault("companyid"),
            Aggregate = new(Required("aggregatetype"), Required("subject")),
            Sequence = Optional<long>("sequence") ?? throw Fault("sequence"),
            PreviousSequence = Optional<long>("previoussequence") ?? throw Fault("previoussequence"),
            Revision = Optional<int>("revision") ?? 1,
            CorrelationId = Optional<Guid>("correlationid") ?? throw Fault("correlationid"),
            CausationId = Optional<Guid>("causationid"),
            TraceParent = attributes.GetValueOrDefault("traceparent"),
            OccurredAt = Optional<DateTimeOffset>("time") ?? throw Fault("time"),
            Payload = payload,
        };

        string Required(string name) =>
            attributes.GetValueOrDefault(name) is { Length: > 0 } value ? value : throw Fault(name);

        T? Optional<T>(string name)
            where T : struct, IParsable<T> =>
            !attributes.TryGetValue(name, out var text) ? null
            : T.TryParse(text, CultureInfo.InvariantCulture, out var value) ? value
            : throw Fault(name);
    }

    /// <summary>Refuses what the inbox cannot store, so that the sender does not take it for a failure of the receiver.</summary>
    public static void CheckInboxKey(MessageContext message, bool ordered)
    {
        CheckName("tenantid", message.TenantId);
        if (!ordered)
            return;
        CheckName("aggregatetype", $"{message.Source}.{message.Aggregate.Type}");
        CheckName("subject", message.Aggregate.Key);
        if (message.PreviousSequence < 0 || message.Sequence <= message.PreviousSequence)
            throw Fault("sequence");
    }

    private static (string Name, string? Value)[] AttributesOf(MessageContext message) =>
        [
            ("specversion", "1.0"),
            ("id", message.MessageId.ToString()),
            ("source", Uri.EscapeDataString(message.Origin)),
            ("type", message.Name),
            ("time", message.OccurredAt.UtcDateTime.ToString("O", CultureInfo.InvariantCulture)),
            ("datacontenttype", "application/json"),
            ("dataschema", $"urn:trilha:{Uri.EscapeDataString(message.Name)}:{Uri.EscapeDataString(message.Version)}"),
            ("subject", message.Aggregate.Key),
            ("aggregatetype", message.Aggregate.Type),
            ("sequence", message.Sequence.ToString(CultureInfo.InvariantCulture)),
            ("previoussequence", message.PreviousSequence.ToString(CultureInfo.InvariantCulture)),
            ("revision", message.Revision.ToString(CultureInfo.InvariantCulture)),
            ("correlationid", message.CorrelationId.ToString()),
            ("causationid", message.CausationId?.ToString()),
            ("tenantid", message.Tenant),
            ("companyid", message.CompanyId),
            ("traceparent", message.TraceParent),
        ];

    // An application may have created the context. Without an id, its messages would count as each other's duplicates.
    private static void CheckComplete(MessageContext message)
    {
        string[] names = [message.Name, message.Origin, message.Aggregate.Type, message.Aggregate.Key];
        if (message.MessageId == Guid.Empty || names.Any(string.IsNullOrEmpty) || !IsOneValue(message.Payload.Span))
            throw new InvalidOperationException(
                "ToCloudEvent needs MessageId, Name, Origin, Aggregate, and a Payload of JSON."
            );
    }

    private static bool IsOneValue(ReadOnlySpan<byte> json)
    {
        try
        {
            Utf8JsonReader reader = new(json, AnyDepth);
            return reader.Read() && reader.TrySkip() && !reader.Read();
        }
        catch (JsonException)
        {
            return false;
        }
    }

    private static void CheckName(string attribute, string value)
    {
        if (value.EnumerateRunes().Count() > NameCharactersMax || value.Contains('\0', StringComparison.Ordinal))
            throw Fault(attribute);
    }

    private static FormatException Fault(string name) =>
        new($"The CloudEvent's \"{name}\" is missing or malformed. This inbox takes the messages of a Trilha outbox.");

    // The payload keeps the white space around it. Otherwise the same message from a relay would be a conflict.
    private static (Dictionary<string, string> Attributes, ReadOnlyMemory<byte> Payload) Split(byte[] body)
    {
        Dictionary<string, string> attributes = [];
        ReadOnlyMemory<byte> payload = default;
        try
        {
            Utf8JsonReader reader = new(body, AnyDepth);
            for (reader.Read(); reader.Read() && reader.TokenType == JsonTokenType.PropertyName; )
            {
                var (name, start) = (reader.GetString()!, (int)reader.BytesConsumed);
                reader.Skip();
                var end = (int)reader.BytesConsumed;
                if (name == "data")
                    payload = body.AsMemory(start..(end + Math.Max(0, body.AsSpan(end).IndexOfAnyExcept(" \t\r\n"u8))));
                else if (reader.TokenType == JsonTokenType.String)
                    attributes[name] = reader.GetString()!;
            }
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            throw new FormatException("The body is not JSON in UTF-8.");
        }
        return payload.IsEmpty ? throw Fault("data") : (attributes, payload);
    }
}
