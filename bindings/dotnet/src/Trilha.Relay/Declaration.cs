namespace Trilha;

/// <summary>What runs for the messages of one destination of an outbox.</summary>
/// <param name="Destination">The handlers of the module that owns it, or its transport.</param>
/// <param name="Guests">Handlers of other modules, which are moving from or to this destination. Each module commits by itself.</param>
/// <param name="SlotsOf">The destination of this build whose slots they use.</param>
internal sealed record Receiver(Destination Destination, List<Destination> Guests, string SlotsOf)
{
    private const long DefaultTimeoutMs = 30_000;

    /// <summary>Null unless a handler of this relay has limits. The library's time limit is then the longest of the destination.</summary>
    public RelayArguments? Limited { get; init; }

    public IEnumerable<Destination> All => Guests.Append(Destination);

    /// <summary>The longest limit of the message's handlers; null for the library's.</summary>
    public long? TimeoutMsOf(MessageContext message) =>
        Limited is null || Destination.Transport is not null
            ? null
            : All.SelectMany(each => each.HandlersOf(message))
                .Max(each =>
                    (long?)(
                        LimitedHandler.Milliseconds(each.Handler.Limits?.Timeout)
                        ?? Limited.TimeoutMs
                        ?? DefaultTimeoutMs
                    )
                );
}

/// <summary>The handlers and routes that this process declares to one outbox. The C library compares builds, and says where each handler runs.</summary>
internal sealed class Declaration
{
    private readonly TrilhaHost host;
    private readonly RelayPlan plan;
    private readonly RelayArguments relay;
    private readonly ModuleDefinition? owner;
    private readonly List<DeclaredHandler> items = [];

    // Parallel to the first items. A class has one subscription for each major version.
    private readonly List<List<Subscription>> listeners = [];

    public Declaration(TrilhaHost host, RelayPlan plan, RelayArguments relay)
    {
        (this.host, this.plan, this.relay, owner) = (host, plan, relay, plan.OwnerOf(relay));
        var routes = host
            .Modules.Where(module => module.Schema == relay.Schema)
            .SelectMany(module => module.Routes)
            .ToHashSet();
        var handlers = host
            .Destinations.Values.SelectMany(destination => destination.AllSubscriptions)
            .Where(each => each.YieldsTo is null && MayCarry(routes, each.Message.Name))
            .GroupBy(each => (each.Message.Name, each.Handler.Destination, each.Handler.Handler))
            .ToLookup(same => same.Any(each => each.Handler.RunsAt.Any(relay.Destinations.Contains)));
        listeners.AddRange(handlers[true].Select(same => same.ToList()));
        items.AddRange(
            listeners.Select(same =>
                Describe(same.TrueForAll(each => each.Handler.IsRetired) ? "retired" : "listener", same)
            )
        );
        items.AddRange(handlers[false].Select(same => Describe("other", [.. same])));
        // Another application may run the same class at a destination that this one only sends to.
        items.AddRange(
            from route in routes
            where
                !host.Destinations.ContainsKey(route.Destination)
                && !host.Modules.Any(module => module.Name == route.Destination)
            from same in handlers[true]
            where same.Key.Name == route.Message
            select new DeclaredHandler("other", route.Message, route.Destination, same.Key.Handler.ToString())
        );
        items.AddRange(routes.Select(route => new DeclaredHandler("route", route.Message, route.Destination)));
    }

    public IReadOnlyList<DeclaredSchedule> Schedules { get; init; } = [];

    /// <summary>A relay that only purges has no heartbeat, and so declares nothing.</summary>
    private bool IsNeeded => items.Count > 0 && relay.Destinations.Count + relay.Webhooks.Count > 0;

    public async Task<Declared> DeclareAsync()
    {
        if (relay.Erasures is { } erasures)
            await OutboxJobs
                .RunBlocking(() =>
                    RelayHandle.CallWithoutRelay<object?>("checkLedger", new LedgerArguments(relay.Url, erasures))
                )
                .ConfigureAwait(false);
        // A mistake must stop the start before the declaration changes a route.
        if (LimitedHandler.AllOf(relay, relay.Destinations.Select(name => host.Destinations[name])) is { } unplaced)
            RelayHandle.CallWithoutRelay<object?>("checkLimits", relay with { Limits = unplaced });
        var result = IsNeeded
            ? await OutboxJobs
                .RunBlocking(() =>
                    RelayHandle.CallWithoutRelay<DeclareResult>(
                        "declareHandlers",
                        new DeclareArguments(relay.Url, relay.Schema, items, "restore", "movingFrom: \"{}\"", Schedules)
                    )
                )
                .ConfigureAwait(false)
            : new([], [], null);
        foreach (var (_, item) in result.Handlers.Zip(items).Where(each => each.First.Past == "ignored"))
            host.Logger.FromIgnored(item.Place!, item.Type, item.Name);
        var inboxMoves = await ReadInboxMovesAsync(result).ConfigureAwait(false);
        var receivers = Place(result, inboxMoves);
        var limits = LimitedHandler.AllOf(relay, receivers.Values.SelectMany(each => each.All));
        if (limits is not null)
            receivers = receivers.ToDictionary(each => each.Key, each => each.Value with { Limited = relay });
        return new(
            relay with
            {
                Destinations = [.. receivers.Keys],
                Build = result.Build,
                Limits = limits,
            },
            receivers,
            result.Missing.Count > 0
        );
    }

