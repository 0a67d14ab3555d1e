using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Npgsql;

namespace Trilha.Tests;

/// <summary>Tests that need a process or a server of their own.</summary>
[Trait("Platform", "Linux")]
public class ProcessTests
{
    [Theory]
    [InlineData(Store.Postgres, "short endless")]
    [InlineData(Store.Sqlite, "short")]
    [InlineData(Store.Sqlite, "endless")]
    public async Task SIGTERM_lets_a_short_handler_commit_and_gives_an_endless_one_back(Store store, string running)
    {
        await using App producer = new(store);
        var notes = running.Split(' ');
        foreach (var note in notes)
            await producer.SendAsync(new Approved(note), note);
        using Worker worker = new(producer.Database);
        await producer.UntilAsync(() => worker.Output.Count == notes.Length);
        await worker.TerminateAsync();
        Assert.Equal(notes.Except(["endless"]), producer.Reservations);
        Assert.DoesNotContain(worker.Output, line => line.StartsWith("Error"));

        await using App next = new(producer.Database);
        await next.StartRelayAsync();
        await next.DeliveredAsync();
        Assert.Equal(notes, next.Reservations);
        Assert.All(next.Calls, call => Assert.Equal(1, call.Context.Attempt));
    }

    [Theory, EveryCase]
    public async Task An_exit_under_load_keeps_its_status_and_loses_nothing(Store store)
    {
        await using App producer = new(store);
        var (db, notes) = (
            producer.Db(),
            Enumerable.Range(0, 200).Select(number => number == 100 ? "exit" : $"{number}").ToList()
        );
        foreach (var (index, note) in notes.Index())
            db.Enqueue(new Approved(note), new AggregateKey("order", $"{index % 10}"));
        await db.SaveChangesAsync();
        using (Worker worker = new(producer.Database))
            await worker.EndedAsync();

        await using App next = new(producer.Database);
        await next.StartRelayAsync();
        await next.DeliveredAsync();
        Assert.Equal(notes.Order(), next.Reservations.Order());
    }

    [Theory]
    [InlineData(Store.Postgres, "failure")]
    [InlineData(Store.Sqlite, "failure")]
    [InlineData(Store.Postgres, "unhandled")]
    [InlineData(Store.Sqlite, "kill")]
    public async Task A_crash_in_a_handler_uses_an_attempt_and_the_next_process_takes_over(Store store, string crash)
    {
        await using App producer = new(store);
        await producer.SendAsync(new Approved(crash));
        using (Worker worker = new(producer.Database))
            Assert.NotEqual(0, await worker.ExitCodeAsync());

        await using App next = new(producer.Database);
        await next.StartRelayAsync();
        await next.DeliveredAsync();
        Assert.Equal([crash], next.Reservations);
        Assert.Equal(2, Assert.Single(next.Calls).Context.Attempt);
        Assert.Contains("relay.suspect", string.Join('\n', next.Log));
        if (crash != "failure") // that process has ended its own lease
            Assert.Contains("relay.took_over", string.Join('\n', next.Log));
    }

    [Theory]
    [InlineData(Store.Postgres, "purchasing", "budget")]
    [InlineData(Store.Sqlite, "budget", "purchasing")]
    public async Task The_bad_messages_of_one_module_make_no_message_of_another_rest(
        Store store,
        string bad,
        string good
    )
    {
        await using App app = new(store);
        foreach (var key in Enumerable.Range(0, 2))
            await SendAsync(good, "good", key);
        foreach (var key in Enumerable.Range(0, 12))
            await SendAsync(bad, "bad", key);
        Worker worker = new(app.Database, role: "crasher");
        try
        {
            await app.UntilAsync(() =>
            {
                if (worker.HasExited)
                    worker = new(app.Database, role: "crasher");
                Assert.Empty(Lanes(good, "expired_leases > 2"));
                return Lanes(good, "1 = 1") is [] && Lanes(bad, "expired_leases = 3") is not [];
            });
        }
        finally
        {
            worker.Dispose();
        }

        List<string> Lanes(string module, string condition) =>
            app.Database.Query($"SELECT tenant_id FROM outbox_{module}.outbox_lane WHERE {condition}");

        Task SendAsync(string module, string note, int key)
        {
            if (module == "purchasing")
                return app.SendAsync(new Exported(note), $"{key}");
            var db = app.Get<BudgetDb>();
            db.Enqueue(new Reserved(note), new AggregateKey("reservation", $"{key}"));
            return db.SaveChangesAsync();
        }
    }

    [Fact]
    public async Task A_kill_after_a_commit_with_a_lease_ends_as_one_after_a_claim()
    {
        await using App next = new(Store.Postgres);
        next.Database.Query(SaveLeaseTests.RecordLeases);
        using (Worker saver = new(next.Database, role: "saver"))
            Assert.NotEqual(0, await saver.ExitCodeAsync());
        await next.StartRelayAsync();
        await next.DeliveredAsync();
        Assert.Equal(next.Orders, next.Reservations);
        Assert.Equal(2, Assert.Single(next.Calls).Context.Attempt);
    }

