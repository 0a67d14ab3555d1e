using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Npgsql;

namespace Trilha.Tests;

public enum Cut
{
    BeforeCommit,
    AfterCommit,
}

/// <summary>Passes connections on to the tests' server. It counts round trips, and can cut the connection of a COMMIT.</summary>
public sealed class PostgresProxy : IDisposable
{
    private readonly TcpListener listener = new(IPAddress.Loopback, 0);
    private readonly int serverPort;
    private readonly ConcurrentQueue<TcpClient> clients = [];
    private Plan? plan;
    private int roundTrips;

    public PostgresProxy(string connectionString)
    {
        serverPort = new NpgsqlConnectionStringBuilder(connectionString).Port;
        listener.Start();
        _ = Task.Run(async () =>
        {
            while (true)
                _ = ServeAsync(await listener.AcceptTcpClientAsync());
        });
    }

    /// <summary>Append it to a connection string.</summary>
    public string Settings => $";Port={((IPEndPoint)listener.LocalEndpoint).Port}";

    /// <summary>How long it holds back each answer.</summary>
    public TimeSpan Delay { get; set; }

    public bool HasCut { get; private set; }

    /// <summary>Cuts the next COMMIT, and runs <paramref name="meanwhile"/> before the client notices.</summary>
    public void CutNext(Cut cut, Action? meanwhile = null) => plan = new(cut, meanwhile);

    /// <summary>Cuts the connections that exist now.</summary>
    public void CutAll()
    {
        foreach (var client in clients)
            client.Dispose();
    }

    public async Task<int> CountAsync(Func<Task> work)
    {
        roundTrips = 0;
        await work();
        return roundTrips;
    }

    public void Dispose() => listener.Dispose();

    private static async Task CopyAsync(
        TcpClient from,
        TcpClient to,
        Func<ReadOnlyMemory<byte>, bool> passes,
        Func<TimeSpan>? delay = null
    )
    {
        var buffer = new byte[1 << 16];
        while (await from.GetStream().ReadAsync(buffer) is > 0 and var size && passes(buffer.AsMemory(0, size)))
        {
            await Task.Delay(delay?.Invoke() ?? TimeSpan.Zero);
            await to.GetStream().WriteAsync(buffer.AsMemory(0, size));
        }
    }

    private async Task ServeAsync(TcpClient accepted)
    {
        using TcpClient client = accepted,
            server = new() { NoDelay = true };
        client.NoDelay = true;
        clients.Enqueue(client);
        await server.ConnectAsync(IPAddress.Loopback, serverPort);
        Plan? taken = null;
        CommitFinder finder = new();
        RequestParser parser = new();
        await Task.WhenAny(
            CopyAsync(client, server, Request),
            CopyAsync(server, client, answer => taken is null || answer.Span.IndexOf("COMMIT\0"u8) < 0, () => Delay)
        );
        HasCut |= taken is not null;
        taken?.Meanwhile?.Invoke();

        bool Request(ReadOnlyMemory<byte> bytes)
        {
            if (parser.EndsRequest(bytes.Span))
                Interlocked.Increment(ref roundTrips);
            if (finder.Commits(bytes.Span))
                taken = Interlocked.Exchange(ref plan, null);
            return taken?.Cut != Cut.BeforeCommit;
        }
    }

    private sealed record Plan(Cut Cut, Action? Meanwhile);
}
