using System.Text.Json;

namespace Trilha;

/// <summary>Inspects and repairs messages. A call that takes a user is audited. A refusal is a <see cref="TrilhaException"/>.</summary>
public class MessageOperator
{
    private readonly string? tenantId;

    internal MessageOperator(OutboxTarget target, string? tenantId) => (Target, this.tenantId) = (target, tenantId);

    internal OutboxTarget Target { get; }

    /// <summary>Returns a page of the aggregates that have undelivered messages, each with its first one.</summary>
    /// <param name="status">Only lanes whose first message has this status, such as <see cref="MessageStatus.DeadLettered"/>.</param>
    /// <param name="destination">Only this destination's lanes.</param>
    /// <param name="after">The <see cref="OutboxLane.Place"/> of the previous page's last lane.</param>
    /// <param name="limit">The size of a page.</param>
    /// <param name="cancellationToken">Cancels the call before it begins.</param>
    public Task<IReadOnlyList<OutboxLane>> ListLanesAsync(
        MessageStatus? status = null,
        string? destination = null,
        string? after = null,
        int limit = 100,
        CancellationToken cancellationToken = default
    ) =>
        Target.CallAsync<IReadOnlyList<OutboxLane>>(
            "listLanes",
            new
            {
                tenant_id = tenantId,
                status,
                destination,
                after,
                limit,
            },
            cancellationToken
        );

    /// <summary>Returns a message's state, attempts and receipts, without its payload.</summary>
    public async Task<OutboxMessage> InspectAsync(Guid messageId, CancellationToken cancellationToken = default)
    {
        try
        {
            var message = await Target
                .CallAsync<OutboxMessage>("inspectMessage", new { message_id = messageId }, cancellationToken)
                .ConfigureAwait(false);
            if (tenantId is null || message.TenantId == tenantId)
                return message with { MessageId = messageId, Attempts = [.. message.Attempts.Select(WithAdvice)] };
        }
        catch (TrilhaException error) when (error.Code == "MESSAGE_NOT_FOUND")
        {
            // One answer for both, so that a tenant cannot learn which ids others have.
        }
        throw new TrilhaException(
            "MESSAGE_NOT_FOUND",
            "There is no such message. It may be purged, delayed, or in another module's outbox."
        );
    }

    /// <summary>Returns the message's JSON.</summary>
    public async Task<string> RevealAsync(
        Guid messageId,
        string user,
        string reason,
        CancellationToken cancellationToken = default
    ) => (
            await CallOnAsync(
                    messageId,
                    "revealMessage",
                    new
                    {
                        message_id = messageId,
                        user,
                        reason,
                    },
                    cancellationToken
                )
                .ConfigureAwait(false)
        ).GetProperty("payload").GetString()!;

    /// <summary>Returns the failed attempts, oldest first, with the error texts that <see cref="InspectAsync"/> hides. A webhook's last attempt ends with the start of its response.</summary>
    public async Task<IReadOnlyList<OutboxAttempt>> RevealErrorsAsync(
        Guid messageId,
        string user,
        string reason,
        CancellationToken cancellationToken = default
    )
    {
        await RequireOwnAsync(messageId, cancellationToken).ConfigureAwait(false);
        var (attempts, answers) = await Target
            .CallAsync<RevealedErrors>(
                "revealErrors",
                new
                {
                    message_id = messageId,
                    user,
                    reason,
                },
                cancellationToken
            )
            .ConfigureAwait(false);
        foreach (var answer in answers.Where(answer => answer is { DurationMs: not null, Body.Length: > 0 }))
        {
            var last = attempts.FindLastIndex(attempt => attempt.Destination == answer.Destination);
            if (last >= 0)
                attempts[last] = attempts[last] with { ErrorText = $"{attempts[last].ErrorText}: {answer.Body}" };
        }
        return attempts;
    }

