using System.Data.Common;
using System.Globalization;

namespace Trilha;

/// <summary>Derives from the modules which outboxes this process reads, and how many handlers it runs.</summary>
internal sealed class RelayPlan
{
    private const int DefaultConcurrency = 16,
        DefaultPoolSize = 100,
        LanesMin = 16,
        LanesMax = 256;

    // One tenant gets half of the lanes, and a lane spends longer in its claim and settlement than in a short handler.
    private const int LanesPerHandler = 8;

    private static readonly string[] FileKeywords = ["Data Source", "DataSource", "Filename"];

    private readonly TrilhaHost host;
    private readonly Dictionary<ModuleDefinition, DatabaseAddress> addresses;
    private readonly RelayOptions options;

    public RelayPlan(TrilhaHost host, Dictionary<ModuleDefinition, DatabaseAddress> addresses, RelayOptions options)
    {
        (this.host, this.addresses, this.options) = (host, addresses, options);
        if (host.Modules.Count == 0)
            throw new InvalidOperationException("AddTrilhaRelay() has no module to deliver to. Call AddTrilha.");
        RelayOptions.Positive(options.MaxConcurrency, nameof(options.MaxConcurrency));
        if (host.Destinations.Keys.FirstOrDefault(options.Webhooks.ContainsKey) is { } both)
        {
            throw new InvalidOperationException(
                $"\"{both}\" is a webhook, and also has handlers or a transport in this process. Keep one of them."
            );
        }
        var unsourced = host
            .Modules.Where(module => !options.Sources.Any(source => source.Schema == module.Schema))
            .ToList();
        if (
            unsourced.Find(module =>
                options.Of(host, module.Schema).SetsDelivery
                && !unsourced.Exists(other => other.Schema == module.Schema && other.Routes.Count > 0)
            ) is
            { } consumer
        )
        {
            throw new InvalidOperationException(
                $"Outboxes:{consumer.Name} can only have Retention, because that module sends nothing. Move its other settings to the module that produces the messages."
            );
        }
        AssignSlots();
        var inMemory = host.Modules.Where(module => addresses[module].IsInMemory).ToList();
        var own = unsourced
            .Except(inMemory)
            .Where(module => RetentionOf(module.Schema) is not null || RoutedHere(module).Any());
        Relays =
        [
            .. own.Select(SourceOf)
                .Concat(options.Sources)
                .Select(Describe)
                .DistinctBy(relay => (relay.Url, relay.Schema))
                .Where(relay => relay.Destinations.Count + relay.Webhooks.Count > 0 || relay.Retention is not null),
        ];
        CheckInboxMarks();
        IsInMemory = Relays.Count == 0 && inMemory.Count > 0;
        var served = Relays
            .SelectMany(relay => relay.Destinations.Concat(relay.Webhooks.Select(webhook => webhook.Destination)))
            .Concat(host.ExternalInboxes)
            .Concat(inMemory.SelectMany(RoutedHere))
            .ToList();
        // A moving handler needs a route to only one of its destinations.
        var moving = host
            .Destinations.Values.Where(each =>
                each.Transport is null && each.AllSubscriptions.All(one => one.Handler.RunsAt.Any(served.Contains))
            )
            .Select(each => each.Name);
        if (
            host
                .Destinations.Keys.Concat(options.Webhooks.Keys)
                .Except(served.Concat(moving), StringComparer.OrdinalIgnoreCase)
                .FirstOrDefault() is
            { } unserved
        )
        {
            throw new InvalidOperationException(
                $"No outbox sends to \"{unserved}\". Route a message there with Message<T>(name, to: \"{unserved}\"), "
                    + "or add its producer's outbox to RelayOptions.Sources in AddTrilhaRelay, with that name in Destinations."
            );
        }
    }

    public IReadOnlyList<RelayArguments> Relays { get; }

