using System.Collections.Concurrent;
using System.Data.Common;
using Microsoft.Extensions.Logging;

namespace Trilha;

/// <summary>Decides when a module's messages and routes are checked, and logs each finding once.</summary>
/// <remarks>It belongs to the module, because a context without a container may have a host of its own.</remarks>
internal sealed class ProducerChecks(ModuleDefinition module)
{
    // A route that has been seen can only become a removed one, so a later check only adds a warning.
    private const int RouteIntervalMs = 1000;

    // For so long after that, one save's check stands for the others. If it fails, every save checks again.
    private const int RecheckMs = 250;

    private readonly Sampler<Type> sampler = new();
    private readonly ConcurrentDictionary<string, bool> reportedLosses = new();
    private readonly ConcurrentDictionary<(string Database, Route Route), KnownRoute> routes = new();

    public IReadOnlyCollection<string> FindLosses(object message, Type declared, string payload) =>
        sampler.Takes(message.GetType()) ? ReadBack.FindLosses(message, declared, payload, module.Json) : [];

    public void ReportLosses(ILogger logger, IEnumerable<string> members)
    {
        foreach (var member in members.Where(member => reportedLosses.TryAdd(member, true)))
            logger.MemberLost(module.Name, member);
    }

    /// <summary>The routes of these messages that have not been seen lately in this database.</summary>
    public List<Route> RoutesToCheck(DbConnection connection, List<OutgoingMessage> messages)
    {
        var (database, now) = (DatabaseOf(connection), Environment.TickCount64);
        List<Route> due = [];
        foreach (var route in module.Routes)
        {
            if (
                messages.Exists(message => message.Definition.Name == route.Message)
                && TakeCheck((database, route), now)
            )
                due.Add(route);
        }
        return due;
    }

    /// <summary>Remembers the routes that permit a save, and warns of each that has stopped being installed.</summary>
    public void NoteRoutes(ILogger logger, DbConnection connection, IEnumerable<(Route Route, RouteState State)> found)
    {
        foreach (var (route, state) in found.Where(each => each.State != RouteState.Missing))
        {
            var key = (DatabaseOf(connection), route);
            var isKnown = routes.TryGetValue(key, out var last) && last.State == state;
            routes[key] = new(state, Environment.TickCount64 + RouteIntervalMs);
            if (!isKnown && state == RouteState.Removed)
                logger.RouteRemoved(module.Name, route.Message, route.Destination);
            if (!isKnown && state == RouteState.Unreadable)
                logger.RouteUnreadable(module.Name, route.Message, route.Destination);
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
