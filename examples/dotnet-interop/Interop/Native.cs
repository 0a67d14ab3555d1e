using System.Runtime.InteropServices;

namespace Invoices;

/// <summary>The declarations of include/trilha that this program uses, with their C names. A C bool is a byte.</summary>
internal static unsafe partial class Native
{
    public const int LevelInfo = 1,
        GuaranteeDurable = 2;
    private const string Library = "trilha";

    public enum Kind
    {
        Delivery = 2,
        Abandoned = 3,
        Diagnostic = 4,
        Ended = 5,
        Closed = 6,
    }

    public enum Outcome
    {
        MessageFailed = 0,
        DestinationDown = 1,
    }

    [StructLayout(LayoutKind.Sequential)]
    public struct Text
    {
        public nint data,
            size;
        public readonly ReadOnlySpan<byte> Bytes => new((void*)data, (int)size);
    }

    [StructLayout(LayoutKind.Sequential)]
    public struct Error
    {
        public int status;
        public byte retriable;
        public int os_errno;
        public fixed byte sqlstate[6],
            code[48],
            text[1024];
    }

    [StructLayout(LayoutKind.Sequential)]
    public struct Diagnostic
    {
        public int level;
        public nint name,
            message,
            fields,
            field_count;
    }

    [StructLayout(LayoutKind.Sequential)]
    public struct Diagnostics
    {
        public nint emit,
            user;
    }

    [StructLayout(LayoutKind.Sequential)]
    public struct AsyncOptions
    {
        public nint size,
            publishes_max,
            publish_bytes_max,
            deliveries_max,
            delivery_bytes_max;
        public byte diagnostics;
        public int level;
        public Text keys;
        public nint lookup,
            lookup_user;
        public byte explicit_begin;
    }

    [StructLayout(LayoutKind.Sequential)]
    public struct AsyncItem
    {
        public nint size;
        public AsyncItem* next;
        public Kind kind;
        public ulong token;
        public nint result;
        public Error* error;
        public Diagnostic* diagnostic;
        public ulong delivery,
            queue;
        public nint colonia,
            events,
            event_count;
        public Envelope* envelope;
    }

    [StructLayout(LayoutKind.Sequential)]
    public struct AsyncFailure
    {
        public nint size;
        public Text message,
            stack,
            code;
        public byte permanent;
        public long retry_after_ms;
        public Outcome outcome;
    }

    [StructLayout(LayoutKind.Sequential)]
    public struct Envelope
    {
        public Text destination,
            message_id,
            tenant_id,
            company_id,
            aggregate_type,
            aggregate_key;
        public long aggregate_sequence,
            previous_sequence;
        public Text message_type,
            version,
            origin,
            correlation_id,
            causation_id,
            traceparent,
            occurred_at,
            payload;
        public long revision,
            attempt;
        public uint timeout_ms;
        public Text credential;
        public long enqueued_at_us;
    }

    [StructLayout(LayoutKind.Sequential)]
    public struct Transport
    {
        public Text destination;
        public nint send,
            user;
        public uint at_once;
        public nint begin,
            capacity;
        public int guarantee;
        public nint holding,
            because,
            send_batch;
        public uint batch_max;
    }

    [StructLayout(LayoutKind.Sequential)]
    public struct OutboxOptions
    {
        public nint url,
            schema;
        public uint lock_timeout_ms;
        public Diagnostics diagnostics;
    }

    [StructLayout(LayoutKind.Sequential)]
    public struct RelayOptions
    {
        public OutboxOptions outbox;
        public Transport* transports;
        public nint transport_count;
        public uint workers,
            lanes,
            run,
            tenant_quota,
            timeout_ms,
            margin_ms,
            lease_ms,
            backoff_ms,
            backoff_max_ms,
            attempts_max,
            scan_ms;
        public long inbox_retention_ms,
            restore_window_ms;
        public byte once;
        public nint credential;
    }

    [LibraryImport(Library, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int trilha_password_set(string url, string password, ref Error error);

    [LibraryImport(Library, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int trilha_async_call(
        nint handle,
        string job,
        string arguments,
        nint part,
        nint user,
        out nint json,
        ref Error error
    );

    [LibraryImport(Library)]
    public static partial int trilha_async_open_without_log(AsyncOptions* options, out Relay handle, ref Error error);

    [LibraryImport(Library)]
    public static partial Diagnostics trilha_async_diagnostics(Relay handle);

    [LibraryImport(Library)]
    public static partial int trilha_async_transport(Relay handle, ulong token, Transport* transport, ref Error error);

    [LibraryImport(Library)]
    public static partial int trilha_relay_new(RelayOptions* options, out nint relay, ref Error error);

    [LibraryImport(Library)]
    public static partial int trilha_async_relay(Relay handle, nint relay, ulong token, out long id, ref Error error);

    [LibraryImport(Library)]
    public static partial byte trilha_async_wait(Relay handle, int timeoutMs);

    [LibraryImport(Library)]
    public static partial AsyncItem* trilha_async_take(Relay handle, nint max);

    [LibraryImport(Library)]
    public static partial void trilha_async_items_free(AsyncItem* first);

    [LibraryImport(Library)]
    public static partial int trilha_async_ack(Relay handle, ulong delivery, AsyncFailure* failure, Error* error);

    [LibraryImport(Library)]
    public static partial void trilha_async_shutdown(Relay handle, uint timeoutMs);

    [LibraryImport(Library)]
    public static partial void trilha_async_close(nint handle);

    [LibraryImport(Library)]
    public static partial void trilha_relay_free(nint relay);

    [LibraryImport(Library)]
    public static partial nint trilha_diagnostic_to_json(Diagnostic* diagnostic);

    [LibraryImport(Library)]
    public static partial void trilha_free(nint memory);

    public static void Check(int status, in Error error)
    {
        if (status != 0)
            throw ToException(error);
    }

    public static TrilhaException ToException(Error error) =>
        new(Marshal.PtrToStringUTF8((nint)error.code) ?? "", Marshal.PtrToStringUTF8((nint)error.text) ?? "");

    /// <summary>Copies and frees a string that libtrilha allocated.</summary>
    public static string TakeString(nint text)
    {
        string copy = Marshal.PtrToStringUTF8(text) ?? "";
        trilha_free(text);
        return copy;
    }
}
