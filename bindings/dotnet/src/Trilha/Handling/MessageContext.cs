using System.Data.Common;
using System.Text.Json;

namespace Trilha;

/// <summary>One delivery of a message. A unit test can create it with only the properties that its handler reads.</summary>
public sealed class MessageContext
{
    private static readonly JsonSerializerOptions DefaultJson = MessageJson.Defaults();

    /// <summary>The message's identity, which is the same in every attempt.</summary>
    public Guid MessageId { get; init; }

    /// <summary>The stored name, such as <c>purchasing.order.approved</c>.</summary>
    public string Name { get; init; } = "";

    /// <summary>The message's semantic version.</summary>
    public string Version { get; init; } = "1.0.0";

    /// <summary>The module that produced it. A renamed module keeps its first name here.</summary>
    public string Origin { get; init; } = "";

    /// <summary>The module or transport that gets it.</summary>
    public string Destination { get; init; } = "";

    /// <summary>The tenant.</summary>
    public string TenantId
    {
        get
        {
            TenantCheck.Current?.NoteRead();
            return Tenant;
        }
        init => Tenant = value;
    }

    /// <summary>A subdivision of the tenant.</summary>
    public string? CompanyId { get; init; }

    /// <summary>The aggregate within which it is ordered.</summary>
    public AggregateKey Aggregate { get; init; } = new("", "");

    /// <summary>Its position among the aggregate's messages. Positions grow, and may have gaps.</summary>
    public long Sequence { get; init; }

    /// <summary>Links the messages of one flow.</summary>
    public Guid CorrelationId { get; init; }

    /// <summary>The message whose handler produced this one.</summary>
    public Guid? CausationId { get; init; }

    /// <summary>When it was enqueued, or when a delayed message was due.</summary>
    public DateTimeOffset OccurredAt { get; init; }

    /// <summary>The attempt's number, from 1. A CloudEvent does not carry it, so it is always 1 behind a webhook or an inbox guard.</summary>
    public int Attempt { get; init; } = 1;

    /// <summary>The payload's revision, which grows when an operator corrects it.</summary>
    public int Revision { get; init; } = 1;

    /// <summary>The service in whose name the relay delivers.</summary>
    public string? Credential { get; init; }

    /// <summary>The stored JSON, in UTF-8.</summary>
    public ReadOnlyMemory<byte> Payload { get; init; }

    /// <summary>The services of this delivery's scope.</summary>
    public IServiceProvider Services
    {
        get =>
            Scope ?? throw new InvalidOperationException("This context has no services. In a unit test, set Services.");
        init => Scope = value;
    }

    /// <summary>The handler's transaction, for Dapper or a second context. Do not commit it or roll it back.</summary>
    /// <exception cref="TrilhaException">On PostgreSQL, the handler names no isolation level.</exception>
    /// <exception cref="InvalidOperationException">Middleware, a transport and the InMemory provider have none.</exception>
    public DbTransaction Transaction
    {
        get
        {
            var open = OpenTransaction
                ?? throw new InvalidOperationException(
                    "Only a running handler on a relational database has a transaction."
                );
            Delivery.Current?.NoteOwnSql();
            return open;
        }
        init => OpenTransaction = value;
    }

    /// <summary>For Trilha's own use, which must not count as the application's.</summary>
    internal string Tenant { get; private init; } = "default";
    internal string Major => field ??= MessageDefinition.MajorOf(Version);
    internal IServiceProvider? Scope { get; set; }
    internal DbTransaction? OpenTransaction { get; set; }
    internal JsonSerializerOptions Json { get; set; } = DefaultJson;
    internal Type? DeclaredType { get; set; }
    internal string Source { get; init; } = "";
    internal long PreviousSequence { get; init; }

    /// <summary>The moves whose handlers get this message at another destination, and the destinations of the handlers to which it is owed. Only a move has a '&gt;'.</summary>
    internal string[] Elsewhere { get; init; } = [];

    /// <summary>The last argument of inbox_check_source, if a relay has read it on PostgreSQL.</summary>
    internal string? ReadFrom { get; init; }

    /// <summary>Whether it was read from memory, so that its sequence is not an outbox's.</summary>
    internal bool IsRecorded { get; init; }

    /// <summary>Whether it was due later than its enqueue.</summary>
    internal bool IsDelayed { get; init; }

    /// <summary>Its lane's lease, if this process has just saved it. No inbox has it then.</summary>
    internal SavedLease? Lease { get; init; }

    /// <summary>The connection string of the database whose inbox lacked it when an earlier delivery asked.</summary>
    internal string? LackingIn { get; set; }
    internal string? TraceParent { get; set; }

    /// <summary>Reads the payload. For a base class, an interface or <c>object</c>, it returns the class that the producer declares, if that module is in this process.</summary>
    /// <exception cref="MessageRejectedException">It does not fit the type.</exception>
    public TMessage Read<TMessage>() =>
        (TMessage)Read(DeclaredType?.IsAssignableTo(typeof(TMessage)) == true ? DeclaredType : typeof(TMessage), Json);

    /// <summary>Returns the payload with its identity, tenant, order and trace, as JSON of the media type <c>application/cloudevents+json</c>. A transport sends it to an <see cref="IInboxGuard"/>.</summary>
    /// <exception cref="InvalidOperationException">You created this context, and it lacks its id, name, origin, aggregate or JSON payload.</exception>
    public byte[] ToCloudEvent() => CloudEvent.Write(this);

    internal object Read(Type type, JsonSerializerOptions options)
    {
        var message = Deserialize(type, options);
        PayloadNames.Check(Payload.Span, options.GetTypeInfo(type));
        return message;
    }

    private object Deserialize(Type type, JsonSerializerOptions options)
    {
        try
        {
            return EnumNames.Deserialize(Payload.Span, type, options)
                ?? throw new JsonException("The payload was read as null.");
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            throw new MessageRejectedException(
                $"The payload cannot be read as {type.Name}. Change the type or correct the payload, then retry the dead letter.",
                error
            )
            {
                Code = "MESSAGE_UNREADABLE",
            };
        }
    }
}