    /// <summary>Whether the InMemory provider leaves nothing to read, so that the C library is not needed.</summary>
    public bool IsInMemory { get; }

    /// <summary>Everything that the relays connect to.</summary>
    public List<RelaySource> Databases =>
        [
            .. Relays.Select(relay => new RelaySource(relay.Schema, relay.Url)),
            .. SharedLog is { } log ? [log] : Array.Empty<RelaySource>(),
        ];

    /// <summary>Leaves out a SQLite file that does not exist yet, because a connection would create it.</summary>
    public List<ModuleDefinition> ModulesWithDatabases =>
        [
            .. host.Modules.Where(module =>
                addresses[module].Dialect is not null && !IsMissingFile(addresses[module].ConnectionString ?? "")
            ),
        ];

    /// <summary>By destination.</summary>
    public Dictionary<string, HandlerSlots> Slots { get; } = [];

    private bool AppliesErasures => !string.IsNullOrWhiteSpace(options.Keyring + options.ErasureLedger);

    /// <summary>The log whose erasures apply to an outbox that has no log in its own database.</summary>
    private RelaySource? SharedLog =>
        AppliesErasures
        && host.Modules.Where(module => module.InstallsAudit).ToList() is [var only]
        && addresses[only].ConnectionString is { Length: > 0 }
            ? SourceOf(only)
            : null;

    /// <summary>The file or database that a connection string names, for comparing two of them.</summary>
    public static string DatabaseOf(string connectionString) =>
        FileOf(connectionString) ?? Setting(connectionString, "Database", "DB") ?? "";

    /// <summary>The same with its server. One database may still have several, as through a pooler.</summary>
    public static (string? Host, string Port, string Database) LocationOf(string connectionString) =>
        (
            Setting(connectionString, "Host", "Server"),
            Setting(connectionString, "Port") ?? "5432",
            DatabaseOf(connectionString)
        );

    public static bool LacksPassword(string connectionString) =>
        FileOf(connectionString) is null && Setting(connectionString, "Password", "PWD", "PSW") is null;

    private static string? Setting(string connectionString, params string[] keywords)
    {
        if (!connectionString.Contains('=', StringComparison.Ordinal))
            return null; // a URL
        DbConnectionStringBuilder settings = new() { ConnectionString = connectionString };
        return keywords.Where(settings.ContainsKey).Select(keyword => (string)settings[keyword]).FirstOrDefault();
    }

    // As Microsoft.Data.Sqlite resolves it. Opening a connection to ask would create the file, and EF Core would then skip its own set-up.
    private static string? FileOf(string connectionString)
    {
        var file = Setting(connectionString, FileKeywords);
        if (file is null or "" or ":memory:" || file.StartsWith("file:", StringComparison.OrdinalIgnoreCase))
            return file;
        return Path.GetFullPath(
            AppDomain.CurrentDomain.GetData("DataDirectory") is string { Length: > 0 } folder
                ? Path.Combine(folder, file.Replace("|DataDirectory|", "", StringComparison.OrdinalIgnoreCase))
                : file
        );
    }

    public static bool IsMissingFile(string connectionString) =>
        FileOf(connectionString) is { } file && Path.IsPathRooted(file) && !File.Exists(file);

    public static bool IsSqliteInMemory(RelaySource source) =>
        FileOf(source.ConnectionString) is { } file
        && (
            file.Contains(":memory:", StringComparison.Ordinal)
            || source.ConnectionString.Contains("mode=memory", StringComparison.OrdinalIgnoreCase)
        );

    public static string UrlOf(RelaySource source)
    {
        if (FileOf(source.ConnectionString) is not { } file)
            return source.ConnectionString;
        if (IsSqliteInMemory(source))
        {
            throw new NotSupportedException(
                "The relay cannot read a SQLite database in memory. In tests, call AddTrilhaTesting(), without keepRelay. Otherwise name a file."
            );
        }
        DbConnectionStringBuilder settings = new() { ConnectionString = source.ConnectionString };
        foreach (var keyword in FileKeywords.Where(settings.ContainsKey))
            settings[keyword] = file;
        return settings.ConnectionString;
    }

