using System.Collections.Concurrent;

namespace Tests;

public class DeliveryTests : Scenario
{
    [Fact]
    public async Task An_effect_and_its_inbox_row_are_atomic()
    {
        AfterNotice = (_, _) => throw new MessageRejectedException("after the effect");
        await SaveAsync(Db(), "a");
        await StartWorkerAsync();
        await Wait.UntilAsync(() => Statuses == "DeadLettered");
        Assert.Equal(("", 0), (Notices, Count("outbox_notifications.inbox_message")));
        AfterNotice = (_, _) => Task.CompletedTask;
        await Outbox.RetryAsync((await Outbox.ListLanesAsync())[0].MessageId, "notifications", "operator", "fixed");
        await DeliveredAsync();
        Assert.Equal(("a", 1), (Notices, Count("outbox_notifications.inbox_message")));
    }

    [Fact]
    public async Task The_same_id_with_other_content_is_a_conflict()
    {
        await SaveAsync(Db(), "first");
        var id = (await Outbox.ListLanesAsync())[0].MessageId;
        await StartWorkerAsync();
        await DeliveredAsync();
        await Outbox.PauseAsync("notifications", null, "operator", "test");
        await Outbox.ResendAsync(id, "notifications", "operator", "test");
        await Outbox.CorrectAsync(
            id,
            (await Outbox.RevealAsync(id, "operator", "test")).Replace("first", "other"),
            "operator",
            "test"
        );
        await Outbox.ResumeAsync("notifications", null, "operator", "test");
        await Wait.UntilAsync(
            () => Outbox.ListLanesAsync(),
            lanes => lanes is [{ Status: MessageStatus.DeadLettered, ErrorCode: "INBOX_CONFLICT" }]
        );
        Assert.Equal("first", Notices);
    }

    [Theory]
    [InlineData(MessageStatus.Failed)]
    [InlineData(MessageStatus.Dispatching)]
    [InlineData(MessageStatus.DeadLettered)]
    public async Task An_unfinished_message_blocks_the_next_one_of_its_aggregate_only(MessageStatus status)
    {
        AfterNotice = (text, _) =>
            text != "head"
                ? Task.CompletedTask
                : status switch
                {
                    MessageStatus.Failed => throw new InvalidOperationException(),
                    MessageStatus.DeadLettered => throw new MessageRejectedException("no"),
                    _ => Task.Delay(Timeout.Infinite),
                };
        await SaveAsync(Db(), "head", "next");
        for (var worker = 0; worker < 2; worker++)
            await StartWorkerAsync(relay => relay.InitialBackoff = relay.MaxBackoff = TimeSpan.FromHours(1));
        await Wait.UntilAsync(() => Outbox.ListLanesAsync(status), lanes => lanes is [{ Behind: 1 }]);
        await SaveAsync(Db(), "other");
        await Wait.UntilAsync(() => Statuses.EndsWith("Dispatched"));
        Assert.Equal(("other", $"{status} Pending Dispatched"), (Notices, Statuses));
    }

    [Fact]
    public async Task A_tenant_with_a_backlog_runs_concurrently_and_does_not_keep_another_waiting()
    {
        var (release, running, db) = (new TaskCompletionSource(), 0, Db());
        AfterNotice = (text, _) =>
            text == "small" || Interlocked.Increment(ref running) < 0 ? Task.CompletedTask : release.Task;
        db.AddRange(Enumerable.Range(0, 200).Select(_ => Request("large")));
        await db.SaveChangesAsync();
        await StartWorkerAsync();
        await Wait.UntilAsync(() => running >= 8);
        await SaveAsync(Db("globex"), "small");
        await Wait.UntilAsync(() => Notices == "small");
        release.SetResult();
        await DeliveredAsync();
        Assert.Equal(
            (200, 0),
            (Count("notices WHERE \"TenantId\" = 'acme'"), Count("outbox_purchasing.outbox_attempt"))
        );
    }

    [Fact]
    public async Task Each_delivery_has_its_own_tenant_and_a_clean_session_even_after_a_failure()
    {
        ConcurrentQueue<string> seen = [];
        HashSet<int> sessions = [];
        AfterNotice = async (text, context) =>
        {
            var db = context.Services.GetRequiredService<NotificationsDb>();
            var left = await db
                .Database.SqlQuery<string?>($"SELECT current_setting('app.leftover', true) AS \"Value\"")
                .SingleAsync();
            seen.Enqueue(
                $"{Caller.Current!.TenantId} sees {string.Concat(db.Notices.Select(notice => notice.Text).ToList().Order())}{left}"
            );
            sessions.Add(await db.Database.SqlQuery<int>($"SELECT pg_backend_pid() AS \"Value\"").SingleAsync());
            await db.Database.ExecuteSqlRawAsync("SET app.leftover = ' and a leak'");
            Caller.Current = new("leak", "leak");
            if (text == "c")
                throw new MessageRejectedException("no");
        };
        var shared = Database;
        Database = shared.With("Maximum Pool Size=1");
        await StartWorkerAsync();
        Database = shared;
        foreach (
            var (index, (tenant, text)) in new[]
            {
                ("acme", "a"),
                ("globex", "b"),
                ("globex", "c"),
                ("acme", "d"),
            }.Index()
        )
        {
            await SaveAsync(Db(tenant), text);
            await Wait.UntilAsync(() => seen.Count > index);
        }
        await Wait.UntilAsync(() => Notices == "a b d");
        Assert.Equal(["acme sees a", "globex sees b", "globex sees bc", "acme sees ad"], seen);
        Assert.Single(sessions);
    }

    [Fact]
    public async Task A_missing_tenant_is_refused_and_an_unknown_one_never_runs()
    {
        var db = Own(Api.Services.CreateScope()).ServiceProvider.GetRequiredService<PurchasingDb>();
        Assert.Equal(
            "TENANT_MISSING",
            Assert
                .Throws<TrilhaException>(() => db.Enqueue(new RequestChanged(default, "a"), new AggregateKey("a", "1")))
                .Code
        );
        db.Enqueue(new RequestChanged(default, "a"), new AggregateKey("a", "1"), new() { TenantId = "unknown" });
        await db.SaveChangesAsync();
        await StartWorkerAsync();
        await Wait.UntilAsync(
            () => Outbox.ListLanesAsync(),
            lanes => lanes is [{ Status: MessageStatus.DeadLettered, ErrorCode: "SERVICE_FORBIDDEN" }]
        );
        Assert.Empty(Notices);
    }

    [Fact]
    public async Task A_revoked_credential_stops_the_next_message_of_a_running_worker()
    {
        AfterNotice = (_, _) =>
            Outbox.RevokeAsync(
                new(Login, "notifications", "acme", Composition.RequestChangedName),
                "operator",
                "contract ended"
            );
        await SaveAsync(Db(), "before", "after");
        await StartWorkerAsync();
        await Wait.UntilAsync(() => Statuses == "Dispatched DeadLettered");
        await SaveAsync(Db("globex"), "other");
        await Wait.UntilAsync(() => Notices == "before other");
    }
}
