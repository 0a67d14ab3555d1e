using System.Text.Json;

namespace Invoices;

/// <summary>
/// Stores each invoice in a file named after its message, so a repeat has no second effect.
/// The SDK has no database driver. With one, call inbox_accept in the effect's transaction instead.
/// </summary>
internal sealed partial class InvoiceHandler(ILogger<InvoiceHandler> logger) : IMessageHandler
{
    private const string Folder = "archive";
    private static readonly Lock Archiving = new();

    private sealed record Invoice(decimal? Total, ushort Pages);

    public async Task HandleAsync(Message message, CancellationToken cancellationToken)
    {
        Invoice invoice = Parse(message.Payload);
        LogStep("Rendering", message.Id, message.TenantId);
        await Task.Delay(TimeSpan.FromMilliseconds(10) * invoice.Pages, cancellationToken); // Stands for a remote call.
        string outcome = Archive(message) ? "Archived" : "Repeated";
        LogStep(outcome, message.Id, message.TenantId);
    }

    private static Invoice Parse(byte[] payload)
    {
        try
        {
            Invoice? invoice = JsonSerializer.Deserialize<Invoice>(payload, JsonSerializerOptions.Web);
            return invoice?.Total is null ? throw new MessageRefusedException("The invoice has no total.") : invoice;
        }
        catch (JsonException error)
        {
            throw new MessageRefusedException($"The invoice is malformed at {error.Path}.");
        }
    }

    private static bool Archive(Message message)
    {
        string path = Path.Combine(Directory.CreateDirectory(Folder).FullName, $"{message.Id}.json");
        lock (Archiving)
        {
            if (File.Exists(path))
            {
                if (File.ReadAllBytes(path).SequenceEqual(message.Payload))
                    return false;
                throw new MessageRefusedException("This message was archived with another payload.");
            }
            File.WriteAllBytes(path + ".part", message.Payload);
            File.Move(path + ".part", path);
            return true;
        }
    }

    [LoggerMessage(LogLevel.Information, "{Step} {MessageId} of {TenantId}")]
    private partial void LogStep(string step, Guid messageId, string tenantId);
}
