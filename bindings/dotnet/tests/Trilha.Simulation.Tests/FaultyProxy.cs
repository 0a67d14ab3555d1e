using System.Net;
using System.Net.Sockets;

namespace Trilha.Simulation.Tests;

/// <summary>Passes connections on to the tests' PostgreSQL server, and cuts them at random bytes, most often around COMMIT and savepoints.</summary>
public sealed class FaultyProxy : IDisposable
{
    private const int PacketsPerCut = 400,
        CleanupsPerCut = 8,
        CommitsPerCut = 10;
    private static readonly Fact[] CommitCuts = [Fact.CutBeforeCommit, Fact.CutDuringCommit, Fact.CutAfterCommit];

    private readonly TcpListener listener = new(IPAddress.Loopback, 0);
    private readonly Action<Note> record;
    private int commitCuts;

    public FaultyProxy(ScratchDatabase database, Dice dice, Action<Note> record)
    {
        this.record = record;
        listener.Start();
        Database = database.With($"Port={((IPEndPoint)listener.LocalEndpoint).Port}");
        var serverPort = new Npgsql.NpgsqlConnectionStringBuilder(database.ConnectionString).Port;
        _ = Task.Run(async () =>
        {
            while (true)
                _ = ServeAsync(await listener.AcceptSocketAsync(), serverPort, dice.Fork());
        });
    }

    /// <summary>The database as it is reached through the proxy.</summary>
    public ScratchDatabase Database { get; }

    public void Dispose() => listener.Dispose();

    private static bool HasCommit(ReadOnlyMemory<byte> packet) => packet.Span.IndexOf("COMMIT\0"u8) >= 0;

    // Libraries tend to swallow the errors of these statements.
    private static bool IsCleanup(ReadOnlySpan<byte> packet) =>
        packet.IndexOf("ROLLBACK TO"u8) >= 0 || packet.IndexOf("RELEASE SAVEPOINT \""u8) >= 0;

    private async Task ServeAsync(Socket accepted, int serverPort, Dice dice)
    {
        using Socket client = accepted,
            server = new(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        client.NoDelay = true;
        await server.ConnectAsync(IPAddress.Loopback, serverPort);
        Fact? cut = null;
        Trilha.Tests.CommitFinder finder = new();
        await Task.WhenAny(
            CopyAsync(client, server, dice.Fork(), PassesRequestAsync),
            CopyAsync(server, client, dice.Fork(), answer => new(cut is null || !HasCommit(answer)))
        );

        async ValueTask<bool> PassesRequestAsync(ReadOnlyMemory<byte> request)
        {
            if (!finder.Commits(request.Span) || !dice.OneIn(CommitsPerCut))
                return true;
            cut = CommitCuts[Interlocked.Increment(ref commitCuts) % CommitCuts.Length];
            record(new(cut.Value));
            if (cut == Fact.CutDuringCommit)
            {
                // The client asks for the outcome while its COMMIT is still on the way.
                client.Shutdown(SocketShutdown.Send);
                await Task.Delay(dice.Next(300));
            }
            return cut != Fact.CutBeforeCommit;
        }
    }

    private async Task CopyAsync(Socket from, Socket to, Dice dice, Func<ReadOnlyMemory<byte>, ValueTask<bool>> passes)
    {
        var buffer = new byte[1 << 16];
        await using NetworkStream output = new(to);
        while (await from.ReceiveAsync(buffer) is > 0 and var size && await passes(buffer.AsMemory(0, size)))
        {
            var cuts = dice.OneIn(IsCleanup(buffer.AsSpan(0, size)) ? CleanupsPerCut : PacketsPerCut);
            await output.WriteAsync(buffer.AsMemory(0, cuts ? dice.Next(size + 1) : size));
            if (!cuts)
                continue;
            record(new(Fact.Cut));
            return;
        }
    }
}
