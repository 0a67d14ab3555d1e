namespace Trilha;

/// <summary>An outbox for the relay to read.</summary>
/// <param name="Schema">Its schema, such as <c>outbox_purchasing</c>.</param>
/// <param name="ConnectionString">A string of Npgsql or Microsoft.Data.Sqlite.</param>
public sealed record RelaySource(string Schema, string ConnectionString)
{
    /// <summary>The destinations to deliver to. The default follows the module's routes; for another process's outbox it is every module whose <c>Handle</c> names a message.</summary>
    public IReadOnlyList<string>? Destinations { get; init; }

    /// <summary>The tenants whose users see this source in the console. Without it, one of several databases with the same schema is shown only to users of all tenants.</summary>
    public IReadOnlyList<string>? Tenants { get; init; }

    /// <summary>Returns the schema, because the connection string may hold a password.</summary>
    public override string ToString() => Schema;
}

/// <summary>The relay's settings. The configuration's section <c>Trilha:Relay</c> has the same names, and overrides them.</summary>
public sealed class RelayOptions : DeliveryOptions
{
    /// <summary>How long running handlers may take to finish at a shutdown. The default is 5 seconds. The rest roll back, and use no attempt.</summary>
    public TimeSpan ShutdownTimeout { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>The most handlers of one destination that run at once. The default is 16, within half of the connection pool. A SQLite file always runs one.</summary>
    /// <remarks>
    /// Destinations with one connection string share that half, and each can always run one handler. One named tenant gets at most three quarters of the
    /// handlers. A value of your own applies whatever the size of the pool.
    /// </remarks>
    public int? MaxConcurrency { get; set; }

    /// <summary>Outboxes of other processes, or one for each tenant's database. Sources with a module's schema replace the connection string of its context.</summary>
    /// <remarks>
    /// The list is read once, at the start. Health names a database that it lacks only in a process that has saved a message there, through Entity
    /// Framework or a handler. Without the duty reader, that process must also relay the same schema.
    /// </remarks>
    public IList<RelaySource> Sources { get; } = [];

    /// <summary>Supplies a password or token for the relay's own PostgreSQL connections, in place of that of the connection string or <c>NpgsqlDataSource</c>. It is called at the start, every minute, and after a refused login.</summary>
    /// <remarks>Of a data source, the relay takes only the connection string and the password, so name certificates in the string.</remarks>
    public Func<RelaySource, CancellationToken, ValueTask<string>>? PasswordProvider { get; set; }

    /// <summary>The keys with which the relay repeats erasures that a failover has lost: <c>file:PATH</c>, <c>env:NAME</c> or <c>credential:NAME</c>. The default is the variable <c>TRILHA_KEYRING</c>.</summary>
    /// <remarks>The relay reads the erasures in the database of the outbox, or else in that of the only module with <c>WithAudit()</c>.</remarks>
    public string? Keyring { get; set; } = Environment.GetEnvironmentVariable("TRILHA_KEYRING");

    /// <summary>The path or database URL of the erasure ledger. The default is the variable <c>TRILHA_ERASURE_LEDGER</c>, or else on SQLite the file beside the keyring's.</summary>
    public string? ErasureLedger { get; set; } = Environment.GetEnvironmentVariable("TRILHA_ERASURE_LEDGER");

    /// <summary>Settings for single outboxes, by the name of the producing module or the schema of a source.</summary>
    public IDictionary<string, DeliveryOptions> Outboxes { get; } =
        new Dictionary<string, DeliveryOptions>(StringComparer.OrdinalIgnoreCase);

    /// <summary>Destinations that are signed webhooks, by name.</summary>
    public IDictionary<string, WebhookOptions> Webhooks { get; } =
        new Dictionary<string, WebhookOptions>(StringComparer.OrdinalIgnoreCase);

    /// <summary>How often the outboxes' metrics are sampled while something listens. The default is 15 seconds.</summary>
    public TimeSpan MetricsInterval { get; set; } = TimeSpan.FromSeconds(15);

    /// <summary>Adds the metrics that name tenants, such as the backlog of those that have the largest.</summary>
    public bool TenantMetrics { get; set; }

    /// <summary>Deletes delivered messages and old inbox rows, once an hour. Without this call or <see cref="DeliveryOptions.Retention"/>, nothing is ever deleted.</summary>
    /// <param name="messagesAfter">How long a delivered message is kept: 30 days by default, and at least 14, so that it can be sent again after a restore.</param>
    /// <param name="inboxAfter">How long a duplicate is recognised: 60 days by default, and at least 44.</param>
    public RelayOptions Purge(TimeSpan? messagesAfter = null, TimeSpan? inboxAfter = null)
    {
        Retention ??= new();
        (Retention.Messages, Retention.Inbox) = (messagesAfter ?? Retention.Messages, inboxAfter ?? Retention.Inbox);
        return this;
    }

    /// <summary>Takes a module's name or a source's schema.</summary>
    internal string SchemaOf(TrilhaHost host, string outbox)
    {
        List<(string Name, string Schema)> known =
        [
            .. host.Modules.Select(module => (module.Name, module.Schema)),
            .. host.Modules.Where(module => module.SharesSchema).Select(module => (module.Schema, module.Schema)),
            .. Sources.Select(source => (source.Schema, source.Schema)),
        ];
        return known.Find(each => each.Name.Equals(outbox, StringComparison.OrdinalIgnoreCase)).Schema
            ?? throw new InvalidOperationException(
                $"There is no outbox \"{outbox}\". Name a module or the schema of a source: {string.Join(", ", known.Select(each => each.Name).Distinct())}."
            );
    }

    /// <summary>The settings of this outbox alone. It checks the names of all.</summary>
    internal DeliveryOptions Of(TrilhaHost host, string schema) =>
        Outboxes.Where(each => SchemaOf(host, each.Key) == schema).ToList() switch
        {
            [] => new(),
            [var only] => only.Value,
            var several => throw new InvalidOperationException(
                $"Outboxes has {schema} twice, as {several[0].Key} and {several[1].Key}. Keep one."
            ),
        };

    internal static string? NullIfEmpty(string? text) => string.IsNullOrWhiteSpace(text) ? null : text;

    internal static long? Milliseconds(TimeSpan? time, string name) => Positive((long?)time?.TotalMilliseconds, name);

    // The C library reads 0 as its default.
    internal static long? Positive(long? value, string name) =>
        value is null or > 0
            ? value
            : throw new ArgumentOutOfRangeException(
                name,
                $"Set {name} to more than 0, in AddTrilhaRelay or under Trilha:Relay."
            );
}
