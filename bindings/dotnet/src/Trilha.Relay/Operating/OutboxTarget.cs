using System.Globalization;
using System.Text.Json;

namespace Trilha;

/// <summary>The outbox that an operator works on. Without a connection string, it is the only one with its schema.</summary>
internal sealed record OutboxTarget(
    OutboxJobs Jobs,
    string Schema,
    string? ConnectionString,
    RetentionOptions? Retention
)
{
    public long? RetryMs => Retention?.ToArguments().RetryMs;

    public static string? TimeText(DateTimeOffset? time) =>
        time?.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.ffffff'Z'", CultureInfo.InvariantCulture);

    public async Task<TResult> CallAsync<TResult>(string job, object arguments, CancellationToken cancellationToken)
    {
        var sources = ConnectionString is null
            ? (await Jobs.SourcesAsync().ConfigureAwait(false)).FindAll(source => source.Schema == Schema)
            : [new(Schema, ConnectionString)];
        return sources is [var only]
            ? await Jobs.CallAsync<TResult>(only, job, arguments, cancellationToken).ConfigureAwait(false)
            : throw new InvalidOperationException(
                $"This process knows {sources.Count} databases of {Schema}. Pass the connection string of the one that you mean, or add it to RelayOptions.Sources."
            );
    }

    /// <summary>Returns one member of the job's result.</summary>
    public async Task<TResult> CallAsync<TResult>(
        string job,
        object arguments,
        string member,
        CancellationToken cancellationToken
    ) =>
        (await CallAsync<JsonElement>(job, arguments, cancellationToken).ConfigureAwait(false))
            .GetProperty(member)
            .Deserialize<TResult>()!;

    public Task<bool> RecordAsync(
        string destination,
        Receipt receipt,
        string user,
        bool callback,
        CancellationToken cancellationToken
    ) =>
        CallAsync<bool>(
            "recordReceipt",
            new
            {
                message_id = receipt.MessageId,
                destination,
                receipt.Fact,
                receipt.Revision,
                operation_id = receipt.OperationId,
                stated_at = TimeText(receipt.StatedAt),
                receipt.Note,
                user,
                callback,
            },
            "recorded",
            cancellationToken
        );
}
