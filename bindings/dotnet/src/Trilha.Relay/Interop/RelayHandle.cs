using System.Collections.Concurrent;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using Microsoft.Extensions.Logging;
using Microsoft.Win32.SafeHandles;

namespace Trilha;

internal sealed record Failure(
    string Text,
    string? Code = null,
    Native.Outcome Outcome = default,
    bool Permanent = false,
    TimeSpan? RetryAfter = null,
    FailureCause? Cause = null
);

/// <summary>What the C library reports.</summary>
internal abstract record RelayItem
{
    public sealed record Offered(ulong Id, int Token, MessageContext Message) : RelayItem;

    /// <summary>The handler should stop, and its result still counts.</summary>
    public sealed record Overdue(ulong Id) : RelayItem;

    /// <summary>The handler should stop, and the message will come again.</summary>
    public sealed record Abandoned(ulong Id) : RelayItem;

    /// <summary>The relay claims nothing more, and must be replaced after another declaration.</summary>
    public sealed record Stale(int Token) : RelayItem;

    public sealed record Logged(LogLevel Level, Diagnostic Diagnostic) : RelayItem;

    public sealed record Ended(string Schema, TrilhaException Error) : RelayItem;
}

/// <summary>A trilha_async handle. A handler or a request may outlive it, so their calls do nothing once it is closed.</summary>
internal sealed unsafe class RelayHandle() : SafeHandleZeroOrMinusOneIsInvalid(ownsHandle: true)
{
    private readonly ConcurrentDictionary<int, string> schemas = []; // by token

    public static RelayHandle Open()
    {
        Native.Error error = default;
        Native.AsyncOptions options = new()
        {
            diagnostics = 1,
            level = Native.LevelInfo,
            explicit_begin = 1,
        };
        try
        {
            Check(Native.trilha_async_open_without_log(&options, out var opened, &error), &error);
            return opened;
        }
        catch (Exception missing) when (missing is DllNotFoundException or BadImageFormatException)
        {
            throw Unsupported(missing);
        }
    }

    /// <summary>Throws what <see cref="StartRelay"/> would for a wrong setting, and connects to nothing.</summary>
    public static void CheckSettings(IEnumerable<RelayArguments> relays)
    {
        // A handle that has shut down checks the settings, and only then refuses to start.
        using var closed = Open();
        closed.Shutdown(TimeSpan.Zero);
        foreach (var relay in relays)
        {
            try
            {
                closed.StartRelay(relay, token: 0);
            }
            catch (TrilhaException error) when (error.Code == "ASYNC_CLOSED")
            {
                // Its settings are valid.
            }
        }
    }

    /// <summary>Runs a job on an outbox, which needs no handle, and blocks.</summary>
    public static TResult CallWithoutRelay<TResult>(string job, object arguments)
    {
        using RelayHandle none = new();
        try
        {
            return none.Call<TResult>(job, arguments);
        }
        catch (Exception missing) when (missing is DllNotFoundException or BadImageFormatException)
        {
            throw Unsupported(missing);
        }
    }

    /// <summary>Makes a text's commands run under dotnet, and gives its options their names in .NET. It does not block.</summary>
    public static string CompleteAdvice(string text, string? schema = null, string? code = null)
    {
        using RelayHandle none = new();
        Native.Error error = default;
        var arguments = JsonSerializer.Serialize(
            new
            {
                text,
                schema,
                code,
                host = "dotnet",
            }
        );
        return Native.trilha_async_call(none, "completeAdvice", arguments, 0, 0, out var json, &error) == 0
            ? TakeJson<JsonElement>(json).GetProperty("text").GetString()!
            : text;
    }

    public static void SetPassword(string connectionString, string password)
    {
        Native.Error error = default;
        Check(Native.trilha_password_set(connectionString, password, &error), &error);
    }

    /// <summary>The relay's deliveries carry the token.</summary>
    public long StartRelay(RelayArguments arguments, int token)
    {
        schemas[token] = arguments.Schema;
        Native.Error error = default;
        Check(
            Native.trilha_async_start_relay(
                this,
                JsonSerializer.Serialize(arguments, JsonSerializerOptions.Web),
                (ulong)token,
                out var id,
                &error
            ),
            &error
        );
        return id;
    }