    private IEnumerable<string> RoutedHere(ModuleDefinition module) =>
        module.Routes.Select(route => route.Destination).Where(IsHere).Concat(RetiredFrom(module));

    private IEnumerable<string> RetiredFrom(ModuleDefinition producer) =>
        from destination in host.Destinations.Values
        from each in destination.AllSubscriptions
        where each.Handler.IsRetired && producer.Routes.Any(route => route.Message == each.Message.Name)
        select destination.Name;

    private bool IsHere(string destination) =>
        host.Destinations.ContainsKey(destination) || options.Webhooks.ContainsKey(destination);

    private RetentionOptions? RetentionOf(string schema) => options.Of(host, schema).Retention ?? options.Retention;

    // The C library sees one outbox at a time, and cannot know whether its inbox has a producer that keeps its aggregates.
    private void CheckInboxMarks()
    {
        foreach (var consumer in host.Modules.Where(module => module.OrderedInbox))
        {
            if (RetentionOf(consumer.Schema) is not { InboxMarks: { } marks })
                continue;
            var producer = host.Modules.FirstOrDefault(module =>
                module.Routes.Any(route => consumer.Inboxes.Contains(route.Destination))
                && !(
                    RetentionOf(module.Schema) is { } own
                    && own.Aggregates + own.RetryWindow + own.RestoreWindow <= marks
                )
            );
            if (producer is not null)
            {
                throw new InvalidOperationException(
                    $"The ordered inbox of {consumer.Name} would forget an idle aggregate before its producer {producer.Name} does, and then never accept its next message. "
                        + $"Set Retention.Aggregates for {producer.Name}, and make Retention.InboxMarks at least that plus RetryWindow and RestoreWindow."
                );
            }
        }
    }

    private RelaySource SourceOf(ModuleDefinition module) =>
        addresses[module].ConnectionString is { Length: > 0 } connectionString
            ? new(module.Schema, connectionString)
            : throw new InvalidOperationException(
                $"{module.ContextType.Name} has no connection string outside a request, so the relay cannot find its outbox. "
                    + $"In AddTrilhaRelay, call Sources.Add(new(\"{module.Schema}\", connectionString)) for each of its databases.",
                addresses[module].Fault
            );

    /// <summary>The module on whose own connection the relay's outbox can be read, if any.</summary>
    public ModuleDefinition? OwnerOf(RelayArguments relay) =>
        options.Sources.Any(source => source.Schema == relay.Schema)
            ? null
            : host.Modules.FirstOrDefault(module =>
                module.Schema == relay.Schema && !addresses[module].IsInMemory && UrlOf(SourceOf(module)) == relay.Url
            );

    /// <summary>The modules from which a handler can move to this one. An ordered inbox would miss what ran in the other.</summary>
    public IEnumerable<ModuleDefinition> OtherInboxesOf(ModuleDefinition module)
    {
        return host.Modules.Where(other => other != module && Inbox(other) is { } inbox && inbox == Inbox(module));

        (string?, string, string)? Inbox(ModuleDefinition of) =>
            !of.OrderedInbox && addresses[of].ConnectionString is { Length: > 0 } address ? LocationOf(address) : null;
    }