    [Fact]
    public async Task A_process_whose_thread_pool_is_blocked_leaves_its_messages_to_another()
    {
        await using App producer = new(Store.Postgres);
        await producer.SendAsync(new Approved("starve"), "starve");
        using Worker worker = new(producer.Database);
        await producer.UntilAsync(() => worker.Output.Contains("starved"));
        await producer.SendAsync(new Approved("a"), "a");
        await producer.UntilAsync(() =>
            producer.Database.Query("SELECT worker FROM outbox_purchasing.outbox_hung_workers() WHERE blocked")
                is not []
        );

        await using App idle = new(producer.Database);
        await idle.StartRelayAsync();
        await idle.UntilAsync(() => idle.Reservations.Contains("a"));
        Assert.Equal(1, idle.Calls.Single(call => call.Note == "a").Context.Attempt);
    }

    [Fact]
    public async Task The_relay_follows_a_rotated_token_over_verified_TLS()
    {
        using OwnServer server = new();
        await using App producer = new(server.Database);
        TestDatabase.Create(producer.Host.Services);
        var (authority, token) = (server.EnableTls(), $"{server.Folder}/token");
        server.Database.Query("CREATE ROLE rotating LOGIN SUPERUSER");
        NpgsqlConnectionStringBuilder login = new(server.Database.ConnectionString)
        {
            Username = "rotating",
            Password = null,
            SslMode = SslMode.VerifyFull,
            Timezone = "America/Sao_Paulo",
        };
        Rotate("secret-one");
        using Worker worker = new(new(Store.Postgres, login.ConnectionString), token, authority);
        await producer.SendAsync(new Approved("a"));
        await producer.DeliveredAsync();

        Rotate("secret-two");
        await producer.SendAsync(new Approved("b"));
        await producer.DeliveredAsync();
        await worker.TerminateAsync();
        Assert.Contains("began b 1", worker.Output);
        Assert.DoesNotContain(worker.Output, line => line.Contains("secret-"));

        void Rotate(string password)
        {
            File.WriteAllText(token, password);
            server.Database.Query($"ALTER ROLE rotating PASSWORD '{password}'");
            server.Database.Query(
                "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = 'rotating'"
            );
        }
    }