    /// <summary>Runs a job, and blocks.</summary>
    public TResult Call<TResult>(string job, object arguments)
    {
        Native.Error error = default;
        Check(
            Native.trilha_async_call(
                this,
                job,
                JsonSerializer.Serialize(arguments, JsonSerializerOptions.Web),
                0,
                0,
                out var json,
                &error
            ),
            &error
        );
        return TakeJson<TResult>(json);
    }

    /// <summary>Its running handlers finish.</summary>
    public void Stop(long relay) => IfOpen(() => _ = Native.trilha_async_stop(this, relay, null));

    public void Wake(long relay) => IfOpen(() => Native.trilha_async_wake_relay(this, relay));

    public LaneReservation? Reserve(long relay, string destination, string messageId)
    {
        const int OwnerSize = 64;
        LaneReservation? lane = null;
        IfOpen(() =>
        {
            var owner = stackalloc byte[OwnerSize];
            var leaseMs = Native.trilha_async_reserve_lane(this, relay, destination, messageId, owner, OwnerSize);
            if (leaseMs > 0)
                lane = new(relay, destination, messageId, Marshal.PtrToStringUTF8((nint)owner)!, leaseMs);
        });
        return lane;
    }

    public void EndReservation(
        LaneReservation lane,
        string? report,
        string? message,
        bool mayBeLeased,
        bool isCommitted
    ) =>
        IfOpen(() =>
            Native.trilha_async_end_reservation(
                this,
                lane.Relay,
                lane.Destination,
                lane.MessageId,
                report,
                message,
                mayBeLeased,
                isCommitted
            )
        );

    public void Shutdown(TimeSpan drain) =>
        IfOpen(() => Native.trilha_async_shutdown(this, (uint)drain.TotalMilliseconds));

    public void NoteCrash() => IfOpen(() => Native.trilha_async_note_crash(this));

    public void NoteSettled(ulong delivery, bool isConfirmed) =>
        IfOpen(() => Native.trilha_async_note_settled(this, delivery, isConfirmed));

    public void Withdraw(ulong delivery) => IfOpen(() => _ = Native.trilha_async_withdraw(this, delivery, null));

    /// <summary>Starts the handler's time limit. False means that the delivery is over.</summary>
    public bool Begin(ulong delivery, bool unlimited, long? timeoutMs = null)
    {
        var begun = false;
        IfOpen(() =>
            begun = Native.trilha_async_begin(this, delivery, unlimited ? 0 : (int?)timeoutMs ?? -1, null, null) == 0
        );
        return begun;
    }

    /// <summary>Reports a handler's end. Null is a success.</summary>
    public void Acknowledge(ulong delivery, Failure? failure) =>
        IfOpen(() =>
        {
            byte[] text = Encoding.UTF8.GetBytes(failure?.Text ?? ""),
                code = Encoding.UTF8.GetBytes(failure?.Code ?? ""),
                type = Encoding.UTF8.GetBytes(failure?.Cause?.Class ?? ""),
                location = Encoding.UTF8.GetBytes(failure?.Cause?.Location ?? "");
            fixed (
                byte* textData = text,
                    codeData = code,
                    typeData = type,
                    locationData = location
            )
            {
                Native.AsyncFailure report = new()
                {
                    message = new() { data = textData, size = text.Length },
                    code = new() { data = codeData, size = code.Length },
                    permanent = Convert.ToByte(failure?.Permanent == true),
                    retry_after_ms = Math.Max(0, (long?)failure?.RetryAfter?.TotalMilliseconds ?? 0),
                    outcome = failure?.Outcome ?? default,
                    error_class = new() { data = typeData, size = type.Length },
                    error_location = new() { data = locationData, size = location.Length },
                };
                _ = Native.trilha_async_ack(this, delivery, failure is null ? null : &report, null);
            }
        });

    /// <summary>Passes on every item, and blocks until the shutdown is complete.</summary>
    public void Pump(ThreadPoolProbe probe, Action<RelayItem> take)
    {
        for (var closed = false; !closed; )
        {
            _ = Native.trilha_async_wait(this, Timeout.Infinite);
            probe.AwaitPool();
            var first = Native.trilha_async_take(this, 0);
            for (var item = first; item != null; item = item->next)
            {
                closed |= item->kind == Native.Kind.Closed;
                if (Copy(item) is { } copy)
                    take(copy);
            }
            Native.trilha_async_items_free(first);
        }
    }

