using System.Collections.Concurrent;
using System.Net.Http.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Hosting;

namespace Tests;

// The Worker is a real process here. The ERP runs in the test, which decides when it answers.
public class RecoveryTests : Scenario
{
    private static readonly string Secret = "whsec_" + Convert.ToBase64String(new byte[32]);

    private readonly ConcurrentQueue<TaskCompletionSource> answers = [];
    private WebApplication erp = null!;
    private ScratchDatabase books = null!;
    private bool answersAtOnce;

    private string AtErp =>
        Column("status", "outbox_purchasing.producer_outbox WHERE destination = 'erp'", "aggregate_sequence");

    [Fact]
    public async Task After_a_crash_between_the_send_and_its_acknowledgement_the_lease_is_recovered_and_the_effect_is_not_repeated()
    {
        var id = await OrderAsync();
        using (await StartWorkerProcessAsync())
            await Wait.UntilAsync(() => answers.Count == 1);
        Assert.Equal("Dispatching", AtErp);
        answersAtOnce = true;
        ExpireLeases();
        await StartWorkerProcessAsync();
        await AssertBookedOnceAsync(id);
    }

    [Fact]
    public async Task An_old_worker_cannot_confirm_a_lease_that_was_replaced()
    {
        var (id, old) = (await OrderAsync(), await StartWorkerProcessAsync());
        await Wait.UntilAsync(() => answers.Count == 1 && Statuses.StartsWith("Dispatched"));
        Run("sh", "-c", $"kill -STOP {old.Process.Id}");
        ExpireLeases();
        await StartWorkerProcessAsync();
        await Wait.UntilAsync(() => answers.Count == 2);
        answers.First().SetResult();
        Run("sh", "-c", $"kill -CONT {old.Process.Id}");
        await Wait.UntilAsync(() => old.FindLine("relay.lease_lost") is not null);
        Assert.Equal("Dispatching", AtErp);
        answersAtOnce = true;
        answers.Last().SetResult();
        await AssertBookedOnceAsync(id);
    }

    [Fact]
    public async Task After_a_restore_the_inboxes_still_recognise_what_was_delivered()
    {
        var (id, trilha) = (await OrderAsync(), Environment.GetEnvironmentVariable("TRILHA_PROGRAM") ?? "trilha");
        var backup = books.Name + ".dump";
        Run("pg_dump", "--format=custom", "--file", backup, Url());
        answersAtOnce = true;
        using (await StartWorkerProcessAsync())
            await DeliveredAsync();

        (Database, Api) = (Own(ScratchDatabase.Create(Store.Postgres)), null!);
        Run("pg_restore", "--exit-on-error", "--dbname", Url(), backup);
        Assert.Equal(("Pending", ""), (AtErp, Notices));
        Run(trilha, "restore", "begin", "--reason", "drill", "--store", Url());
        string[] reconcile =
        [
            "restore",
            "reconcile",
            "--store",
            Url(),
            "--schema",
            "outbox_purchasing",
            "--destination",
        ];
        Run(trilha, [.. reconcile, "erp", "--inbox", books.ConnectionString, "--inbox-schema", "outbox_erp"]);
        Run(trilha, [.. reconcile, "notifications", "--inbox", Url(), "--inbox-schema", "outbox_notifications"]);
        Run(trilha, "restore", "finish", "--grants", "confirm", "--reason", "drill", "--store", Url());
        await StartWorkerProcessAsync();
        await AssertBookedOnceAsync(id);

        string Url() =>
            new UriBuilder(Environment.GetEnvironmentVariable("TRILHA_TEST_POSTGRES_URL")!)
            {
                Path = Database.Name,
            }.ToString();
    }

    private void ExpireLeases() => Database.Execute("UPDATE outbox_purchasing.outbox_lane SET due_at = now()");

    [Fact]
    public async Task Orders_that_are_handled_at_once_get_one_notice_and_one_booking_each()
    {
        const int Orders = 24;
        answersAtOnce = true;
        await OrderAsync();
        for (var amount = 1; amount < Orders; amount++)
        {
            var id = await AwaitingLastVoteAsync(amount);
            await LastVoteAsync(id);
            await SendAsync(new IssueOrder(id, "paper-mill", amount));
        }
        await StartWorkerProcessAsync();
        await DeliveredAsync();
        await Wait.UntilAsync(() => (long)books.Execute("SELECT count(DISTINCT Text) FROM Books")! == Orders);
        Assert.Equal(Orders, (long)books.Execute("SELECT count(*) FROM Books")!);
        Assert.Equal(Orders, Count("notices"));
    }

    private async Task AssertBookedOnceAsync(Guid id)
    {
        await SendAsync(new IssueOrder(id, "paper-mill", 120));
        await DeliveredAsync();
        var client = Own(new HttpClient());
        Assert.Equal(
            ["version 1 for 100", "version 2 for 120"],
            (
                await Wait.UntilAsync(
                    () => client.GetFromJsonAsync<string[]>($"{erp.Urls.Single()}/books/acme"),
                    booked => booked!.Length > 1
                )
            )!
        );
        Assert.Equal((3, "approved"), (answers.Count, Notices));
    }

    private async Task<Service> StartWorkerProcessAsync() =>
        Own(
            await Service.StartAsync(
                "Worker",
                $"ConnectionStrings:Purchasing={Database.ConnectionString}",
                $"Trilha:Relay:Webhooks:erp:Url={erp.Urls.Single()}/orders",
                $"Trilha:Relay:Webhooks:erp:Secret={Secret}",
                "Trilha:Relay:HandlerTimeout=00:05:00"
            )
        );

    private async Task<Guid> OrderAsync()
    {
        var customer = Own(WebApplication.Create(["urls=http://127.0.0.1:0", "Logging:LogLevel:Default=None"]));
        customer.MapPost("/", () => { });
        await customer.StartAsync();
        books = Own(ScratchDatabase.Create(Store.Sqlite));
        erp = Own(
            Erp.ErpHost.Build([
                "urls=http://127.0.0.1:0",
                "Logging:LogLevel:Default=None",
                $"ConnectionStrings:Erp={books.ConnectionString}",
                $"Erp:Secret={Secret}",
                $"Erp:ReceiptsUrl={customer.Urls.Single()}",
            ])
        );
        erp.Use(
            async (http, next) =>
            {
                await next(http);
                if (http.Response.StatusCode != 204)
                    return;
                TaskCompletionSource answer = new();
                answers.Enqueue(answer);
                if (!answersAtOnce)
                    await answer.Task.WaitAsync(http.RequestAborted);
            }
        );
        await erp.StartAsync();
        var id = await AwaitingLastVoteAsync(100);
        await LastVoteAsync(id);
        await SendAsync(new IssueOrder(id, "paper-mill", 100));
        return id;
    }
}
