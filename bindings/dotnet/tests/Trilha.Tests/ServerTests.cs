using Microsoft.Extensions.Diagnostics.HealthChecks;
using Npgsql;

namespace Trilha.Tests;

/// <summary>Tests that need a server of their own.</summary>
[Trait("Platform", "Linux")]
public class ServerTests
{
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
        await using App app = new(server.Database) { Listens = false };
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
}