    protected override bool ReleaseHandle()
    {
        Native.trilha_async_close(handle);
        return true;
    }

    private static PlatformNotSupportedException Unsupported(Exception missing) =>
        new(
            $"Trilha's relay cannot load its library for {RuntimeInformation.RuntimeIdentifier}. {LoadAdvice.ForThisProcess} "
                + "In tests, AddTrilhaTesting() needs no library.",
            missing
        );

    private static void IfOpen(Action call)
    {
        try
        {
            call();
        }
        catch (ObjectDisposedException)
        {
            // The shutdown has given the deliveries back.
        }
    }

    private static void Check(int status, Native.Error* error)
    {
        if (status != 0)
            throw ToException(error);
    }

    private static TrilhaException ToException(Native.Error* error) =>
        new(
            Marshal.PtrToStringUTF8((nint)error->code)!,
            CompleteAdvice(
                Marshal.PtrToStringUTF8((nint)error->text)!,
                code: Marshal.PtrToStringUTF8((nint)error->code)
            ),
            isTransient: error->retriable != 0
        );

    private static T TakeJson<T>(nint json)
    {
        var text = Marshal.PtrToStringUTF8(json) ?? throw new InsufficientMemoryException();
        Native.trilha_free(json);
        return JsonSerializer.Deserialize<T>(text, JsonSerializerOptions.Web)!;
    }

    private static MessageContext Copy(Native.AsyncItem* item, string schema)
    {
        var envelope = item->envelope;
        var occurredAt = DateTimeOffset.Parse(envelope->occurred_at.ToString(), CultureInfo.InvariantCulture);
        var enqueuedAt = DateTimeOffset.UnixEpoch.AddTicks(envelope->enqueued_at_us * TimeSpan.TicksPerMicrosecond);
        return new()
        {
            MessageId = Guid.Parse(envelope->message_id.Bytes),
            Name = envelope->message_type.ToString(),
            Version = envelope->version.ToString(),
            Origin = envelope->origin.ToString(),
            Destination = envelope->destination.ToString(),
            TenantId = envelope->tenant_id.ToString(),
            CompanyId = envelope->company_id.OrNull,
            Aggregate = new(envelope->aggregate_type.ToString(), envelope->aggregate_key.ToString()),
            Sequence = envelope->aggregate_sequence,
            PreviousSequence = envelope->previous_sequence,
            CorrelationId = Guid.Parse(envelope->correlation_id.Bytes),
            CausationId = envelope->causation_id.size == 0 ? null : Guid.Parse(envelope->causation_id.Bytes),
            TraceParent = envelope->traceparent.OrNull,
            OccurredAt = occurredAt,
            // A delayed message occurs when it is due, and another one at its enqueue.
            IsDelayed = occurredAt > enqueuedAt,
            Attempt = int.CreateSaturating(envelope->attempt),
            Revision = int.CreateSaturating(envelope->revision),
            Credential = envelope->credential.OrNull,
            Payload = envelope->payload.Bytes.ToArray(),
            Source = schema,
            ReadFrom = Marshal.PtrToStringUTF8(Native.trilha_async_item_source(item)),
            Lease = Marshal.PtrToStringUTF8(item->lease) is { } lease ? new(schema, lease) : null,
            Elsewhere = Marshal.PtrToStringUTF8(item->elsewhere)?.Split('\n') ?? [],
        };
    }

    private RelayItem? Copy(Native.AsyncItem* item) =>
        item->kind switch
        {
            Native.Kind.Delivery => new RelayItem.Offered(
                item->delivery,
                (int)item->token,
                Copy(item, schemas[(int)item->token])
            ),
            Native.Kind.Overdue => new RelayItem.Overdue(item->delivery),
            Native.Kind.Abandoned => new RelayItem.Abandoned(item->delivery),
            Native.Kind.Stale => new RelayItem.Stale((int)item->token),
            Native.Kind.Diagnostic => new RelayItem.Logged(
                LogLevel.Debug + *item->diagnostic,
                TakeJson<Diagnostic>(Native.trilha_diagnostic_to_json(item->diagnostic))
            ),
            Native.Kind.Ended when item->error != null => new RelayItem.Ended(
                schemas[(int)item->token],
                ToException(item->error)
            ),
            _ => null,
        };
}
