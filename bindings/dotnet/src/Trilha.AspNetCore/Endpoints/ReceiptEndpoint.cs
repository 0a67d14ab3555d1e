using System.Text.Json;
using System.Text.Json.Serialization;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Trilha;

/// <summary>Stores a destination's callback. Request and answer are those of the service's route for callbacks.</summary>
internal sealed class ReceiptEndpoint(Func<Receipt, CancellationToken, Task<bool>> record, ILogger logger)
{
    public const int BodyBytesMax = 16 * 1024;

    private static readonly JsonSerializerOptions Json = new(JsonSerializerDefaults.Web)
    {
        PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower,
        RespectRequiredConstructorParameters = true,
        UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
        Converters = { new JsonStringEnumConverter<ReceiptFact>(allowIntegerValues: false), new TimeWithOffset() },
    };

    public async Task<IResult> HandleAsync(HttpContext http, byte[] body)
    {
        // Only these facts are stored once, so a replayed request adds nothing.
        if (
            Read(body)
                is not {
                    Fact: ReceiptFact.Received or ReceiptFact.Applied,
                    Revision: null or > 0,
                    OperationId: null or { Length: <= 255 }
                } receipt
            || $"{receipt.OperationId}{receipt.Note}".Contains('\0', StringComparison.Ordinal)
        )
        {
            return ErrorCodeResult.Problem(
                StatusCodes.Status400BadRequest,
                "WEBHOOK_INVALID",
                "Send a JSON object with message_id and the fact Received or Applied, and optionally revision, operation_id (up to 255 characters), stated_at (with Z or an offset) and note."
            );
        }
        try
        {
            return TypedResults.Json(
                new { recorded = await record(receipt, http.RequestAborted).ConfigureAwait(false) },
                Json
            );
        }
        catch (TrilhaException error) when (error.Code == "MESSAGE_NOT_FOUND")
        {
            return ErrorCodeResult.Problem(
                StatusCodes.Status404NotFound,
                error.Code,
                "This destination has no such message or revision."
            );
        }
        catch (TrilhaException error)
        {
            logger.RequestFailed(error, error.Code);
            return ErrorCodeResult.Problem(
                StatusCodes.Status503ServiceUnavailable,
                error.Code,
                "The receipt could not be stored. Send it again later."
            );
        }
    }

    private static Receipt? Read(byte[] body)
    {
        try
        {
            return JsonSerializer.Deserialize<Receipt>(new MemoryStream(body), Json);
        }
        catch (JsonException)
        {
            return null;
        }
    }

    // The default converter would assume this server's time zone.
    private sealed class TimeWithOffset : JsonConverter<DateTimeOffset>
    {
        public override DateTimeOffset Read(
            ref Utf8JsonReader reader,
            Type typeToConvert,
            JsonSerializerOptions options
        ) =>
            reader.GetDateTime().Kind == DateTimeKind.Unspecified
                ? throw new JsonException()
                : reader.GetDateTimeOffset();

        public override void Write(Utf8JsonWriter writer, DateTimeOffset value, JsonSerializerOptions options) =>
            writer.WriteStringValue(value);
    }
}
