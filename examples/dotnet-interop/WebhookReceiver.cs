using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;

namespace Invoices;

/// <summary>Gives signed CloudEvents to the same handler as the relay. It needs no native library.</summary>
internal sealed class WebhookReceiver(string secret)
{
    private const int ToleranceSeconds = 300;
    private readonly byte[] key = Convert.FromBase64String(secret.Replace("whsec_", "")) is { Length: >= 24 } bytes
        ? bytes
        : throw new ArgumentException("Trilha:WebhookSecret must be whsec_ and at least 24 bytes in base64.");

    public async Task<IResult> ReceiveAsync(
        HttpRequest request,
        IMessageHandler handler,
        CancellationToken cancellationToken
    )
    {
        using MemoryStream buffer = new();
        await request.Body.CopyToAsync(buffer, cancellationToken);
        byte[] body = buffer.ToArray();
        if (!IsSigned(request.Headers, body))
            return Results.Unauthorized();
        // In binary mode the tenant is a header, which the signature does not cover.
        if (request.GetTypedHeaders().ContentType?.MediaType != "application/cloudevents+json")
        {
            return Results.Problem(
                "Set structured: true on this webhook.",
                statusCode: StatusCodes.Status415UnsupportedMediaType
            );
        }
        try
        {
            await handler.HandleAsync(Parse(body), cancellationToken);
            return Results.NoContent();
        }
        catch (MessageRefusedException refusal)
        {
            return Results.Problem(refusal.Message, statusCode: StatusCodes.Status422UnprocessableEntity);
        }
    }

    /// <summary>Standard Webhooks. While the sender rotates its secret, the header has several signatures.</summary>
    private bool IsSigned(IHeaderDictionary headers, byte[] body)
    {
        if (!uint.TryParse(headers["webhook-timestamp"], CultureInfo.InvariantCulture, out uint sentAt))
            return false;
        if (Math.Abs(DateTimeOffset.UtcNow.ToUnixTimeSeconds() - sentAt) > ToleranceSeconds)
            return false;
        byte[] signed = [.. Encoding.UTF8.GetBytes($"{headers["webhook-id"]}.{sentAt}."), .. body];
        byte[] expected = Encoding.UTF8.GetBytes("v1," + Convert.ToBase64String(HMACSHA256.HashData(key, signed)));
        return headers["webhook-signature"]
            .ToString()
            .Split(' ')
            .Any(signature => CryptographicOperations.FixedTimeEquals(Encoding.UTF8.GetBytes(signature), expected));
    }

    /// <summary>"data" comes last. GetRawText() would drop the white space around it, and a repeat would look like a conflict.</summary>
    private static Message Parse(byte[] body)
    {
        Guid? id = null;
        string? tenant = null;
        Utf8JsonReader reader = new(body);
        try
        {
            reader.Read();
            while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
            {
                string? name = reader.GetString();
                if (name == "data" && id is not null && tenant is not null)
                {
                    return new(id.Value, tenant, body[(int)reader.BytesConsumed..^1]);
                }
                reader.Skip();
                if (name == "id")
                    id = reader.GetGuid();
                if (name == "tenantid")
                    tenant = reader.GetString();
            }
        }
        catch (Exception error) when (error is JsonException or FormatException or InvalidOperationException)
        {
            throw new MessageRefusedException("The CloudEvent is malformed.");
        }
        throw new MessageRefusedException("The CloudEvent must have id and tenantid, and end with data.");
    }
}