    private DeclaredHandler Describe(string role, List<Subscription> same) =>
        new(
            role,
            same[0].Message.Name,
            same[0].Handler.Destination,
            same[0].Handler.Handler.ToString(),
            same.Select(each => each.Handler.MovingFrom).OfType<string>().FirstOrDefault(),
            same.Min(each => each.Handler.From) switch
            {
                null => null,
                var time when time <= DateTimeOffset.UnixEpoch => "start",
                var time => OutboxTarget.TimeText(time),
            },
            same.Select(each => each.Handler.RenamedFrom).OfType<string>().FirstOrDefault(),
            HomeOf(same[0]).Module.StoredName,
            string.Concat(plan.OtherInboxesOf(HomeOf(same[0]).Module).Select(module => $"{module.StoredName}\n"))
        );

    // A type that a module of this process produces is in that module's outbox alone.
    private bool MayCarry(HashSet<Route> routes, string message) =>
        routes.Count == 0
        || routes.Any(route => route.Message == message)
        || !host.Modules.Any(module => module.Routes.Any(route => route.Message == message));

    /// <summary>The moves that release 0.7.0 began. Its relays run the handler wherever a message arrives first, so only inbox rows can say whether it has run.</summary>
    private async Task<HashSet<(string Message, string From, string To)>> ReadInboxMovesAsync(DeclareResult result)
    {
        if (
            owner is null
            || !result.Handlers.Zip(items).Any(each => each is ({ Move: not null }, { Formerly: not null }))
        )
            return [];
        var rows = await host.ConnectAsync(
                owner,
                session =>
                    session.QueryAsync(
                        $"SELECT message_type, moving_from, destination FROM {session.Dialect.Prefix(relay.Schema)}"
                            + (session.Dialect == Dialect.Postgres ? "outbox_handler_places()" : "outbox_handler_place")
                    ),
                CancellationToken.None
            )
            .ConfigureAwait(false);
        return [.. rows.Select(row => ((string)row[0], (string)row[1], (string)row[2]))];
    }

    private Dictionary<string, Receiver> Place(DeclareResult result, HashSet<(string, string, string)> inboxMoves)
    {
        var placed = (
            from pair in listeners.Zip(result.Handlers)
            from name in pair.Second.RunsAt
            from each in pair.First
            let handler = each.Handler
            let usesInbox = handler.MovingFrom is not null
                && inboxMoves.Contains((each.Message.Name, handler.MovingFrom, handler.Destination))
            select (
                Name: name,
                Subscription: usesInbox
                    ? each with
                    {
                        YieldsTo = name == handler.Destination ? null : handler.Destination,
                    }
                    : each with
                    {
                        Move = pair.Second.Move,
                        FormerInbox = host.Modules.FirstOrDefault(module =>
                            module.StoredName == pair.Second.FormerInbox
                        ),
                    }
            )
        ).ToLookup(each => each.Name, each => each.Subscription);
        var planned = relay.Destinations.Where(name =>
            host.Destinations[name] is { Transport: not null }
            || host.Destinations[name].AllSubscriptions.Any(each => each.YieldsTo is null)
        );
        return planned
            .Union(placed.Select(each => each.Key))
            .ToDictionary(name => name, name => ReceiverAt(name, [.. placed[name]]));
    }

    private Receiver ReceiverAt(string name, List<Subscription> placed)
    {
        var known = host.Destinations.GetValueOrDefault(name);
        var undeclared = known?.AllSubscriptions.Where(each =>
            each.YieldsTo is null && !listeners.Exists(same => same.Contains(each))
        )
            ?? [];
        var byModule = placed.Concat(undeclared).ToLookup(each => HomeOf(each).Module);
        var home = known ?? HomeOf(placed[0]);
        var guests = byModule
            .Where(each => each.Key != home.Module || home.Transport is not null)
            .Select(each => At(HomeOf(each.First())) with { Consumer = $"{name}/{each.Key.Name}", IsOrdered = false });
        return new(home.Transport is null ? At(home) : home, [.. guests], home.Name);

        // Handlers of one message run in the order of their calls.
        Destination At(Destination like) =>
            like with
            {
                Name = name,
                Consumer = name,
                Subscriptions = Destination.ByMessage(
                    byModule[like.Module].Select(Alone).OrderBy(each => like.Module.Handlers.IndexOf(each.Handler))
                ),
            };

        // The former module's row stands for the classes that have stayed there, which would skip the message.
        Subscription Alone(Subscription each) =>
            each.FormerInbox is { } former && byModule[former].Any(other => other.Message.Name == each.Message.Name)
                ? each with
                {
                    FormerInbox = null,
                }
                : each;
    }

    private Destination HomeOf(Subscription subscription) => host.Destinations[subscription.Handler.Destination];
}

/// <summary>What an outbox has answered to a declaration.</summary>
internal sealed record Declared(
    RelayArguments Relay,
    IReadOnlyDictionary<string, Receiver> Receivers,
    bool LacksRoutes
);
