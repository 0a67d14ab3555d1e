using System.Net;
using Microsoft.AspNetCore.Builder;

namespace Trilha.Tests;

public class OperatorTests
{
    [Theory, EveryCase, Trait("Tier", "core")]
    public async Task A_tenant_repairs_its_own_dead_letters_and_sees_no_others(Store store)
    {
        await using App app = new(store)
        {
            Handle = call =>
                call.Note == "bad" ? throw new MessageRejectedException("no") : Task.FromResult(call.Reserve()),
        };
        await app.StartRelayAsync();
        foreach (var note in new[] { "bad", "bad", "good" })
            await app.SendAsync(new Approved(note), tenant: "acme");
        var (acme, globex) = (
            app.Get<TrilhaOperator>().ForTenant("purchasing", "acme"),
            app.Get<TrilhaOperator>().ForTenant("purchasing", "globex")
        );
        await app.UntilAsync(() => app.Statuses[0] == "DeadLettered");
        var lane = Assert.Single(await acme.ListLanesAsync(MessageStatus.DeadLettered));
        var id = lane.MessageId;
        Assert.Equal(
            ("budget", "order.approved", "MESSAGE_REJECTED", 2),
            (lane.Destination, lane.MessageType, lane.ErrorCode, lane.Behind)
        );
        Assert.Empty(await acme.ListLanesAsync(after: lane.Place));

        Assert.Empty(await globex.ListLanesAsync());
        Task[] foreign =
        [
            globex.InspectAsync(id),
            globex.RevealAsync(id, "eve", "r"),
            globex.RevealErrorsAsync(id, "eve", "r"),
            globex.RetryAsync(id, "budget", "eve", "r"),
            globex.CorrectAsync(id, "{}", "eve", "r"),
            globex.DiscardAsync(id, "budget", "no", "eve", "r"),
            globex.ResendAsync(id, "budget", "eve", "r"),
            globex.RecordReceiptAsync(new(id, ReceiptFact.Applied), "budget", "eve"),
        ];
        foreach (var call in foreign)
            await call.FailsWith("MESSAGE_NOT_FOUND");

        await acme.RetryAsync(id, "budget", "ana", "ticket 1");
        await app.UntilAsync(async () => (await acme.InspectAsync(id)).Attempts.Count == 2);
        Assert.Equal(
            2,
            await acme.CorrectAsync(
                id,
                (await acme.RevealAsync(id, "ana", "ticket 1")).Replace("bad", "corrigida"),
                "ana",
                "ticket 1"
            )
        );
        await app.UntilAsync(() => app.Statuses[1] == "DeadLettered");
        var second = (await acme.ListLanesAsync())[0].MessageId;
        await acme.DiscardAsync(second, "budget", null, "ana", "ticket 2").FailsWith("RECONCILIATION_MISSING");
        Assert.True(await acme.RecordReceiptAsync(new(second, ReceiptFact.Unknown), "budget", "ana"));
        await acme.DiscardAsync(second, "budget", null, "ana", "ticket 2");
        await app.UntilAsync(() => app.Statuses is ["Dispatched", "Discarded", "Dispatched"]);

        Assert.Equal(0, await globex.ResendSinceAsync(DateTimeOffset.Now.AddHours(-1), "budget", "eve", "r"));
        Assert.Equal(2, await acme.ResendSinceAsync(DateTimeOffset.Now.AddHours(-1), "budget", "ana", "ticket 3"));
        await app.UntilAsync(async () => await acme.ListLanesAsync() is []);
        Assert.Equal(["corrigida", "good"], app.Reservations);
    }

    [Theory, EveryCase]
    public async Task A_pause_holds_one_tenant_and_a_revoked_grant_stops_its_messages(Store store)
    {
        await using App app = new(store);
        var service = store == Store.Sqlite ? "worker" : app.Database.Query("SELECT current_user")[0];
        await app.StartRelayAsync(options => options.Credential = service);
        var outbox = app.Get<TrilhaOperator>().ForAllTenants("purchasing");
        ServiceGrant acme = new(service, "budget", "acme", "order.approved"),
            globex = acme with { TenantId = "globex" };
        Assert.Equal(
            (true, false, true),
            (
                await outbox.GrantAsync(acme, "ana", "r"),
                await outbox.GrantAsync(acme, "ana", "r"),
                await outbox.GrantAsync(globex, "ana", "r")
            )
        );
        Assert.True(await outbox.PauseAsync(null, "acme", "ana", "r"));
        await app.SendAsync(new Approved("a"), "1", "acme");
        await app.SendAsync(new Approved("g"), "2", "globex");
        await app.UntilAsync(() => app.Statuses[1] == "Dispatched");
        Assert.False(await outbox.ProbeAsync("erp", "ana", "r"));

        Assert.True(await outbox.RevokeAsync(acme, "ana", "r"));
        Assert.Equal([globex], await outbox.ListGrantsAsync());
        Assert.True(await outbox.ResumeAsync(null, "acme", "ana", "r"));
        await app.UntilAsync(async () =>
            await outbox.ListLanesAsync() is [{ Status: MessageStatus.DeadLettered, ErrorCode: "SERVICE_FORBIDDEN" }]
        );
        Assert.Equal(("g", service), app.Calls.Select(call => (call.Note, call.Context.Credential)).Single());
    }

    [Theory, EveryCase]
    public async Task A_signed_receipt_is_stored_once_by_a_process_without_a_relay(Store store)
    {
        await using App app = new(store)
        {
            Register = services => services.AddTrilhaOperator(),
            Map = web => web.MapTrilhaReceipts("/erp", "purchasing", "erp", Web.Secret),
        };
        await app.Host.StartAsync();
        await app.SendAsync(new Exported("a"));
        await app.SendAsync(new Approved("not the ERP's"));
        var ids = app.Stored("message_id");
        var body =
            $$"""{"message_id": "{{ids[0]}}", "fact": "Applied", "revision": 1, "operation_id": "PO-7", "stated_at": "2026-09-01T08:00:00-03:00"}""";
        Assert.Equal(HttpStatusCode.Unauthorized, (await app.Client.PostSigned("/erp", body, Web.OtherSecret)).Status);
        Assert.Equal(
            HttpStatusCode.NotFound,
            (await app.Client.PostSigned("/erp", body.Replace(ids[0], ids[1]))).Status
        );
        foreach (
            var wrong in new[]
            {
                "",
                "null",
                "{}",
                body.Replace("-03:00", ""),
                body.Replace("Applied", "Refused"),
                body.Replace("revision", "rev"),
                body.Replace("PO-7", new string('x', 300)),
                body.Replace("PO-7", @"\u0000"),
            }
        )
        {
            var (status, answer) = await app.Client.PostSigned("/erp", wrong);
            Assert.True(status == HttpStatusCode.BadRequest, answer);
        }
        Assert.Equal("""{"recorded":true}""", (await app.Client.PostSigned("/erp", body)).Body);
        Assert.Equal("""{"recorded":false}""", (await app.Client.PostSigned("/erp", body)).Body);
        var message = await app.Get<TrilhaOperator>().ForAllTenants("purchasing").InspectAsync(Guid.Parse(ids[0]));
        Assert.Equal(
            [new("erp", ReceiptFact.Applied, 1, "PO-7", new(2026, 9, 1, 11, 0, 0, default), "erp", null)],
            message.Receipts
        );
        Assert.True(message.Deliveries is [{ Status: MessageStatus.Pending, DispatchedAt: null, AppliedAt: not null }]);
        Assert.Equal(["callback"], app.Database.Query("SELECT source FROM outbox_purchasing.outbox_receipt"));
    }
}
