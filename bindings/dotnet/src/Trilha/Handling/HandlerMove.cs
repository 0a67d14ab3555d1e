using System.Globalization;

namespace Trilha;

/// <summary>A handler that may have run at another destination of its module before it got its route.</summary>
/// <remarks>These checks need no record of where it ran, so they cannot tell it from a new handler, and only warn. <see cref="MoveCheck"/> can.</remarks>
internal sealed record HandlerMove(ModuleDefinition Producer, string Message, HandlerDefinition Handler, string From)
{
    private const int ListedMessagesMax = 100;
    private static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Warns the author of a migration, who can still take the steps in order.</summary>
    public static void WarnOfNewRoutes(
        TrilhaHost host,
        string schema,
        IReadOnlyList<Route> before,
        IReadOnlyList<Route> after
    )
    {
        foreach (var (producer, message, handler, from) in AllOf(host))
        {
            var addsRoute =
                producer.Schema == schema && after.Except(before).Contains(new(message, handler.Destination));
            if (!addsRoute || !before.Contains(new(message, from)))
                continue;
            if (handler.MovingFrom is null)
                host.Logger.RouteMayMoveHandler(message, handler.Destination, handler.Handler.Name, from);
            else
                host.Logger.RouteMovesHandler(message, handler.Destination, handler.Handler.Name, from);
        }
    }

    /// <summary>Lists the waiting messages that lack a handler's route. Call it before the relay starts: once delivered, they look like those that the handler got.</summary>
    public static async Task WarnOfBacklogsAsync(
        TrilhaHost host,
        List<ModuleDefinition> producers,
        CancellationToken cancellationToken
    )
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(QueryTimeout);
        foreach (var move in AllOf(host).Where(move => producers.Contains(move.Producer)))
        {
            try
            {
                var rows = await host.ConnectAsync(move.Producer, move.ReadBacklogAsync, limit.Token)
                    .ConfigureAwait(false);
                if (rows.Count > 0)
                    move.WarnOfBacklog(host, rows);
            }
            catch (Exception error) when (!cancellationToken.IsCancellationRequested)
            {
                // Only the schema's owner may read these tables, and the relay waits for a database that is down.
                host.Logger.BacklogNotChecked(move.Handler.Handler.Name, error.Message);
            }
        }
    }

    private static IEnumerable<HandlerMove> AllOf(TrilhaHost host) =>
        from consumer in host.Modules
        from handler in consumer.Handlers
        from producer in host.Modules
        let message = handler.Named ?? producer.Messages.GetValueOrDefault(handler.Message)
        where message is not null && producer.Routes.Contains(new(message.Name, handler.Destination))
        from previous in consumer.Inboxes.Union([consumer.Name])
        where previous != handler.Destination && (handler.MovingFrom is null || handler.MovingFrom == previous)
        select new HandlerMove(producer, message.Name, handler, previous);

    // It starts from the lanes, because the view producer_outbox would also read every delivered message.
    private Task<List<object[]>> ReadBacklogAsync(Session session)
    {
        var prefix = session.Dialect.Prefix(Producer.Schema);
        var sql = $"""
            SELECT CAST(m.message_id AS text), count(*) OVER ()
            FROM {prefix}outbox_lane l CROSS JOIN {prefix}outbox_message m
            WHERE l.destination = (SELECT destination FROM {prefix}outbox_destination WHERE name = @p0)
                AND m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence
                AND m.message_type = @p1 AND (m.destinations >> l.destination) & 1 = 1
                AND NOT EXISTS (SELECT 1 FROM {prefix}outbox_destination d WHERE d.name = @p2 AND (m.destinations >> d.destination) & 1 = 1)
            ORDER BY m.message_id LIMIT {ListedMessagesMax}
            """;
        return session.QueryAsync(sql, From, Message, Handler.Destination);
    }

    private void WarnOfBacklog(TrilhaHost host, List<object[]> rows)
    {
        var count = Convert.ToInt64(rows[0][1], CultureInfo.InvariantCulture);
        var ids = rows.ConvertAll(row => (string)row[0]);
        if (Handler.MovingFrom is null)
            host.Logger.HandlerMissesBacklog(Handler.Handler.Name, count, Message, From, ids);
        else
            host.Logger.HandlerHasBacklog(Handler.Handler.Name, count, Message, From);
    }
}
