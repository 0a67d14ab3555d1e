using Npgsql;

namespace Trilha.Tests;

/// <summary>Deliveries that wait for their handlers while the server restarts or fails over.</summary>
[Trait("Platform", "Linux")]
public sealed class FailoverTests : IDisposable
{
    private const string Leases = "SELECT 1 FROM outbox_purchasing.outbox_lane WHERE state = 'L'";
    private const string FlushLeases = "SELECT setval('outbox_budget.outbox_wal_record', 0)";

    private readonly string servers = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());
    private readonly Gate gate = new();

    public FailoverTests() => Replica("start", servers, "--owner", $"{Environment.ProcessId}");

    public void Dispose() => Replica("stop", servers);

    [Fact]
    public async Task A_failover_leaves_no_effect_of_a_lost_message()
    {
        await using var app = await StartAsync();
        await QueueAsync(app, "kept", 4);
        app.Database.Query(FlushLeases);
        foreach (var (node, setting) in new[] { ("a", "synchronous_standby_names"), ("b", "primary_conninfo") })
        {
            Node(node).Query($"ALTER SYSTEM SET {setting} = ''");
            Node(node).Query("SELECT pg_reload_conf()");
        }
        await app.UntilAsync(() => Node("a").Query("SELECT 1 FROM pg_stat_replication") is []);
        await QueueAsync(app, "lost", 12);
        Replica("kill", servers, "a");
        Replica("promote", servers, "b");

        gate.Opened.SetResult();
        await app.UntilAsync(() => gate.Refused == 12);
        await app.UntilAsync(() => Node("b").Query("SELECT 1 FROM outbox_purchasing.outbox_lane") is []);
        Assert.Equal(Enumerable.Repeat("kept", 4), Node("b").Query("SELECT note FROM reservations"));
        // These were to write their inbox row last.
        Assert.Contains(app.Calls, call => call.Note == "lost");
        Assert.Empty(app.Failures);
        Assert.Empty(Node("b").Query("SELECT 1 FROM outbox_purchasing.outbox_attempt"));
    }

    [Fact]
    public async Task A_restart_refuses_and_repeats_nothing()
    {
        await using var app = await StartAsync();
        await QueueAsync(app, "kept", 8);
        app.Database.Query(FlushLeases);
        Replica("kill", servers, "a");
        TestDatabase.Run(TestDatabase.Folder("Root") + "tools/private-postgres", "resume", $"{servers}/a");
        app.Database.ClearQueryPool();

        gate.Opened.SetResult();
        await app.DeliveredAsync();
        Assert.Equal((8, 8, 0), (app.Reservations.Count, app.Calls.Count, gate.Refused));
        Assert.Empty(app.Failures);
    }

    private static void Replica(params string[] arguments) =>
        TestDatabase.Run(TestDatabase.Folder("Root") + "tools/private-replica", arguments);

    private static async Task QueueAsync(App app, string note, int count)
    {
        var leased = app.Database.Query(Leases).Count + count;
        await using App producer = new(app.Database);
        var db = producer.Db();
        for (var key = 0; key < count; key++)
            db.Enqueue(new Approved(note), new AggregateKey(note, $"{key}"));
        await db.SaveChangesAsync();
        await app.UntilAsync(() => app.Database.Query(Leases).Count == leased);
    }

    private TestDatabase Node(string name) =>
        new(Store.Postgres, TestDatabase.FromUrl(File.ReadAllText($"{servers}/{name}/url")));

    private async Task<App> StartAsync()
    {
        await using (App installer = new(Node("a")))
            TestDatabase.Create(installer.Host.Services);
        var hosts = "ab"
            .Select(name => new NpgsqlConnectionStringBuilder(Node($"{name}").ConnectionString))
            .Select(each => $"{each.Host}:{each.Port}");
        App app = new(Node("a"))
        {
            Settings = $";Host={string.Join(',', hosts)};Target Session Attributes=primary;Host Recheck Seconds=0",
            Budget = t => t.Use<Gate>(),
            Register = services => services.AddSingleton(gate),
        };
        await app.StartRelayAsync(options =>
            (options.MaxConcurrency, options.MaxLanes, options.MaxLanesPerTenant) = (1, 32, 32)
        );
        return app;
    }

    private sealed class Gate : IMessageMiddleware
    {
        public TaskCompletionSource Opened { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
        public int Refused { get; private set; }

        public async Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken)
        {
            await Opened.Task;
            try
            {
                await next();
            }
            catch (TrilhaException error) when (error.Code == "SERVER_CHANGED")
            {
                Refused++;
                throw;
            }
        }
    }
}
