using System.Net;
using System.Net.Sockets;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Hosting;

namespace Trilha.Tests;

public class WebhookTests
{
    private const string Event = """
        {"specversion":"1.0","id":"019b5469-0000-7000-8000-000000000001","source":"purchasing","type":"order.approved","time":"2026-09-01T00:00:00Z","dataschema":"urn:trilha:order.approved:1.0.0",
        "subject":"1","aggregatetype":"order","sequence":"1","previoussequence":"0","correlationid":"019b5469-0000-7000-8000-000000000002","tenantid":"acme","data":{"note":"a"}}
        """;

    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_message_that_came_by_webhook_is_a_duplicate_for_a_relay(Store store)
    {
        await using var receiver = await StartReceiverAsync(store);
        receiver.Handle = call =>
            Task.FromResult(
                call.Context.Services.GetRequiredService<IHttpContextAccessor>().HttpContext is null
                    ? call.Reserve()
                    : null
            );
        await receiver.SendAsync(new Approved("a"), "chave/ç", "São Paulo");
        var id = Guid.Parse(receiver.Stored("message_id")[0]);
        using var sender = new HostBuilder()
            .ConfigureServices(services =>
                services
                    .AddTrilha(
                        "purchasing",
                        _ => receiver.Database.Connect(),
                        t => t.Message<Approved>("order.approved", to: "budget")
                    )
                    .AddSettings(
                        $$"""{'Relay': {'Webhooks': {'BUDGET': {'Url': '{{receiver.Client.BaseAddress}}inbox', 'AllowedNetworks': ['127.0.0.0/8']} } } }"""
                    )
                    .AddTrilhaRelay(options =>
                        options.Webhooks["budget"] = new()
                        {
                            Secret = $"{Web.OtherSecret} {Web.Secret}\r\n",
                            Headers = { ["Authorization"] = "Key 1", ["X-Key"] = "2" },
                        }
                    )
            )
            .Build();
        var outbox = sender.Services.GetRequiredService<TrilhaOperator>().ForAllTenants("purchasing");
        await outbox.CorrectAsync(id, " {\"note\": \"ação\"}\n", "ana", "white space");
        await sender.StartAsync();
        await receiver.DeliveredAsync();
        await sender.StopAsync();
        var got = receiver.Calls.Single().Context;
        Assert.Equal(
            (id, "São Paulo", "chave/ç", 2, " {\"note\": \"ação\"}\n"),
            (got.MessageId, got.TenantId, got.Aggregate.Key, got.Revision, Encoding.UTF8.GetString(got.Payload.Span))
        );
        Assert.Equal(["Key 1 2"], receiver.Events);

        Assert.Equal(1, await outbox.ResendAsync(id, "budget", "ana", "again"));
        await using App relay = new(receiver.Database) { Budget = t => t.UseOrderedInbox() };
        await relay.StartRelayAsync();
        await relay.SendAsync(new Approved("next"), "chave/ç", "São Paulo");
        await relay.DeliveredAsync();
        Assert.Equal(["ação", "next"], relay.Reservations);
        Assert.Empty(relay.Failures);
    }

    [Theory, EveryCase]
    public async Task Each_outcome_has_the_status_that_the_sender_acts_on(Store store)
    {
        await using var app = await StartReceiverAsync(store);
        app.Handle = call =>
            call.Reserve().Note switch
            {
                "failing" => throw new InvalidOperationException("a secret"),
                "refused" => throw new MessageRejectedException("a secret"),
                _ => Task.CompletedTask,
            };
        Assert.Equal(
            HttpStatusCode.Unauthorized,
            (await app.Client.PostAsync("/inbox", new StringContent(Event))).StatusCode
        );
        Assert.Equal(
            HttpStatusCode.Unauthorized,
            (await app.Client.PostSigned("/inbox", Event, Web.OtherSecret)).Status
        );
        foreach (var age in new[] { 7, -7 })
            Assert.Equal(
                HttpStatusCode.Unauthorized,
                (await app.Client.PostSigned("/inbox", Event, ageMinutes: age)).Status
            );
        Assert.Equal(
            HttpStatusCode.UnsupportedMediaType,
            (await app.Client.PostSigned("/inbox", Event, type: "application/json")).Status
        );
        Assert.Empty(app.Calls);
        Assert.True(app.Logged("Warning: /inbox refused a request"));

        var largest = new string('x', (1 << 20) - """{"note":""}""".Length);
        (string Old, string New, int Status)[] cases =
        [
            ("tenantid", "tenant", 400),
            ("acme", new string('a', 256), 400),
            ("acme", "a\\u0000", 400),
            ("\"order\"", $"\"{new string('a', 256)}\"", 400),
            ("\"0\"", "\"1\"", 400),
            ("}}", "}", 400),
            (":1.0.0", ":2.0.0", 503),
            ("\"1\",\"previoussequence\":\"0", "\"2\",\"previoussequence\":\"1", 409),
            ("\"a\"", "\"failing\"", 500),
            ("\"a\"", "\"refused\"", 422),
            ("\"a\"", $"\"{largest}\"", 204),
            ("\"a\"", $"\"{largest}\"", 204),
            ("\"a\"", "\"other content\"", 422),
        ];
        foreach (var (old, replacement, expected) in cases)
        {
            var (status, answer) = await app.Client.PostSigned("/inbox", Event.Replace(old, replacement));
            Assert.Equal(expected, (int)status);
            Assert.DoesNotContain("secret", answer);
        }
        Assert.Equal([largest], app.Reservations);
    }

