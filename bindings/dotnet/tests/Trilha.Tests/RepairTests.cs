namespace Trilha.Tests;

public class RepairTests
{
    private static void WaitAnHour(RelayOptions options) =>
        options.InitialBackoff = options.MaxBackoff = TimeSpan.FromHours(1);

    [Theory, EveryCase]
    public async Task Only_sensitive_data_logging_unmasks_the_log_and_an_operator_finishes_the_repair(
        Store store,
        bool sensitive
    )
    {
        await using App app = new(store)
        {
            Environment = "Development",
            Map = _ => { },
            Options = options => options.EnableSensitiveDataLogging(sensitive),
            Handle = call => throw new InvalidOperationException($"Cannot ship to {call.Note}"),
        };
        await app.StartRelayAsync(WaitAnHour);
        await app.SendAsync(new Approved("Mariana"));
        await app.UntilAsync(() => app.Statuses is ["Failed"]);
        Assert.Equal(sensitive, app.Logged("Cannot ship to Mariana"));
        Assert.Equal(!sensitive, app.Logged("call EnableSensitiveDataLogging() on the options of BudgetDb"));

        var outbox = app.Get<TrilhaOperator>().ForAllTenants("purchasing");
        var id = Assert.Single(await outbox.ListLanesAsync()).MessageId;
        Assert.EndsWith("hidden: call RevealErrorsAsync", (await outbox.InspectAsync(id)).Attempts[0].ErrorText);
        Assert.EndsWith("Cannot ship to ***", (await outbox.RevealErrorsAsync(id, "ana", "ticket 1"))[0].ErrorText);
        Assert.Contains("ticket 1", app.Database.Query("SELECT reason FROM outbox_purchasing.outbox_operation"));

        app.Handle = _ => Task.CompletedTask;
        await outbox.RetryAsync(id, "budget", "ana", "fixed");
        await app.DeliveredAsync();
    }

    [Fact]
    public async Task Masking_spares_a_SQLSTATE_and_the_runtimes_own_texts()
    {
        await using App app = new(Store.Postgres)
        {
            Handle = call =>
                call.Note == "22012"
                    ? call.Db.Database.ExecuteSqlRawAsync("SELECT 1 / 0")
                    : Task.FromResult(call.Context.CompanyId!.Length),
        };
        await app.StartRelayAsync(WaitAnHour);
        await app.SendAsync(new Approved("22012"), "1");
        await app.SendAsync(new Approved("not to be left in front of an open door"), "2");
        await app.UntilAsync(() => app.Logged("(SQLSTATE 22012)") && app.Logged("not set to an instance of an object"));
    }

    [Theory]
    [InlineData("4711", "4711")]
    [InlineData("0a70c1de-0000-7000-8000-000000000001", "0a70c1de-0000-7000-8000-000000000001")]
    [InlineData("ana@example.org", "***")]
    [InlineData("52998224725", "***")]
    public async Task The_log_names_the_handler_and_a_key_that_looks_generated(string key, string logged)
    {
        await using App app = new(Store.Sqlite) { Handle = _ => throw new MessageRejectedException("no") };
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("a"), key);
        await app.UntilAsync(() => app.Logged($"/{logged} is a dead letter at budget"));
        var line = app.Log.Single(line => line.Contains("budget failed to handle order.approved for "));
        Assert.Matches(
            @$"/{System.Text.RegularExpressions.Regex.Escape(logged)}( of tenant acme)? in \w+ \(attempt 1, message ",
            line
        );
        Assert.Equal(key == logged, app.Logged(key));
    }

    [Fact]
    public async Task The_relays_log_prints_commands_for_dotnet_and_says_what_to_set()
    {
        await using App app = new(Store.Sqlite) { Handle = _ => throw new MessageRejectedException("no") };
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("a"));
        await app.UntilAsync(() => app.Logged("`dotnet trilha retry "));
        Assert.True(app.Logged(" --destination budget --reason fixed --store "));
        Assert.True(app.Logged("set TRILHA_STORE to the connection string"));
    }
}
