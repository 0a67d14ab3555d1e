using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;

namespace Tests;

// What an existing application keeps when it adopts Trilha.
public class AdoptionTests : Scenario
{
    [Fact]
    public async Task MediatR_behaviours_run_in_their_order_inside_a_delivery()
    {
        List<string> refusals = [];
        AfterNotice = async (_, context) =>
        {
            // Each caller gets one behaviour further. A refusal inside the last one, the transaction, would doom the delivery.
            foreach (var caller in new[] { new("unknown", "a"), new("acme", "a"), Caller.Current })
            {
                Caller.Current = caller;
                refusals.Add(
                    (
                        await Assert.ThrowsAsync<DomainException>(() =>
                            context.Services.GetRequiredService<ISender>().Send(new PostNotice(default, ""))
                        )
                    ).Code
                );
            }
        };
        await SaveAsync(Db(), "a");
        await StartWorkerAsync();
        await DeliveredAsync();
        Assert.Equal(["TENANT_FORBIDDEN", "COMMAND_FORBIDDEN", "COMMAND_INVALID"], refusals);
        Assert.Equal("a", Notices);
    }

    [Fact]
    public async Task A_handler_runs_after_the_commit_with_the_restored_tenant_and_sees_no_other()
    {
        List<string> seen = [];
        AfterNotice = async (_, context) =>
            seen.Add(
                $"{Caller.Current!.Name} {(await context.Services.GetRequiredService<PurchasingDb>().Requests.SingleAsync()).TenantId}"
            );
        await StartWorkerAsync();
        var db = Db();
        using var transaction = db.Database.BeginTransaction();
        await SaveAsync(db, "earlier");
        await SaveAsync(Db("globex"), "later");
        await Wait.UntilAsync(() => Notices == "later");
        await transaction.CommitAsync();
        await DeliveredAsync();
        Assert.Equal([$"{Login} globex", $"{Login} acme"], seen);
    }

    [Fact]
    public async Task Events_are_collected_from_an_AggregateRoot_that_has_nothing_of_Trilha()
    {
        Type[] model = [typeof(Entity), typeof(AggregateRoot), typeof(ApprovalRequest), typeof(RequestChanged)];
        var used = model.SelectMany(type =>
            type.GetInterfaces().Concat(type.GetRuntimeFields().Select(field => field.FieldType)).Append(type.BaseType!)
        );
        Assert.DoesNotContain(used, type => type.FullName!.Contains("Trilha"));
        var (db, request) = (Db(), Request("a", "b"));
        await db.Add(request).Context.SaveChangesAsync();
        Assert.Equal(("a b", 0), (Messages, request.DomainEvents.Count));
    }

    [Fact]
    public async Task The_job_scheduler_keeps_its_schedule_whatever_the_relay_does()
    {
        await AwaitingLastVoteAsync(100);
        await Outbox.PauseAsync("notifications", null, "operator", "test");
        Own(
            await Service.StartAsync(
                "Worker",
                $"ConnectionStrings:Purchasing={Database.ConnectionString}",
                "Reminders=* * * * * ?",
                "Trilha:Relay:Webhooks:erp:Url=http://127.0.0.1:1/unused",
                $"Trilha:Relay:Webhooks:erp:Secret=whsec_{Convert.ToBase64String(new byte[32])}"
            )
        );
        await Wait.UntilAsync(() => Count("outbox_purchasing.outbox_message") >= 2);
        Assert.Empty(Notices);
        await Outbox.ResumeAsync("notifications", null, "operator", "test");
        await Wait.UntilAsync(() => Notices.StartsWith("waits for votes waits for votes"));
    }

    [Fact]
    public void The_impact_on_an_application_fits_on_one_page() =>
        Assert.InRange(Read("../../docs/guide/dotnet-adoption.md").Split('\n').Length, 20, 80);

    [Theory]
    [InlineData(Store.Sqlite)]
    [InlineData(Store.Postgres)]
    public async Task The_demo_prints_what_the_README_shows_and_logs_no_warning_before_its_staged_failure(Store store)
    {
        using StringWriter output = new();
        var warnings = await Tour.RunAsync(
            output,
            store == Store.Sqlite ? null : Own(ScratchDatabase.Create(store)).ConnectionString,
            Login
        );
        Assert.Equal(Regex.Match(Read("README.md"), "(?s)```text\n(.*?)```").Groups[1].Value, output.ToString());
        Assert.Empty(warnings.Healthy);
        Assert.NotEmpty(warnings.All);
    }

    private static string Read(string path, [CallerFilePath] string own = "") =>
        File.ReadAllText(Path.GetFullPath($"../../{path}", own));
}
