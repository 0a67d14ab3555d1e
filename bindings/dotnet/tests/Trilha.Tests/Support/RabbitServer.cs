using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

namespace Trilha.Tests;

/// <summary>Debian's RabbitMQ on loopback, with its own port mapper, ports, cookie and folder.</summary>
public sealed class RabbitServer : IDisposable
{
    // The script in /usr/sbin would change to the system's user and folders.
    private const string Script = "/usr/lib/rabbitmq/bin/rabbitmq-server";

    private readonly string folder = Directory.CreateTempSubdirectory("rabbit").FullName;
    private readonly ConcurrentQueue<string?> output = [];
    private readonly Dictionary<string, string> environment;
    private readonly Process portMapper;
    private Process? broker;

    public RabbitServer()
    {
        Assert.True(File.Exists(Script), "RabbitMQ is not installed. Run `tools/install-deps test`.");
        using Socket amqp = Reserve(),
            mapper = Reserve(),
            distribution = Reserve();
        var password = $"{Guid.NewGuid():N}";
        Uri = new($"amqp://test:{password}@127.0.0.1:{PortOf(amqp)}/");
        File.WriteAllText($"{folder}/plugins", "[].");
        File.WriteAllLines(
            $"{folder}/rabbitmq.conf",
            [
                $"listeners.tcp.1 = 127.0.0.1:{Uri.Port}",
                "distribution.listener.interface = 127.0.0.1",
                "default_user = test",
                $"default_pass = {password}",
            ]
        );
        environment = new()
        {
            ["HOME"] = folder,
            ["ERL_EPMD_ADDRESS"] = "127.0.0.1",
            ["ERL_EPMD_PORT"] = $"{PortOf(mapper)}",
            // Also for the short-lived node that the broker starts.
            ["ERL_FLAGS"] = "+S 1 -start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
            ["RABBITMQ_NODENAME"] = "test@localhost",
            ["RABBITMQ_DIST_PORT"] = $"{PortOf(distribution)}",
            ["RABBITMQ_CONF_ENV_FILE"] = $"{folder}/env.conf",
            ["RABBITMQ_CONFIG_FILE"] = $"{folder}/rabbitmq.conf",
            ["RABBITMQ_CONFIG_FILES"] = $"{folder}/conf.d",
            ["RABBITMQ_ADVANCED_CONFIG_FILE"] = $"{folder}/advanced.config",
            ["RABBITMQ_ENABLED_PLUGINS_FILE"] = $"{folder}/plugins",
            ["RABBITMQ_MNESIA_BASE"] = $"{folder}/data",
            ["RABBITMQ_LOG_BASE"] = $"{folder}/log",
            ["RABBITMQ_LOGS"] = "-",
            ["RABBITMQ_SCHEDULER_BIND_TYPE"] = "u",
        };
        mapper.Close();
        portMapper = Start("epmd");
    }

    public Uri Uri { get; }

    public async Task StartAsync()
    {
        output.Clear();
        broker = Start(Script);
        var clock = Stopwatch.StartNew();
        while (!output.Any(line => line?.Contains("Server startup complete") == true))
        {
            Assert.False(broker.HasExited || clock.Elapsed.TotalMinutes > 3, string.Join('\n', output));
            await Task.Delay(100);
        }
    }

    public void Kill()
    {
        broker?.Kill(entireProcessTree: true);
        broker?.WaitForExit();
    }

    public void Dispose()
    {
        Kill();
        portMapper.Kill();
        Directory.Delete(folder, recursive: true);
    }

    private static Socket Reserve()
    {
        Socket socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        return socket;
    }

    private static int PortOf(Socket socket) => ((IPEndPoint)socket.LocalEndPoint!).Port;

    private Process Start(string program)
    {
        ProcessStartInfo start = new(program)
        {
            WorkingDirectory = folder,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        foreach (var inherited in start.Environment.Keys.Except(["PATH", "LC_ALL", "TMPDIR"]).ToList())
            start.Environment.Remove(inherited);
        foreach (var (name, value) in environment)
            start.Environment[name] = value;
        var process = Process.Start(start)!;
        process.OutputDataReceived += (_, line) => output.Enqueue(line.Data);
        process.ErrorDataReceived += (_, line) => output.Enqueue(line.Data);
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
        return process;
    }
}