    /// <summary>Sends a dead letter again, under the same id, or ends the backoff of a failed message. A dead letter that is older than the retry window needs <paramref name="allowOld"/>, because its receiver may have forgotten the id.</summary>
    public Task RetryAsync(
        Guid messageId,
        string destination,
        string user,
        string reason,
        bool allowOld = false,
        CancellationToken cancellationToken = default
    ) =>
        CallOnAsync(
            messageId,
            "retryDeadMessage",
            new
            {
                message_id = messageId,
                destination,
                user,
                reason,
                Target.RetryMs,
                allowOld,
            },
            cancellationToken
        );

    /// <summary>Replaces the message's JSON, and sends it under the same id and at the same position. Returns the new revision.</summary>
    public async Task<int> CorrectAsync(
        Guid messageId,
        string payload,
        string user,
        string reason,
        CancellationToken cancellationToken = default
    ) => (
            await CallOnAsync(
                    messageId,
                    "correctMessage",
                    new
                    {
                        message_id = messageId,
                        payload,
                        user,
                        reason,
                    },
                    cancellationToken
                )
                .ConfigureAwait(false)
        ).GetProperty("revision").GetInt32();

    /// <summary>Gives up the first message of a lane, so that the rest go on. <paramref name="reconciliation"/> says whether the destination has it, and may be null after a receipt.</summary>
    public Task DiscardAsync(
        Guid messageId,
        string destination,
        string? reconciliation,
        string user,
        string reason,
        CancellationToken cancellationToken = default
    ) =>
        CallOnAsync(
            messageId,
            "discardMessage",
            new
            {
                message_id = messageId,
                destination,
                reconciliation,
                user,
                reason,
            },
            cancellationToken
        );

    /// <summary>Sends a delivered message again, followed by the later ones of its aggregate. Returns how many are sent.</summary>
    public async Task<long> ResendAsync(
        Guid messageId,
        string destination,
        string user,
        string reason,
        bool allowOld = false,
        CancellationToken cancellationToken = default
    ) => (
            await CallOnAsync(
                    messageId,
                    "resendMessages",
                    new
                    {
                        message_id = messageId,
                        destination,
                        user,
                        reason,
                        Target.RetryMs,
                        allowOld,
                    },
                    cancellationToken
                )
                .ConfigureAwait(false)
        ).GetProperty("messages").GetInt64();

    /// <summary>Sends again what was delivered since a time, as after a restore of the receiver. Returns how many messages are sent.</summary>
    public Task<long> ResendSinceAsync(
        DateTimeOffset since,
        string destination,
        string user,
        string reason,
        bool allowOld = false,
        CancellationToken cancellationToken = default
    ) =>
        Target.CallAsync<long>(
            "resendMessages",
            new
            {
                since = OutboxTarget.TimeText(since),
                tenant_id = tenantId,
                destination,
                user,
                reason,
                Target.RetryMs,
                allowOld,
            },
            "messages",
            cancellationToken
        );

    /// <summary>Records what a destination reports. Returns false if that was known.</summary>
    public async Task<bool> RecordReceiptAsync(
        Receipt receipt,
        string destination,
        string user,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(receipt);
        await RequireOwnAsync(receipt.MessageId, cancellationToken).ConfigureAwait(false);
        return await Target
            .RecordAsync(destination, receipt, user, callback: false, cancellationToken)
            .ConfigureAwait(false);
    }

    private OutboxAttempt WithAdvice(OutboxAttempt attempt) =>
        attempt.ErrorText is { } text
            ? attempt with
            {
                ErrorText = RelayHandle.CompleteAdvice(text, Target.Schema),
            }
            : attempt;

    private Task RequireOwnAsync(Guid messageId, CancellationToken cancellationToken) =>
        tenantId is null ? Task.CompletedTask : InspectAsync(messageId, cancellationToken);

    private async Task<JsonElement> CallOnAsync(
        Guid messageId,
        string job,
        object arguments,
        CancellationToken cancellationToken
    )
    {
        await RequireOwnAsync(messageId, cancellationToken).ConfigureAwait(false);
        return await Target.CallAsync<JsonElement>(job, arguments, cancellationToken).ConfigureAwait(false);
    }
}
