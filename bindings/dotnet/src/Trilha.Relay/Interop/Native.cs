using System.Runtime.InteropServices;
using System.Text;

namespace Trilha;

/// <summary>The declarations of include/trilha that the relay uses, with their C names. A C bool is a byte.</summary>
internal static unsafe partial class Native
{
    public const int LevelInfo = 1;

    // Not "trilha": where file names ignore case, that would find the managed Trilha.dll.
    private const string Library = "libtrilha";

    public enum Kind
    {
        Delivery = 2,
        Abandoned = 3,
        Diagnostic = 4,
        Ended = 5,
        Closed = 6,
        Overdue = 7,
        Stale = 8,
    }

    public enum Outcome
    {
        MessageFailed = 0,
        DestinationDown = 1,
        GivenBack = 2,
        NoHandler = 3,
        LevelRequired = 4,
    }

    [StructLayout(LayoutKind.Sequential)]
    public struct Text
    {
        public byte* data;
        public nint size;

        public readonly ReadOnlySpan<byte> Bytes => new(data, (int)size);
        public readonly string? OrNull => size == 0 ? null : ToString();

        public override readonly string ToString() => Encoding.UTF8.GetString(Bytes);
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
    public struct AsyncOptions
    {
        public nint publishes_max,
            publish_bytes_max,
            deliveries_max,
            delivery_bytes_max;
        public byte diagnostics;
        public int level;
        public byte explicit_begin;
    }

    [StructLayout(LayoutKind.Sequential)]
    public struct AsyncItem
    {
        public AsyncItem* next;
        public Kind kind;
        public ulong token;
        public nint result;
        public Error* error;
        public int* diagnostic; // begins with its level
        public ulong delivery,
            queue;
        public nint colonia,
            events,
            event_count;
        public Envelope* envelope;
        public long attempt;
        public uint depth;
        public nint traceparent;
        public ulong publish_token;
        public byte failed_before;
        public nint elsewhere,
            lease;
    }

    [StructLayout(LayoutKind.Sequential)]
    public struct AsyncFailure
    {
        public Text message,
            stack,
            code;
        public byte permanent;
        public long retry_after_ms;
        public Outcome outcome;
        public Text error_class,
            error_location;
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

    [LibraryImport(Library, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int trilha_password_set(string url, string password, Error* error);

    [LibraryImport(Library)]
    public static partial int trilha_async_open_without_log(
        AsyncOptions* options,
        out RelayHandle handle,
        Error* error
    );

    [LibraryImport(Library, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int trilha_async_start_relay(
        RelayHandle handle,
        string options,
        ulong token,
        out long id,
        Error* error
    );

    [LibraryImport(Library)]
    public static partial int trilha_async_stop(RelayHandle handle, long id, Error* error);

    [LibraryImport(Library)]
    public static partial void trilha_async_wake_relay(RelayHandle handle, long id);

    [LibraryImport(Library)]
    public static partial void trilha_async_note_settled(
        RelayHandle handle,
        ulong delivery,
        [MarshalAs(UnmanagedType.U1)] bool isConfirmed
    );

    [LibraryImport(Library, StringMarshalling = StringMarshalling.Utf8)]
    public static partial long trilha_async_reserve_lane(
        RelayHandle handle,
        long id,
        string destination,
        string messageId,
        byte* owner,
        nint ownerSize
    );

    [LibraryImport(Library, StringMarshalling = StringMarshalling.Utf8)]
    public static partial void trilha_async_end_reservation(
        RelayHandle handle,
        long id,
        string destination,
        string messageId,
        string? report,
        string? message,
        [MarshalAs(UnmanagedType.U1)] bool mayBeLeased,
        [MarshalAs(UnmanagedType.U1)] bool committed
    );

    [LibraryImport(Library, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int trilha_async_call(
        RelayHandle handle,
        string job,
        string arguments,
        nint part,
        nint user,
        out nint json,
        Error* error
    );

    [LibraryImport(Library)]
    public static partial byte trilha_async_wait(RelayHandle handle, int timeoutMs);

    [LibraryImport(Library)]
    public static partial AsyncItem* trilha_async_take(RelayHandle handle, nint max);

    [LibraryImport(Library)]
    public static partial void trilha_async_items_free(AsyncItem* first);

    [LibraryImport(Library)]
    public static partial nint trilha_async_item_source(AsyncItem* item);

    [LibraryImport(Library)]
    public static partial int trilha_async_begin(
        RelayHandle handle,
        ulong delivery,
        int timeoutMs,
        uint* limitMs,
        Error* error
    );

    [LibraryImport(Library)]
    public static partial int trilha_async_ack(RelayHandle handle, ulong delivery, AsyncFailure* failure, Error* error);

    [LibraryImport(Library)]
    public static partial int trilha_async_withdraw(RelayHandle handle, ulong delivery, Error* error);

    [LibraryImport(Library)]
    public static partial void trilha_async_note_crash(RelayHandle handle);

    [LibraryImport(Library)]
    public static partial void trilha_async_shutdown(RelayHandle handle, uint timeoutMs);

    [LibraryImport(Library)]
    public static partial void trilha_async_close(nint handle);

    [LibraryImport(Library)]
    public static partial nint trilha_diagnostic_to_json(int* diagnostic);

    [LibraryImport(Library)]
    public static partial void trilha_free(nint memory);
}
