using System.Collections.Concurrent;
using System.Data.Common;
using Microsoft.Extensions.Logging;

namespace Trilha;

/// <summary>Checks a module's messages, decides when its routes are checked, and logs each finding once.</summary>
/// <remarks>It belongs to the module, because a context without a container may have a host of its own.</remarks>
internal sealed class ProducerChecks(ModuleDefinition module)
{
    // A route that has been seen can only become a removed one, so a later check only adds a warning.
    private const int RouteIntervalMs = 1000;

    // For so long after that, one save's check stands for the others. If it fails, every save checks again.
    private const int RecheckMs = 250;

    private readonly ConcurrentDictionary<(string Database, Route Route), KnownRoute> routes = new();

    /// <summary>The classes that the handlers of this process read.</summary>
    public HashSet<Type> HandledHere { get; set; } = [];

    /// <summary>Refuses a message that would not arrive as it is, and only where it is sent.</summary>
    public void Check(object message, MessageDefinition definition, string payload)
    {
        RequireOwnRoutes(definition);
        var type = definition.Type;
        if (
            MemberMap.ContractOf(type, module.Json) is { } contract
            && ReadBack.Find(message, contract, payload, HandledHere.Contains(type)) is { } loss
        )
            throw new InvalidOperationException(
                $"{type.Name} cannot be sent: {type.Name}{loss.Path} {MessageJson.LossAdvice}"
            );
    }

    /// <summary>A stored route takes every version of a name.</summary>
    public void RequireOwnRoutes(MessageDefinition message)
    {
        foreach (var (name, destination) in module.Routes)
        {
            if (name == message.Name && !module.Routing.Versioned.Contains((message, destination)))
            {
                throw new InvalidOperationException(
                    $"\"{destination}\" would also get {name} {message.Version}, because a route takes every version of a name. "
                        + $"Give {message.Type.Name} a name of its own, or a handler or `to:` for that destination too."
                );
            }
        }
    }

    public List<Route> RoutesOf(List<OutgoingMessage> messages) =>
        [.. module.Routes.Where(route => messages.Exists(message => message.Definition.Name == route.Message))];

    /// <summary>For an enqueue that does not check its routes itself: those that have not been seen lately in this database.</summary>
    public List<Route> RoutesToCheck(DbConnection connection, List<OutgoingMessage> messages) =>
        messages is []
            ? []
            : RoutesOf(messages).FindAll(route => TakeCheck((DatabaseOf(connection), route), Environment.TickCount64));

    /// <summary>Remembers the routes that permit a save, and warns of each that has stopped being installed.</summary>
    public void NoteRoutes(ILogger logger, DbConnection connection, IEnumerable<(Route Route, RouteState State)> found)
    {
        foreach (var (route, state) in found.Where(each => each.State != RouteState.Missing))
        {
            var key = (DatabaseOf(connection), route);
            var isKnown = routes.TryGetValue(key, out var last) && last.State == state;
            routes[key] = new(state, Environment.TickCount64 + RouteIntervalMs);
            if (!isKnown && state == RouteState.Removed)
                logger.RouteRemoved(
                    module.Name,
                    route.Message,
                    route.Destination,
                    ToolCommand.Of($"outbox route {route.Message} {route.Destination} --schema {module.Schema}")
                );
        }
    }

    private static string DatabaseOf(DbConnection connection) => $"{connection.DataSource}/{connection.Database}";

    private bool TakeCheck((string Database, Route Route) key, long now)
    {
        if (!routes.TryGetValue(key, out var known) || now >= known.NextAt + RecheckMs)
            return true;
        return now >= known.NextAt
            && !known.IsRechecked
            && routes.TryUpdate(key, known with { IsRechecked = true }, known);
    }

    private readonly record struct KnownRoute(RouteState State, long NextAt, bool IsRechecked = false);
}
