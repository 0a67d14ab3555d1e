using Npgsql;

namespace Trilha.Tests;

/// <summary>Builds that move a handler to another destination, or restore its route.</summary>
[Trait("Platform", "Linux")]
public class MovedHandlerTests : Deployments
{
    public enum Move
    {
        OutOfItsModule,
        IntoItsModule,
        BetweenDestinations,
    }

    [Theory, EveryCase]
    public async Task A_handler_moves_in_one_deployment_and_survives_a_rollback(Store store, Move move, bool ordered)
    {
        var (from, to) = move switch
        {
            Move.OutOfItsModule => ("budget", "forecast"),
            Move.IntoItsModule => ("forecast", "budget"),
            _ => ("planning", "forecast"),
        };
        await using Site site = new(store) { IsOrdered = ordered };
        site.Migrate("add", from);
        var old = await StartOldAsync();
        await site.SendAsync(old, 6);
        await site.AssertHandledOnceAsync();
        site.Bug.IsPresent = true;
        await site.SendAsync(old, 5);

        site.Migrate("add", to);
        if (from != "budget")
            site.Migrate("remove", from);
        await site.SendAsync(old, 4);
        var updated = await StartUpdatedAsync();
        await site.SendAsync(updated, 4);
        await old.Host.StopAsync();
        await site.UntilMovedAsync(to);
        await site.SendAsync(updated, 6);
        site.Bug.IsPresent = false;
        await site.AssertHandledOnceAsync();

        var rolledBack = await StartOldAsync();
        await site.SendAsync(updated, 6);
        await updated.Host.StopAsync();
        await site.SendAsync(rolledBack, 6);
        await site.AssertHandledOnceAsync();
        Assert.False(rolledBack.Logged("which has no handler"));

        await site.SendAsync(await StartUpdatedAsync(), 6);
        await site.AssertHandledOnceAsync();

        Task<App> StartOldAsync() => site.StartAsync(t => t.HandleAt<Approved, Forecast>(from), from);
        Task<App> StartUpdatedAsync() => site.StartAsync(t => t.HandleAt<Approved, Forecast>(to, movingFrom: from), to);
    }

    [Theory, EveryCase]
    public async Task A_resend_at_the_new_destination_repeats_nothing_that_ran_at_the_old_one(Store store)
    {
        await using Site site = new(store);
        var old = await site.StartAsync(t => t.Handle<Approved, Forecast>());
        site.Migrate("add", "forecast");
        await site.SendAsync(old, 3);
        await old.UntilAsync(() => site.Handled.Count == 3);
        await old.Host.StopAsync();
        var updated = await site.StartAsync(
            t => t.HandleAt<Approved, Forecast>("forecast", movingFrom: "budget"),
            "forecast"
        );
        await site.AssertHandledOnceAsync();
        await updated.Host.StopAsync();

        // As long after the move, when the outbox no longer asks where a message runs.
        site.Database.Query("DELETE FROM outbox_purchasing.outbox_move");
        var later = await site.StartAsync(t => t.HandleAt<Approved, Forecast>("forecast"), "forecast");
        var resent = await later
            .Get<TrilhaOperator>()
            .ForAllTenants("purchasing")
            .ResendSinceAsync(DateTimeOffset.UtcNow.AddHours(-1), "forecast", "ana", "restored");
        Assert.Equal(3, resent);
        await site.AssertHandledOnceAsync();
    }

    [Theory, EveryCase]
    public async Task A_move_without_its_line_is_refused_and_the_old_build_delivers(Store store)
    {
        await using Site site = new(store);
        var old = await site.StartAsync(t => t.Handle<Approved, Forecast>());
        site.Migrate("add", "forecast");
        await site.StartAsync(t => t.HandleAt<Approved, Forecast>("forecast"), "forecast")
            .IsRefused("movingFrom: \"budget\"");
        await site.SendAsync(old, 5);
        await old.UntilAsync(() => site.Handled.Count == 5);
    }

    [Theory, EveryCase]
    public async Task A_route_that_an_operator_removed_returns_with_its_build(Store store)
    {
        await using Site site = new(store);
        site.Migrate("add", "forecast");
        await (await site.StartAsync(t => t.HandleAt<Approved, Forecast>("forecast"), "forecast")).Host.StopAsync();
        await site.StartAsync(t => t);
        site.RemoveAsOperator("forecast");
        await site.SendAsync(await site.StartAsync(t => t.HandleAt<Approved, Forecast>("forecast"), "forecast"), 4);
        await site.AssertHandledOnceAsync();
    }

    [Fact]
    public async Task A_login_that_may_not_restore_a_route_starts_and_health_names_the_command()
    {
        await using Site site = new(Store.Postgres);
        site.Migrate("add", "forecast");
        site.RemoveAsOperator("forecast");
        var role = $"app_{Guid.NewGuid():N}";
        site.Database.Query($"CREATE ROLE {role} LOGIN PASSWORD 'p'");
        foreach (var schema in new[] { "outbox_purchasing", "outbox_budget" })
        {
            site.Database.Query(
                $"SELECT {schema}.outbox_grant('{role}', duty)::text FROM unnest(ARRAY['producer', 'consumer', 'relay', 'reader']) duty"
            );
        }
        NpgsqlConnectionStringBuilder login = new(site.Database.ConnectionString) { Username = role, Password = "p" };
        await using App app = new(site.Database with { ConnectionString = login.ConnectionString })
        {
            Purchasing = t => t.Message<Approved>("order.approved", to: "forecast"),
            Budget = t => t.HandleAt<Approved, Idle>("forecast"),
        };
        await app.StartRelayAsync();
        var missing = Assert.Single(await app.Get<TrilhaRelay>().CheckHealthAsync(), each => each.Kind == "no_route");
        Assert.Matches("`dotnet trilha outbox route .*order.approved forecast", missing.Text);
        Assert.Single(missing.Text.Split("--schema outbox_purchasing").Skip(1));
        Assert.False(site.HasRoute("forecast"));
    }

    [Theory, EveryCase]
    public async Task A_refusal_after_an_outage_keeps_the_relay_from_delivering_and_shows_in_health(Store store)
    {
        await using Site site = new(store);
        var old = await site.StartAsync(t => t.Handle<Approved, Forecast>());
        await old.Host.StopAsync();
        await site.SendAsync(old, 2);
        site.Migrate("add", "forecast");
        var table = store == Store.Sqlite ? "outbox_purchasing_outbox_known_handler" : "outbox_known_handler";
        site.Database.Query(
            "ALTER TABLE outbox_purchasing.outbox_known_handler RENAME TO "
                + $"{table}_hidden".Replace("outbox_purchasing_", "x_")
        );
        var updated = await site.StartAsync(t => t.HandleAt<Approved, Forecast>("forecast"), "forecast");
        await updated.FindingAsync(finding => finding.Kind == "relay_failing");
        site.Database.Query(
            store == Store.Sqlite
                ? $"ALTER TABLE x_outbox_known_handler_hidden RENAME TO {table}"
                : $"ALTER TABLE outbox_purchasing.{table}_hidden RENAME TO {table}"
        );
        await updated.FindingAsync(finding =>
            finding.Code == "HANDLER_RENAMED" && finding.Text.Contains("movingFrom: \"budget\"")
        );
        Assert.Empty(updated.Calls);
    }
}
