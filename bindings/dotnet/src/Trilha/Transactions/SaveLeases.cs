using System.Data.Common;

namespace Trilha;

/// <summary>The local relay's permission to lease one lane.</summary>
internal sealed record LaneReservation(long Relay, string Destination, string MessageId, string Owner, long LeaseMs);

/// <summary>The leases that a save of one message takes for the local relay, which then needs no claim.</summary>
/// <remarks>The relay decides whether it has room, and the database whether a lane may be leased.</remarks>
internal sealed class SaveLeases(IRelay relay, ModuleDefinition module, OutgoingMessage message)
{
    // Each lengthens the save by a statement.
    private const int LeasesMax = 4;

    private readonly List<LaneReservation> reservations = [];
    private int destinations;

    // Null until the server has answered. Only the C library reads a report, and a lane that is not leased has none.
    private string?[]? reports;

    /// <summary>Whether no destination is left for a claim.</summary>
    public bool CoverAll => reports?.Length == destinations && !reports.Contains(null);

    /// <summary>Adds a statement for each lane that the relay has room for. <see cref="End"/> must follow.</summary>
    public void Reserve(DbConnection connection, PostgresWrite write)
    {
        foreach (var route in module.Routes)
        {
            if (route.Message != message.Definition.Name)
                continue;
            destinations++;
            if (
                reservations.Count < LeasesMax
                && relay.Reserve(module, connection, route.Destination, message.Id) is { } lane
            )
            {
                reservations.Add(lane);
                write.AddLease(lane);
            }
        }
    }

    public void Read(PostgresWrite write, List<object[]> rows) => reports = write.LeasesIn(rows, reservations.Count);

    /// <summary>Passes the lanes to the relay, whatever became of the transaction.</summary>
    public void End(bool isCommitted)
    {
        for (var index = 0; index < reservations.Count; index++)
        {
            var report = reports?[index];
            relay.EndReservation(
                reservations[index],
                report,
                mayBeLeased: reports is null || report is not null,
                isCommitted
            );
        }
    }
}
