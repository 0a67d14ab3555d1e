using System.Globalization;
using System.Text.Json;

namespace Trilha;

/// <summary>Where a module's handler class takes a message. The producer's outbox keeps that of the last start. <c>MovingFrom</c> is empty unless it is moving.</summary>
/// <remarks><c>Handler</c> is the full name, because many applications call every handler's class <c>Handler</c>.</remarks>
internal sealed record HandlerPlace(
    string Module,
    string Message,
    string Handler,
    string Destination,
    string MovingFrom
)
{
    public (string Module, string Message, string Handler) Key => (Module, Message, Handler);

    public IEnumerable<string> RunsAt => MovingFrom == "" ? [Destination] : [MovingFrom, Destination];

    /// <summary>Those of a producer's messages. A class with several destinations for one message has not moved between them, and is left out.</summary>
    public static List<HandlerPlace> AllOf(TrilhaHost host, ModuleDefinition producer)
    {
        var places =
            from consumer in host.Modules
            from handler in consumer.Handlers
            let message = handler.Named ?? producer.Messages.GetValueOrDefault(handler.Message)
            where message is not null && producer.Routes.Any(route => route.Message == message.Name)
            select new HandlerPlace(
                consumer.Name,
                message.Name,
                handler.Handler.ToString(),
                handler.Destination,
                handler.MovingFrom ?? ""
            );
        return
        [
            .. places.Distinct().GroupBy(each => each.Key).Where(same => same.Count() == 1).Select(Enumerable.Single),
        ];
    }
}

/// <summary>A stored place, with the damage of the handler's last move that left out a step.</summary>
internal sealed record StoredPlace(HandlerPlace Place, string? Fault, TimeSpan FaultAge);

/// <summary>The first of some waiting messages.</summary>
internal sealed record WaitingMessages(long Count, List<string> FirstIds);

/// <summary>What an outbox knows about the moves of handlers. On PostgreSQL it needs the duty <c>relay</c>.</summary>
internal sealed class HandlerPlaceStore(Session session, string schema)
{
    private const string SqliteNowUs = "CAST((julianday('now') - 2440587.5) * 86400000000 AS INTEGER)";

    private string Prefix => session.Dialect.Prefix(schema);

    private bool IsPostgres => session.Dialect == Dialect.Postgres;

    public async Task<List<StoredPlace>> ReadAsync()
    {
        var sql = IsPostgres
            ? $"SELECT * FROM {Prefix}outbox_handler_places()"
            : $"SELECT module, message_type, handler, destination, moving_from, fault, ({SqliteNowUs} - fault_us) / 1000000 FROM {Prefix}outbox_handler_place";
        var rows = await session.QueryAsync(sql).ConfigureAwait(false);
        return rows.ConvertAll(row => new StoredPlace(
            new((string)row[0], (string)row[1], (string)row[2], (string)row[3], (string)row[4]),
            row[5] as string,
            TimeSpan.FromSeconds(row[6] as long? ?? 0)
        ));
    }

    /// <summary>A row that already has its place stays as it is, so that of replicas that start together only the first reports a fault.</summary>
    public Task WriteAsync(IEnumerable<(HandlerPlace Place, string? Fault)> changes)
    {
        var sql = IsPostgres
            ? $"SELECT 1 FROM {Prefix}outbox_handler_places_put(@p0::jsonb)"
            : $"""
                INSERT INTO {Prefix}outbox_handler_place (module, message_type, handler, destination, moving_from, fault, fault_us)
                SELECT json_extract(value, '$[0]'), json_extract(value, '$[1]'), json_extract(value, '$[2]'), json_extract(value, '$[3]'), json_extract(value, '$[4]'),
                    json_extract(value, '$[5]'), CASE WHEN json_extract(value, '$[5]') IS NOT NULL THEN {SqliteNowUs} END FROM json_each(@p0) WHERE true
                ON CONFLICT (module, message_type, handler) DO UPDATE SET destination = excluded.destination, moving_from = excluded.moving_from,
                    fault = coalesce(excluded.fault, fault), fault_us = coalesce(excluded.fault_us, fault_us)
                WHERE (destination, moving_from) <> (excluded.destination, excluded.moving_from)
                """;
        var rows = changes.Select(each =>
            new[]
            {
                each.Place.Module,
                each.Place.Message,
                each.Place.Handler,
                each.Place.Destination,
                each.Place.MovingFrom,
                each.Fault,
            }
        );
        return session.QueryAsync(sql, JsonSerializer.Serialize(rows));
    }

    public Task RemoveAsync(IEnumerable<HandlerPlace> places)
    {
        var sql = IsPostgres
            ? $"SELECT 1 FROM {Prefix}outbox_handler_places_put(@p0::jsonb)"
            : $"""
                DELETE FROM {Prefix}outbox_handler_place WHERE (module, message_type, handler) IN (
                    SELECT json_extract(value, '$[0]'), json_extract(value, '$[1]'), json_extract(value, '$[2]') FROM json_each(@p0))
                """;
        var keys = places.Select(each => new[] { each.Module, each.Message, each.Handler });
        return session.QueryAsync(sql, JsonSerializer.Serialize(keys));
    }

    /// <summary>Those that wait at a destination, and that another one has finished or, without <paramref name="routed"/>, never gets.</summary>
    public async Task<WaitingMessages> WaitingOnlyAtAsync(string message, string destination, string other, bool routed)
    {
        var sql = IsPostgres
            ? $"SELECT message_id::text, total FROM {Prefix}outbox_waiting_only_at(@p0, @p1, @p2, @p3)"
            : $"""
                SELECT m.message_id, count(*) OVER () FROM {Prefix}outbox_destination d
                CROSS JOIN {Prefix}outbox_lane l ON l.destination = d.destination
                CROSS JOIN {Prefix}outbox_message m ON m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence AND (m.destinations >> d.destination) & 1 = 1
                LEFT JOIN {Prefix}outbox_destination o ON o.name = @p2 AND (m.destinations >> o.destination) & 1 = 1
                WHERE d.name = @p1 AND m.message_type = @p0 AND (o.name IS NOT NULL) = @p3 AND NOT EXISTS (
                    SELECT 1 FROM {Prefix}outbox_lane x WHERE x.destination = o.destination AND x.aggregate_id = m.aggregate_id AND x.head_sequence <= m.aggregate_sequence)
                ORDER BY m.message_id LIMIT 100
                """;
        var rows = await session.QueryAsync(sql, message, destination, other, routed).ConfigureAwait(false);
        return new(
            rows is [var first, ..] ? Convert.ToInt64(first[1], CultureInfo.InvariantCulture) : 0,
            rows.ConvertAll(row => (string)row[0])
        );
    }

    /// <summary>Whether a live worker delivers to the destination.</summary>
    public async Task<bool> IsServedAsync(string destination)
    {
        var sql = IsPostgres
            ? $"SELECT 1 WHERE {Prefix}outbox_is_served(@p0)"
            : $"SELECT 1 FROM {Prefix}outbox_worker WHERE expected_us > {SqliteNowUs} AND instr(', ' || destinations || ', ', ', ' || @p0 || ', ') > 0";
        return (await session.QueryAsync(sql, destination).ConfigureAwait(false)).Count > 0;
    }

    public async Task<bool> HasRouteAsync(Route route) =>
        await session.Dialect.ReadRoutesAsync(session, schema, [route]).ConfigureAwait(false) is [RouteState.Installed];
}
