using Microsoft.AspNetCore.Http;

namespace Trilha;

/// <summary>Gives a webhook's message to a module's inbox and handlers. Order, time limits and retries are the sender's.</summary>
internal sealed class InboxEndpoint(TrilhaHost host, Destination destination, string? sourceSchema)
{
    // The wait counts towards the sender's time limit. Without a bound, a long queue would let every handler start just before it is cancelled.
    private static readonly TimeSpan SlotTimeout = TimeSpan.FromSeconds(3);

    private readonly InboxReceiver receiver = new(host, destination, sourceSchema) { SlotTimeout = SlotTimeout };

    public async Task<IResult> HandleAsync(HttpContext http, byte[] body)
    {
        // In binary mode the tenant is a header, which the signature does not cover.
        if (
            http.Request.GetTypedHeaders()
                .ContentType?.MediaType.Equals("application/cloudevents+json", StringComparison.OrdinalIgnoreCase)
            != true
        )
        {
            return ErrorCodeResult.Problem(
                StatusCodes.Status415UnsupportedMediaType,
                "WEBHOOK_INVALID",
                "Send structured CloudEvents: set `structured` to true on the webhook."
            );
        }
        MessageContext message;
        try
        {
            message = receiver.Read(body);
        }
        catch (FormatException error)
        {
            return ErrorCodeResult.Problem(StatusCodes.Status400BadRequest, "WEBHOOK_INVALID", error.Message);
        }
        if (destination.Takes(message))
            return await DeliverAsync(message, http.Response, http.RequestAborted).ConfigureAwait(false);

        // During a rolling deployment another replica may have it.
        if (host.IsFirstReport((destination.Name, message.Name, message.Version)))
            host.Logger.NoWebhookHandler($"{message.Name} {message.Version}", destination.Name);
        return ErrorCodeResult.Problem(
            StatusCodes.Status503ServiceUnavailable,
            "NO_HANDLER",
            "This process has no handler for the message's type and version."
        );
    }

    private async Task<IResult> DeliverAsync(MessageContext message, HttpResponse response, CancellationToken aborted)
    {
        try
        {
            if (await receiver.TryDeliverAsync(message, aborted).ConfigureAwait(false))
                return TypedResults.NoContent();
            response.Headers.RetryAfter = "1";
            return ErrorCodeResult.Problem(
                StatusCodes.Status429TooManyRequests,
                "INBOX_BUSY",
                "The handlers are busy. Send the message again later."
            );
        }
        catch (Exception error) when (!aborted.IsCancellationRequested)
        {
            if (error is DestinationUnavailableException { RetryAfter: { Ticks: > 0 } wait })
                response.Headers.RetryAfter = $"{(long)Math.Ceiling(wait.TotalSeconds)}";
            var (status, code) = error switch
            {
                MessageRejectedException rejected => (StatusCodes.Status422UnprocessableEntity, rejected.Code),
                TrilhaException { Code: "INBOX_HELD" } held => (StatusCodes.Status409Conflict, held.Code),
                TrilhaException { Code: HandlerLevels.Code } => (
                    StatusCodes.Status503ServiceUnavailable,
                    HandlerLevels.Code
                ),
                DestinationUnavailableException => (StatusCodes.Status503ServiceUnavailable, "HANDLER_FAILED"),
                _ => (StatusCodes.Status500InternalServerError, "HANDLER_FAILED"),
            };
            return ErrorCodeResult.Problem(status, code, "The receiver's log has the cause, under the message's id.");
        }
    }
}