    [Theory, EveryCase]
    public async Task An_oversized_body_is_refused_before_its_end(bool chunked)
    {
        await using var app = await StartReceiverAsync(Store.Sqlite);
        using TcpClient client = new("127.0.0.1", app.Client.BaseAddress!.Port);
        var rest = chunked
            ? $"Transfer-Encoding: chunked\r\n\r\nA00000\r\n{new string('x', 1089 * 1024)}"
            : "Content-Length: 10000000\r\n\r\n";
        await client
            .GetStream()
            .WriteAsync(
                Encoding.ASCII.GetBytes(
                    $"POST /inbox HTTP/1.1\r\nHost: a\r\nwebhook-timestamp: {DateTimeOffset.UtcNow.ToUnixTimeSeconds()}\r\n{rest}"
                )
            );
        Assert.StartsWith(
            "HTTP/1.1 413",
            await new StreamReader(client.GetStream()).ReadLineAsync().WaitAsync(TimeSpan.FromMinutes(1))
        );
    }

    [Fact]
    public async Task A_busy_inbox_asks_the_sender_to_come_back()
    {
        await using var app = await StartReceiverAsync(Store.Sqlite);
        TaskCompletionSource finish = new();
        app.Handle = _ => finish.Task;
        var first = app.Client.PostSigned("/inbox", Event);
        await app.UntilAsync(() => !app.Calls.IsEmpty);
        Assert.Equal(HttpStatusCode.TooManyRequests, (await app.Client.PostSigned("/inbox", Event)).Status);
        finish.SetResult();
        Assert.Equal(HttpStatusCode.NoContent, (await first).Status);
        Assert.Equal(HttpStatusCode.NoContent, (await app.Client.PostSigned("/inbox", Event)).Status);
    }

    [Fact]
    public async Task The_tester_reports_a_failing_webhook()
    {
        await using var receiver = await StartReceiverAsync(Store.Sqlite);
        await using App app = new(Store.Sqlite)
        {
            Purchasing = t => t.Message<Unrouted>("a", to: "crm"),
            Register = services => services.AddTrilhaTesting(keepRelay: true),
        };
        await app.StartRelayAsync(options =>
            options.Webhooks["crm"] = new()
            {
                Url = $"{receiver.Client.BaseAddress}inbox",
                Secret = Web.OtherSecret,
                AllowedNetworks = { "127.0.0.0/8" },
            }
        );
        await app.Get<TrilhaOutbox>().InstallAsync();
        await app.SendAsync(new Unrouted("a"));
        Assert.Contains(
            "\"crm\" failed",
            (await Assert.ThrowsAsync<InvalidOperationException>(() => app.Tester.DeliverAsync())).Message
        );
    }

    [Fact]
    public async Task The_sender_gets_the_wait_that_a_handler_asks_for()
    {
        await using App app = new(Store.Sqlite)
        {
            Handle = _ => throw new DestinationUnavailableException("down") { RetryAfter = TimeSpan.FromSeconds(89.5) },
        };
        app.Map = web =>
        {
            web.Use(
                async (http, next) =>
                {
                    await next(http);
                    app.Events.Enqueue($"{http.Response.StatusCode} {http.Response.Headers.RetryAfter}");
                }
            );
            web.MapTrilhaInbox("/inbox", "budget", Web.Secret);
        };
        await app.Host.StartAsync();
        await app.Client.PostSigned("/inbox", Event);
        await app.UntilAsync(() => !app.Events.IsEmpty);
        Assert.Equal(["503 90"], app.Events);
    }

    private static async Task<App> StartReceiverAsync(Store store)
    {
        App app = new(store)
        {
            Budget = t => t.UseOrderedInbox(),
            Register = services => Web.AddUsers(services.AddHttpContextAccessor()),
        };
        app.Map = web =>
        {
            web.Use(
                (http, next) =>
                {
                    app.Events.Enqueue($"{http.Request.Headers.Authorization} {http.Request.Headers["X-Key"]}");
                    return next(http);
                }
            );
            web.MapTrilhaInbox("/inbox", "budget", Web.Secret);
        };
        await app.Host.StartAsync();
        return app;
    }
}
