using Microsoft.AspNetCore.Http;

namespace Trilha;

/// <summary>Gives a webhook's message to a module's inbox and handlers. Order, time limits and retries are the sender's.</summary>
internal sealed class InboxEndpoint(TrilhaHost host, Destination destination, string? sourceSchema)
{
    /// <summary>The largest payload, and room for its attributes.</summary>
    public const int BodyBytesMax = (1024 + 64) * 1024;

    private const int Concurrency = 16;

    // The wait counts towards the sender's time limit. Without a bound, a long queue would let every handler start just before it is cancelled.
    private static readonly TimeSpan SlotTimeout = TimeSpan.FromSeconds(3);

    // A sender has more requests under way than the application's pool should lend to handlers.
    private readonly Lazy<Task<HandlerSlots>> slots = new(async () =>
        (await host.AddressesAsync().ConfigureAwait(false))[destination.Module].Dialect == Dialect.Sqlite
            ? new(1, holdsWriteLock: true)
            : new(Concurrency)
    );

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
            message = CloudEvent.Read(body, destination.Name, origin =>
                sourceSchema
                ?? host.Modules.FirstOrDefault(module => module.Name == origin)?.Schema
                ?? ModuleDefinition.DefaultSchema(origin)
            );
            CloudEvent.CheckInboxKey(message, destination.Module.OrderedInbox);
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
        var slot = await slots.Value.ConfigureAwait(false);
        using var waiting = CancellationTokenSource.CreateLinkedTokenSource(aborted);
        waiting.CancelAfter(SlotTimeout);
        if (!await slot.EnterAsync(message.TenantId, waiting.Token).ConfigureAwait(false))
        {
            response.Headers.RetryAfter = "1";
            return ErrorCodeResult.Problem(
                StatusCodes.Status429TooManyRequests,
                "INBOX_BUSY",
                "The handlers are busy. Send the message again later."
            );
        }
        try
        {
            // Its own source, because Kestrel reuses the request's, and a handler can outlive the request.
            CancellationTokenSource abandoned = new();
            using var link = aborted.Register(() => _ = abandoned.CancelAsync());
            await new Delivery(host, destination, message, abandoned.Token) { Abandoned = abandoned.Token }
                .RunDetachedAsync()
                .WaitAsync(abandoned.Token)
                .ConfigureAwait(false);
            return TypedResults.NoContent();
        }
        catch (Exception error) when (!aborted.IsCancellationRequested)
        {
            if (error is DestinationUnavailableException { RetryAfter: { Ticks: > 0 } wait })
                response.Headers.RetryAfter = $"{(long)Math.Ceiling(wait.TotalSeconds)}";
            var (status, code) = error switch
            {
                MessageRejectedException rejected => (StatusCodes.Status422UnprocessableEntity, rejected.Code),
                TrilhaException { Code: "INBOX_HELD" } held => (StatusCodes.Status409Conflict, held.Code),
                DestinationUnavailableException => (StatusCodes.Status503ServiceUnavailable, "HANDLER_FAILED"),
                _ => (StatusCodes.Status500InternalServerError, "HANDLER_FAILED"),
            };
            return ErrorCodeResult.Problem(status, code, "The receiver's log has the cause, under the message's id.");
        }
        finally
        {
            await slot.LeaveAsync(message.TenantId).ConfigureAwait(false);
        }
    }
}