    [Fact]
    public async Task A_commit_is_unknown_after_a_crash_and_when_the_standby_does_not_confirm_it()
    {
        using OwnServer server = new();
        using PostgresProxy proxy = new(server.Database.ConnectionString);
        await using App app = new(server.Database) { Retries = true, Settings = proxy.Settings };
        TestDatabase.Create(app.Host.Services);
        proxy.CutNext(Cut.AfterCommit, () => Array.ForEach(["crash", "resume"], action => server.Run(action)));
        await app.Db().Save(Order.Approved("a")).FailsWith("COMMIT_UNKNOWN");

        server.Set(("synchronous_commit", "local"), ("synchronous_standby_names", "absent"));
        server.Database.ClearPool(proxy.Settings);
        var save = app.Db().Save(Order.Approved("b"));
        await app.UntilAsync(() =>
            save.IsCompleted
            || server.Database.Query("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
                is [_]
        );
        await save.FailsWith("COMMIT_UNKNOWN");
        Assert.Equal(app.Orders, app.Messages);
        Assert.Empty(app.Events);
    }

    [Fact]
    public async Task The_commit_of_a_handler_is_unknown_when_the_standby_does_not_confirm_it()
    {
        using OwnServer server = new();
        await using App app = new(server.Database) { Register = services => services.AddTrilhaTesting() };
        TestDatabase.Create(app.Host.Services);
        await app.SendAsync(new Approved("a"));
        server.Set(("synchronous_commit", "local"), ("synchronous_standby_names", "absent"));
        var delivery = app.Tester.DeliverAsync();
        await app.UntilAsync(() =>
            delivery.IsCompleted
            || server.Database.Query("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
                is [_]
        );
        await delivery.FailsWith("COMMIT_UNKNOWN");
    }

    [Fact]
    public async Task An_application_needs_only_its_duties_and_no_statistics_function()
    {
        using OwnServer server = new();
        await using App owner = new(server.Database);
        TestDatabase.Create(owner.Host.Services);
        server.Database.Query(
            """
            CREATE ROLE app LOGIN PASSWORD 'app';
            GRANT ALL ON ALL TABLES IN SCHEMA public TO app;
            REVOKE ALL ON FUNCTION pg_stat_get_bgwriter_stat_reset_time FROM PUBLIC;
            SELECT outbox_purchasing.outbox_grant('app', duty)::text, outbox_budget.outbox_grant('app', duty)::text FROM unnest(ARRAY['producer', 'consumer', 'relay']) duty
            """
        );
        await using App app = new(server.Database)
        {
            Settings = ";Username=app;Password=app",
            Register = services => services.AddHealthChecks().AddTrilha(),
        };
        await app.StartRelayAsync();
        await app.Db().Save(Order.Approved("a"));
        await app.DeliveredAsync();
        app.AssertSaved("a");
        Assert.Equal(HealthStatus.Healthy, (await ReadyAsync()).Status);

        server.Database.Query("SELECT outbox_purchasing.outbox_revoke('app', 'producer')::text");
        Assert.Contains(
            "`dotnet trilha outbox grant 'app' --schema outbox_purchasing --duty producer --store \"$",
            (await Assert.ThrowsAsync<TrilhaException>(() => app.Db().Save(Order.Approved("b")))).Message
        );
        await app.UntilAsync(async () => (await ReadyAsync()).Status == HealthStatus.Unhealthy);

        Task<HealthReport> ReadyAsync() =>
            app.Get<HealthCheckService>().CheckHealthAsync(check => check.Tags.Contains("ready"));
    }

    [Fact]
    public async Task A_TransactionScope_needs_no_prepared_transactions()
    {
        using OwnServer server = new();
        server.Set(("max_prepared_transactions", "0"));
        await using App app = new(server.Database);
        TestDatabase.Create(app.Host.Services);
        using (
            System.Transactions.TransactionScope scope = new(
                System.Transactions.TransactionScopeAsyncFlowOption.Enabled
            )
        )
        {
            await app.Db().Save(Order.Approved("a"), async: true);
            await app.Db().Save(Order.Approved("b"), async: false);
            scope.Complete();
        }
        Assert.Equal(["a", "b"], app.Messages);
    }

    private sealed class Worker : IDisposable
    {
        private readonly Process process;

        public Worker(
            TestDatabase database,
            string? passwordFile = null,
            string? authority = null,
            string role = "worker"
        )
        {
            ProcessStartInfo start = new(
                Environment.ProcessPath!,
                [typeof(Program).Assembly.Location, role, $"{database.Store}", database.ConnectionString]
            )
            {
                RedirectStandardOutput = true,
            };
            if (passwordFile is not null)
                start.ArgumentList.Add(passwordFile);
            if (authority is not null)
                start.Environment["SSL_CERT_FILE"] = authority;
            process = Process.Start(start)!;
            process.OutputDataReceived += (_, line) => Output.Enqueue(line.Data ?? "");
            process.BeginOutputReadLine();
        }

        public ConcurrentQueue<string> Output { get; } = [];

        public bool HasExited => process.HasExited;

        public Task TerminateAsync()
        {
            TestDatabase.Run("sh", "-c", $"kill -TERM {process.Id}");
            return EndedAsync();
        }

        public async Task EndedAsync() => Assert.Equal(0, await ExitCodeAsync());

        public async Task<int> ExitCodeAsync()
        {
            await process.WaitForExitAsync().WaitAsync(TimeSpan.FromMinutes(2));
            return process.ExitCode;
        }

        public void Dispose() => process.Kill();
    }

    internal sealed class OwnServer : IDisposable
    {
        public OwnServer(params string[] options) =>
            Database = new(
                Store.Postgres,
                TestDatabase.FromUrl(
                    Run("start", ["--no-fsync", "--owner", $"{Environment.ProcessId}", .. options]).Split('\n')[0]
                )
            );

        public string Folder { get; } = Path.Combine(Path.GetTempPath(), Path.GetRandomFileName());
        public TestDatabase Database { get; }

        public string Run(string action, params string[] more) =>
            TestDatabase.Run(TestDatabase.Folder("Root") + "tools/private-postgres", [action, Folder, .. more]);

        /// <summary>Restarts with these settings, so that every process has them.</summary>
        public void Set(params (string Name, string Value)[] settings)
        {
            File.AppendAllLines(
                $"{Folder}/data/postgresql.auto.conf",
                settings.Select(setting => $"{setting.Name} = '{setting.Value}'")
            );
            Run("crash");
            Run("resume");
            Database.ClearPool();
            Database.ClearQueryPool();
        }

        /// <summary>Returns the file of the certificate that clients must trust.</summary>
        public string EnableTls()
        {
            using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
            CertificateRequest request = new("CN=127.0.0.1", key, HashAlgorithmName.SHA256);
            SubjectAlternativeNameBuilder names = new();
            names.AddIpAddress(IPAddress.Loopback);
            request.CertificateExtensions.Add(names.Build());
            File.WriteAllText(
                $"{Folder}/data/server.crt",
                request
                    .CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1))
                    .ExportCertificatePem()
            );
            File.WriteAllText($"{Folder}/data/server.key", key.ExportPkcs8PrivateKeyPem());
            TestDatabase.Run(
                "sh",
                "-c",
                "cd \"$0\" && chmod 600 server.* && chown --reference=. server.*",
                $"{Folder}/data"
            );
            Set(("ssl", "on"));
            return $"{Folder}/data/server.crt";
        }

        public void Dispose() => Run("stop");
    }
}
