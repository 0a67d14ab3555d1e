using System.Data.Common;
using System.Text.Json;

namespace Trilha;

/// <summary>The local relay's permission to lease one lane.</summary>
internal sealed record LaneReservation(long Relay, string Destination, string MessageId, string Owner, long LeaseMs)
{
    /// <summary>Whether its receiver needs the message's predecessor, which only the outbox knows.</summary>
    public bool NeedsPrevious { get; init; }
}

/// <summary>The leases that a save of one message takes for the local relay, which then needs no claim.</summary>
/// <remarks>The relay decides whether it has room, and the database whether a lane may be leased.</remarks>
internal sealed class SaveLeases(IRelay relay, ModuleDefinition module, OutgoingMessage message, List<Route> routes)
{
    // Each lengthens the save.
    private const int LeasesMax = 4;

    private readonly LaneReservation?[] reservations = new LaneReservation?[routes.Count];

    // Null until the server has answered. Only the C library reads a report, and a lane that is not leased has none.
    private string?[]? reports;

    /// <summary>Whether no destination is left for a claim.</summary>
    public bool CoverAll => reports is { Length: > 0 } && !reports.Contains(null);

    /// <summary>Asks for each lane that the relay has room for. <see cref="End"/> must follow.</summary>
    public void Reserve(DbConnection connection, PostgresWrite write)
    {
        for (int index = 0, reserved = 0; index < routes.Count && reserved < LeasesMax; index++)
        {
            reservations[index] = relay.Reserve(module, connection, routes[index].Destination, message.Id);
            reserved += reservations[index] is null ? 0 : 1;
        }
        write.AskForLeases(reservations);
    }

    public void Read(PostgresWrite write, List<object[]> rows) => reports = write.LeasesIn(rows);

    /// <summary>Passes the lanes to the relay, whatever became of the transaction.</summary>
    public void End(bool isCommitted)
    {
        string? json = null;
        for (var index = 0; index < reservations.Length; index++)
        {
            if (reservations[index] is not { } lane)
                continue;
            var report = reports?[index];
            var copy = report is null || lane.NeedsPrevious ? null : json ??= MessageAsJson();
            relay.EndReservation(lane, report, copy, mayBeLeased: reports is null || report is not null, isCommitted);
        }
    }

    private string MessageAsJson()
    {
        var members = Dialect.MessageColumns.ToDictionary(column => column.Name, column => column.Value(message));
        members["origin"] = module.StoredName;
        return JsonSerializer.Serialize(members);
    }
}