    private RelayArguments Describe(RelaySource source)
    {
        var owners = host
            .Modules.Where(module =>
                module.Schema == source.Schema && (module.Routes.Count > 0 || !options.Sources.Contains(source))
            )
            .ToList();
        var named = host
            .Modules.SelectMany(module => module.Handlers)
            .Where(handler => handler.Named is not null)
            .SelectMany(handler => handler.RunsAt);
        List<string> destinations =
        [
            .. (source.Destinations ?? (owners.Count > 0 ? owners.SelectMany(RoutedHere) : named)).Distinct(),
        ];
        if (destinations.Find(name => !IsHere(name)) is { } unknown)
        {
            throw new InvalidOperationException(
                $"The source {source.Schema} names the destination \"{unknown}\", which has no Handle, Transport or webhook in this process."
            );
        }
        var own = options.Of(host, source.Schema);
        return new(
            UrlOf(source),
            source.Schema,
            destinations.FindAll(Slots.ContainsKey),
            [
                .. destinations
                    .Where(options.Webhooks.ContainsKey)
                    .Select(name => options.Webhooks[name].ToArguments(name)),
            ],
            RelayOptions.Positive(own.MaxLanes ?? options.MaxLanes, nameof(own.MaxLanes)) ?? DefaultLanes(destinations),
            RelayOptions.Positive(own.MaxLanesPerTenant ?? options.MaxLanesPerTenant, nameof(own.MaxLanesPerTenant)),
            RelayOptions.Milliseconds(own.HandlerTimeout ?? options.HandlerTimeout, nameof(own.HandlerTimeout)),
            RelayOptions.Milliseconds(own.LeaseDuration ?? options.LeaseDuration, nameof(own.LeaseDuration)),
            RelayOptions.Positive(own.MaxAttempts ?? options.MaxAttempts, nameof(own.MaxAttempts)),
            RelayOptions.Milliseconds(own.InitialBackoff ?? options.InitialBackoff, nameof(own.InitialBackoff)),
            RelayOptions.Milliseconds(own.MaxBackoff ?? options.MaxBackoff, nameof(own.MaxBackoff)),
            RelayOptions.Milliseconds(own.PollInterval ?? options.PollInterval, nameof(own.PollInterval)),
            RelayOptions.NullIfEmpty(own.Credential ?? options.Credential),
            RetentionOf(source.Schema)?.ToArguments(),
            AppliesErasures ? DescribeErasures() : null
        );
    }

    // Null lets the library enlarge its batches while handlers are quick. On SQLite each claim and settlement stops the handlers.
    private long? DefaultLanes(List<string> destinations)
    {
        var all = destinations.ConvertAll(name => Slots.GetValueOrDefault(name));
        if (all.TrueForAll(slots => slots is { HoldsWriteLock: true }))
            return null;
        return Math.Clamp(all.Max(slots => slots?.Count ?? 0) * (long)LanesPerHandler, LanesMin, LanesMax);
    }

    private ErasureArguments DescribeErasures() =>
        new(
            RelayOptions.NullIfEmpty(options.Keyring),
            RelayOptions.NullIfEmpty(options.ErasureLedger),
            SharedLog is { } log ? UrlOf(log) : null
        );

    // Destinations with one connection string share its pool, or its file's write lock.
    private void AssignSlots()
    {
        foreach (
            var sharers in host.Destinations.Values.GroupBy(destination =>
                destination.Transport is null ? addresses[destination.Module].ConnectionString : null
            )
        )
        {
            var oneWriter =
                sharers.Key is not null && FileOf(sharers.Key) is not null
                    ? new HandlerSlots(1, holdsWriteLock: true) { KeepsThread = true }
                    : null;
            var pool = Setting(sharers.Key ?? "", "Maximum Pool Size", "MaxPoolSize") is { } size
                ? int.Parse(size, CultureInfo.InvariantCulture)
                : DefaultPoolSize;
            var share =
                sharers.Key is null || oneWriter is not null || options.MaxConcurrency is not null
                    ? null
                    : new PoolShare(pool / 2, sharers.Count());
            var count = options.MaxConcurrency ?? Math.Min(share?.MostForOne ?? DefaultConcurrency, DefaultConcurrency);
            foreach (var destination in sharers)
            {
                Slots[destination.Name] = oneWriter ?? new(count, share: share);
                share?.Members.Add(Slots[destination.Name]);
            }
        }
    }
}
