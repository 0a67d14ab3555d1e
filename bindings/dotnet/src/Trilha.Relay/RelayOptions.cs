namespace Trilha;

/// <summary>An outbox for the relay to read.</summary>
/// <param name="Schema">Its schema, such as <c>outbox_purchasing</c>.</param>
/// <param name="ConnectionString">A string of Npgsql or Microsoft.Data.Sqlite.</param>
public sealed record RelaySource(string Schema, string ConnectionString)
{
    /// <summary>The destinations to deliver to. The default follows the module's routes; for another process's outbox it is every module whose <c>Handle</c> names a message.</summary>
    public IReadOnlyList<string>? Destinations { get; init; }

    /// <summary>Returns the schema, because the connection string may hold a password.</summary>
    public override string ToString() => Schema;
}

/// <summary>The relay's settings.</summary>
public sealed class RelayOptions
{
    /// <summary>When a handler's token is cancelled. The default is 30 seconds. There is no limit while a debugger is attached.</summary>
    public TimeSpan HandlerTimeout { get; set; } = TimeSpan.FromSeconds(30);

    /// <summary>How long running handlers may take to finish at a shutdown. The default is 5 seconds. The rest roll back, and use no attempt.</summary>
    public TimeSpan ShutdownTimeout { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>The most handlers of one destination that run at once. The default is 16, within half of the connection pool. A SQLite file always runs one.</summary>
    public int? MaxConcurrency { get; set; }

    /// <summary>The attempts after which a message becomes a dead letter. By default it is retried for about a day, or ten times if a backoff is set.</summary>
    public int? MaxAttempts { get; set; }

    /// <summary>The longest pause before the first retry; each later one may be twice as long. The default is one second.</summary>
    public TimeSpan? InitialBackoff { get; set; }

    /// <summary>The longest pause between retries. The default is five minutes.</summary>
    public TimeSpan? MaxBackoff { get; set; }

    /// <summary>How often an idle relay polls for other processes' messages. The default is 100 milliseconds.</summary>
    public TimeSpan? PollInterval { get; set; }

    /// <summary>Outboxes of other processes, or one for each tenant's database. Sources with a module's schema replace the connection string of its context.</summary>
    public IList<RelaySource> Sources { get; } = [];

    /// <summary>Supplies a password or token for the relay's own PostgreSQL connections. It is called at the start, every minute, and after a refused login.</summary>
    public Func<RelaySource, CancellationToken, ValueTask<string>>? PasswordProvider { get; set; }

    internal Retention? Retention { get; private set; }

    /// <summary>Deletes delivered messages and old inbox rows, once an hour. Without this call nothing is ever deleted.</summary>
    /// <param name="messagesAfter">How long a delivered message is kept: 30 days by default, and at least 14, so that it can be sent again after a restore.</param>
    /// <param name="inboxAfter">How long a duplicate is recognised: 60 days by default, and at least 44.</param>
    public RelayOptions Purge(TimeSpan? messagesAfter = null, TimeSpan? inboxAfter = null)
    {
        Retention = new(Milliseconds(messagesAfter ?? TimeSpan.FromDays(30), nameof(messagesAfter)), Milliseconds(inboxAfter ?? TimeSpan.FromDays(60), nameof(inboxAfter)));
        return this;
    }

    internal static long? Milliseconds(TimeSpan? time, string name) => Positive((long?)time?.TotalMilliseconds, name);

    // The C library reads 0 as its default.
    internal static long? Positive(long? value, string name) => value is null or > 0 ? value : throw new ArgumentOutOfRangeException(name, $"Set {name} to more than 0 in AddTrilhaRelay.");
}
