using System.Text;

namespace Trilha.Tests;

[Trait("Platform", "Linux")]
public class InboxGuardTests
{
    private static readonly (InboxAction, string?) Acknowledged = (InboxAction.Acknowledge, null);

    [Theory, EveryCase]
    public async Task What_a_transport_sends_arrives_whole_in_order_and_once(Store store)
    {
        await using App sender = new(store);
        await sender.StartRelayAsync();
        await sender.SendAsync(new Exported("ação"), tenant: "acme");
        await sender.SendAsync(new Exported("b"), tenant: "acme");
        await sender.DeliveredAsync();
        var (first, second) = (sender.Calls.First().Context, sender.Calls.Last().Context);

        await using var app = Receiver(store);
        app.Budget = t => t.Handle<Exported, Scripted>("order.exported").UseOrderedInbox().Use<RestoreTenant>();
        app.Handle = call =>
        {
            Assert.Equal("acme", call.Context.Services.GetRequiredService<CurrentTenant>().Id);
            return Task.FromResult(call.Reserve());
        };
        Assert.Equal((InboxAction.Retry, "INBOX_HELD"), await ReceiveAsync(app, second.ToCloudEvent()));
        var repeats = await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => ReceiveAsync(app, first.ToCloudEvent())));
        Assert.All(repeats, result => Assert.Equal(Acknowledged, result));
        Assert.Equal(Acknowledged, await ReceiveAsync(app, second.ToCloudEvent()));
        Assert.Equal(["ação", "b"], app.Reservations);
        Assert.Equal(Identity(second), Identity(app.Calls.Last().Context));

        static object Identity(MessageContext m) =>
            (
                m.MessageId,
                m.Name,
                m.Version,
                m.Origin,
                m.TenantId,
                m.Aggregate,
                m.Sequence,
                m.CorrelationId,
                m.OccurredAt
            );
    }

    [Theory, EveryCase]
    public async Task Each_failure_has_its_answer_and_no_effect(Store store)
    {
        await using var app = Receiver(store);
        app.Handle = async call =>
        {
            call.Reserve();
            await call.Db.SaveChangesAsync();
            _ = call.Note switch
            {
                "broken" => throw new TimeoutException(),
                "refused" => throw new MessageRejectedException("no"),
                "down" => throw new DestinationUnavailableException("no") { RetryAfter = TimeSpan.FromMinutes(2) },
                var other => other,
            };
        };
        var id = Guid.NewGuid();
        Assert.Equal((InboxAction.Retry, "HANDLER_FAILED"), await ReceiveAsync(app, Body("broken", id)));
        Assert.Equal(Acknowledged, await ReceiveAsync(app, Body("a", id)));
        Assert.Equal((InboxAction.Reject, "INBOX_CONFLICT"), await ReceiveAsync(app, Body("other", id)));
        Assert.Equal((InboxAction.Reject, "MESSAGE_REJECTED"), await ReceiveAsync(app, Body("refused")));
        Assert.Equal((InboxAction.Retry, "NO_HANDLER"), await ReceiveAsync(app, Body("b", name: "order.new")));
        Assert.Equal(TimeSpan.FromMinutes(2), (await app.Get<IInboxGuard>().ReceiveAsync(Body("down"))).RetryAfter);
        byte[][] unreadable =
        [
            [],
            [0xFF],
            [.. "[1]"u8],
            Body("hunter2")[..^1],
            Body(new('x', 2 << 20)),
        ];
        foreach (var body in unreadable)
            Assert.Equal((InboxAction.Reject, "MESSAGE_UNREADABLE"), await ReceiveAsync(app, body));
        Assert.Equal(["a"], app.Reservations);
        Assert.True(app.Logged("rejected a body") && app.Logged("got order.new 1.0.0"));
        Assert.False(app.Logged("hunter2"));
    }

    [Fact]
    public async Task A_time_limit_asks_for_a_retry_and_a_cancellation_is_thrown()
    {
        await using var app = Receiver(Store.Postgres, TimeSpan.FromMilliseconds(200));
        app.Handle = call => Task.Delay(Timeout.Infinite, call.Token);
        Assert.Equal((InboxAction.Retry, "HANDLER_TIMED_OUT"), await ReceiveAsync(app, Body("a")));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
            app.Get<IInboxGuard>().ReceiveAsync(Body("a"), new(canceled: true))
        );
    }

    [Fact]
    public async Task Each_consumer_has_its_own_guard_and_needs_no_route_beside_a_relay()
    {
        await using var app = Receiver(Store.Sqlite);
        app.Budget = t => t.HandleAt<Approved, Scripted>("forecast", "order.approved");
        app.Register += services => services.AddTrilhaInboxGuard("forecast");
        await app.StartRelayAsync();
        var body = Body("a");
        foreach (var name in new[] { "budget", "forecast", "budget", "forecast" })
            await app.Host.Services.GetRequiredKeyedService<IInboxGuard>(name).ReceiveAsync(body);
        Assert.Equal(["budget", "forecast"], app.Calls.Select(call => call.Context.Destination));
        await ReceiveAsync(app, body).IsRefused("FromKeyedServices");
    }

    [Fact]
    public async Task A_guard_without_handlers_and_an_incomplete_message_are_refused()
    {
        await using App app = new(Store.Sqlite) { Register = services => services.AddTrilhaInboxGuard("bugdet") };
        await app.Host.StartAsync().IsRefused("There is no module \"bugdet\"");
        Assert.Throws<InvalidOperationException>(() => Body("a", Guid.Empty));
        Assert.Throws<InvalidOperationException>(() => Body("two values\"}, {\"a\": \""));
    }

    private static App Receiver(Store store, TimeSpan? limit = null) =>
        new(store) { Register = services => services.AddTrilhaInboxGuard("budget", limit) };

    private static async Task<(InboxAction, string?)> ReceiveAsync(App app, byte[] body)
    {
        var result = await app.Get<IInboxGuard>().ReceiveAsync(body);
        return (result.Action, result.Code);
    }

    private static byte[] Body(string note, Guid? id = null, string name = "order.approved") =>
        new MessageContext
        {
            MessageId = id ?? Guid.NewGuid(),
            Name = name,
            Origin = "legacy",
            Aggregate = new("order", "1"),
            Payload = Encoding.UTF8.GetBytes($$"""{"note": "{{note}}"}"""),
        }.ToCloudEvent();

    private sealed class RestoreTenant(CurrentTenant tenant) : IMessageMiddleware
    {
        public Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken)
        {
            tenant.Id = context.TenantId;
            return next();
        }
    }
}
