using System.Runtime.InteropServices;
using System.Text;
using System.Threading.Channels;
using Microsoft.Win32.SafeHandles;

namespace Invoices;

/// <summary>A trilha_async with one relay. To end it, call Shutdown, read Items to their end, and dispose it.</summary>
internal sealed unsafe class Relay() : SafeHandleZeroOrMinusOneIsInvalid(ownsHandle: true)
{
    internal abstract record Item;

    internal sealed record Delivery(ulong Id, Message Message) : Item;

    /// <summary>The delivery passed its time limit or the shutdown's, and will come again.</summary>
    internal sealed record Abandoned(ulong Id) : Item;

    internal sealed record Diagnostic(LogLevel Level, string Json) : Item;

    internal sealed record Failed(TrilhaException Error) : Item;

    // The most handlers that run at once. A queue in .NET would use up their time limits.
    private const uint Lanes = 16;
    private const uint LeaseBeyondTimeoutMs = 20_000;
    private readonly Channel<Item> items = Channel.CreateUnbounded<Item>();
    private readonly List<nint> strings = [];
    private nint relay;

    public ChannelReader<Item> Items => items.Reader;

    public static Relay Start(TrilhaOptions options, string destination)
    {
        Native.Error error = default;
        Native.AsyncOptions settings = new()
        {
            size = sizeof(Native.AsyncOptions),
            diagnostics = 1,
            level = Native.LevelInfo,
        };
        Native.Check(Native.trilha_async_open_without_log(&settings, out Relay opened, ref error), error);
        try
        {
            opened.Run(options, destination);
            return opened;
        }
        catch
        {
            opened.Dispose();
            throw;
        }
    }

    /// <summary>Reports a handler's end; a null failure is a success. It does nothing for an abandoned delivery.</summary>
    public void Acknowledge(ulong delivery, string? failure, bool permanent, bool destinationDown)
    {
        byte[] reason = failure is null ? [] : Encoding.UTF8.GetBytes(failure);
        fixed (byte* text = reason)
        {
            Native.AsyncFailure report = new()
            {
                size = sizeof(Native.AsyncFailure),
                message = new() { data = (nint)text, size = reason.Length },
                permanent = Convert.ToByte(permanent),
                outcome = destinationDown ? Native.Outcome.DestinationDown : Native.Outcome.MessageFailed,
            };
            _ = Native.trilha_async_ack(this, delivery, failure is null ? null : &report, null);
        }
    }

    public void Shutdown(uint drainMs) => Native.trilha_async_shutdown(this, drainMs);

    protected override bool ReleaseHandle()
    {
        Native.trilha_async_close(handle);
        Native.trilha_relay_free(relay);
        strings.ForEach(Marshal.FreeCoTaskMem);
        return true;
    }

    private void Run(TrilhaOptions options, string destination)
    {
        Native.Error error = default;
        Native.Transport transport = new() { destination = Keep(destination), guarantee = Native.GuaranteeDurable };
        Native.Check(Native.trilha_async_transport(this, 0, &transport, ref error), error);
        Native.RelayOptions settings = new()
        {
            outbox = new()
            {
                url = Keep(options.ConnectionString).data,
                schema = Keep(options.Schema).data,
                diagnostics = Native.trilha_async_diagnostics(this),
            },
            transports = &transport,
            transport_count = 1,
            lanes = Lanes,
            timeout_ms = options.TimeoutMs,
            lease_ms = options.TimeoutMs + LeaseBeyondTimeoutMs,
        };
        Native.Check(Native.trilha_relay_new(&settings, out relay, ref error), error);
        Native.Check(Native.trilha_async_relay(this, relay, 0, out _, ref error), error);
        new Thread(TakeItems) { IsBackground = true, Name = "trilha" }.UnsafeStart();
    }

    private Native.Text Keep(string text)
    {
        strings.Add(Marshal.StringToCoTaskMemUTF8(text));
        return new() { data = strings[^1], size = Encoding.UTF8.GetByteCount(text) };
    }

    /// <summary>No application code runs on this thread, so a handler that blocks cannot stop it.</summary>
    private void TakeItems()
    {
        for (bool closed = false; !closed; )
        {
            _ = Native.trilha_async_wait(this, Timeout.Infinite);
            Native.AsyncItem* first = Native.trilha_async_take(this, 0);
            for (Native.AsyncItem* item = first; item != null; item = item->next)
            {
                closed |= item->kind == Native.Kind.Closed;
                if (Copy(item) is Item copy)
                    items.Writer.TryWrite(copy);
            }
            Native.trilha_async_items_free(first);
        }
        items.Writer.Complete();
    }

    private static Item? Copy(Native.AsyncItem* item) =>
        item->kind switch
        {
            Native.Kind.Delivery => new Delivery(item->delivery, Copy(item->envelope)),
            Native.Kind.Abandoned => new Abandoned(item->delivery),
            Native.Kind.Diagnostic => new Diagnostic(
                LogLevel.Debug + item->diagnostic->level,
                Native.TakeString(Native.trilha_diagnostic_to_json(item->diagnostic))
            ),
            Native.Kind.Ended when item->error != null => new Failed(Native.ToException(*item->error)),
            _ => null,
        };

    private static Message Copy(Native.Envelope* envelope) =>
        new(
            Guid.Parse(envelope->message_id.Bytes),
            Encoding.UTF8.GetString(envelope->tenant_id.Bytes),
            envelope->payload.Bytes.ToArray()
        );
}
