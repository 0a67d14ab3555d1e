using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Options;

namespace Trilha.Tests;

public class ConfigurationTests
{
    [Theory]
    [InlineData("{'Realy': {'MaxAttempts': 1}}", "Trilha:Realy is not a setting")]
    [InlineData(
        "{'Relay': {'Outboxes': {'budget': {'MaxAtempts': 1}}}}",
        "Trilha:Relay:Outboxes:budget:MaxAtempts is not a setting"
    )]
    [InlineData("{'Relay': {'Outboxes': {'buget': {'MaxAttempts': 1}}}}", "no outbox \"buget\"")]
    [InlineData("{'Relay': {'HandlerTimeout': 30}}", "hours:minutes:seconds")]
    [InlineData("{'Relay': {'MaxBackoff': '24:00:00'}}", "hours below 24")]
    [InlineData("{'Relay': {'MaxAttempts': 'many'}}", "Trilha:Relay:MaxAttempts")]
    [InlineData("{'Relay': {'MaxAttempts': 0}}", "MaxAttempts to more than 0")]
    [InlineData("{'Relay': {'ShutdownTimeout': null}}", "has no value")]
    [InlineData("{'Relay': {'LeaseDuration': '00:00:31'}}", "LeaseDuration")]
    [InlineData("{'Relay': {'Outboxes': {'silent': {'MaxAttempts': 1}}}}", "module sends nothing")]
    [InlineData("{'Relay': {'Retention': true}}", "must be an object")]
    [InlineData("{'Relay': {'Retention': {}}}", "is empty")]
    [InlineData("{'Relay': {'Retention': {'Inbox': '43.00:00:00'}}}", "RestoreWindow")]
    [InlineData("{'Relay': {'Sources': [{'Schema': 'a'}]}}", "Trilha:Relay:Sources:0 needs ConnectionString")]
    [InlineData("{'Relay': {'Webhooks': {'crm': {'Url': 'http://127.0.0.1:1'}}}}", "needs a Url and a Secret")]
    [InlineData("{'Relay': {'Webhooks': {'crm': {'Url': 'http://127.0.0.1:1', 'Secret': 'hunter2'}}}}", "whsec_")]
    [InlineData(
        "{'Relay': {'Webhooks': {'crm': {'Url': 'http://127.0.0.1:1', 'Secret': 'SECRET'}}}}",
        "AllowedNetworks"
    )]
    [InlineData("{'Relay': {'Webhooks': {'crm': {'AllowedNetworks': 'hunter2'}}}}", "must be an array")]
    [InlineData("{'Relay': {'Webhooks': {'cmr': {'Secret': 'SECRET'}}}}", "No outbox sends to \"cmr\"")]
    [InlineData("{'Relay': {'Webhooks': {'erp': {'Secret': 'SECRET'}}}}", "Keep one")]
    public async Task A_wrong_setting_stops_the_start(string settings, string advice)
    {
        await using App app = new(Store.Sqlite)
        {
            Purchasing = t => t.Message<Unrouted>("a", to: "crm"),
            Register = services => services.AddSettings(settings.Replace("SECRET", Web.Secret)),
        };
        app.Register += services => services.AddTrilha("silent", _ => app.Database.Connect(), _ => { });
        var error = (await Assert.ThrowsAnyAsync<Exception>(() => app.StartRelayAsync())).ToString();
        Assert.Contains(advice, error);
        Assert.DoesNotContain("hunter2", error);
    }

    [Fact]
    public async Task An_outbox_has_its_own_settings_and_the_file_overrides_the_code()
    {
        await using App app = new(Store.Sqlite) { Handle = _ => throw new InvalidOperationException() };
        app.Register = services =>
            services.AddSettings(
                $$"""
                {'relay': {'maxAttempts': 2, 'Webhooks': {}, 'Retention': {'Inbox': '90.00:00:00'}, 'Outboxes': {'PURCHASING': {'MaxAttempts': '3'} },
                    'Sources': [{'Schema': 'outbox_budget', 'ConnectionString': '{{app.Database.ConnectionString.Replace(
                    '\\',
                    '/'
                )}}', 'Destinations': ['purchasing']}] } }
                """
            );
        await app.StartRelayAsync(options => options.Purge(messagesAfter: TimeSpan.FromDays(20)).MaxAttempts = 1);
        await app.SendAsync(new Approved("a"));
        Reservation reservation = new();
        reservation.Raise(new Reserved("b"));
        await app.Get<BudgetDb>().Save(reservation);
        await app.UntilAsync(() =>
            app.Statuses is ["DeadLettered"]
            && app.Database.Query("SELECT status FROM outbox_budget.producer_outbox") is ["DeadLettered"]
        );
        Assert.Equal("aaabb", string.Concat(app.Calls.Select(call => call.Note).Order()));
        Assert.True(app.Get<IOptions<RelayOptions>>().Value.Retention is { Messages.Days: 20, Inbox.Days: 90 });
    }

    [Theory, EveryCase]
    public async Task Retention_without_a_relay_is_reported(bool relay)
    {
        await using App app = new(Store.Sqlite)
        {
            Register = services => services.AddTrilhaOperator(options => options.Purge()),
        };
        await (relay ? app.StartRelayAsync() : app.Host.StartAsync());
        Assert.Equal(!relay, app.Logged("only a relay deletes"));
    }

    [Fact]
    public void The_settings_that_the_guide_shows_are_read()
    {
        var shown = File.ReadAllText(TestDatabase.Folder("Root") + "docs/reference/dotnet.md")
            .Split("```json")[1]
            .Split("```")[0];
        using var services = new ServiceCollection()
            .AddSettings(System.Text.Json.JsonElement.Parse(shown).GetProperty("Trilha").GetRawText())
            .AddTrilhaRelay()
            .BuildServiceProvider();
        Assert.True(
            services.GetRequiredService<IOptions<RelayOptions>>().Value
                is { HandlerTimeout.TotalSeconds: 60, Retention: not null, Outboxes.Count: 1, Webhooks.Count: 1 }
        );
    }

    [Fact]
    public async Task An_endpoint_is_not_mapped_without_its_secret_or_policy()
    {
        await using App app = new(Store.Sqlite)
        {
            Register = services => Web.AddUsers(services.AddTrilhaOperator()),
            Map = _ => { },
        };
        var web = (WebApplication)app.Host;
        (Action Map, string Advice)[] cases =
        [
            (() => web.MapTrilhaInbox("/", "budget", null), "secret is missing"),
            (() => web.MapTrilhaInbox("/", "budget", "whsec_YWJj"), "secret is malformed"),
            (() => web.MapTrilhaInbox("/", "buget", Web.Secret), "no module"),
            (() => web.MapTrilhaReceipts("/", "purchasing", "erp", " "), "secret is missing"),
            (() => web.MapTrilhaReceipts("/", "purchasing", "crm", Web.Secret), "sends nothing"),
            (() => web.MapTrilhaAuditLogs("", _ => "a"), "policy"),
            (() => web.MapTrilhaAuditLogs("auditors", _ => "a"), "policy"),
            (() => web.MapTrilhaAuditLogs("auditor", _ => "a"), "WithAudit"),
        ];
        Assert.All(cases, each => Assert.Contains(each.Advice, Assert.ThrowsAny<Exception>(each.Map).Message));
    }
}
