using System.Net.Http.Json;
using System.Security.Cryptography;
using System.Text.Json.Nodes;

namespace Demo;

/// <summary>Starts the API, the Worker and the ERP, and uses them over HTTP.</summary>
public sealed class Tour(HttpClient api, string erp, TextWriter output)
{
    public static Task Main() => RunAsync(Console.Out);

    /// <summary>Returns the warnings that Trilha has logged in the three programs: before the ERP refuses an order, and in all.</summary>
    public static async Task<(List<string> Healthy, List<string> All)> RunAsync(
        TextWriter output,
        string? database = null,
        string credential = "purchasing_worker"
    )
    {
        var folder = Directory.CreateTempSubdirectory("purchasing");
        try
        {
            var secret = "whsec_" + Convert.ToBase64String(RandomNumberGenerator.GetBytes(32));
            var connection =
                $"ConnectionStrings:Purchasing={database ?? $"Data Source={folder.FullName}/purchasing.db"}";
            output.WriteLine(
                "Starting the API, the Worker and an ERP. The tenants acme and globex each have an office budget of 1000."
            );
            using var api = await Service.StartAsync(
                "Api",
                connection,
                $"Setup:Credential={credential}",
                $"Erp:Secret={secret}"
            );
            using var erp = await Service.StartAsync(
                "Erp",
                $"ConnectionStrings:Erp=Data Source={folder.FullName}/erp.db",
                $"Erp:ReceiptsUrl={api.Url}/erp/receipts",
                $"Erp:Secret={secret}"
            );
            using var worker = await Service.StartAsync(
                "Worker",
                connection,
                $"Trilha:Relay:Credential={credential}",
                $"Trilha:Relay:Webhooks:erp:Url={erp.Url}/orders",
                $"Trilha:Relay:Webhooks:erp:Secret={secret}",
                "Reminders=0 0 8 1 1 ? 2099"
            );
            using HttpClient client = new() { BaseAddress = new(api.Url) };
            Tour tour = new(client, erp.Url, output);
            var warnings = api.Warnings.Concat(erp.Warnings).Concat(worker.Warnings);
            var (approved, other) = await tour.ShowVotesAsync();
            var healthy = warnings.ToList();
            await tour.ShowRepairAsync(approved, other);
            return (healthy, warnings.ToList());
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    private async Task<(string Approved, string Other)> ShowVotesAsync()
    {
        output.WriteLine("\n1. The last vote commits with its budget entry and its notice.");
        var (approved, other) = (await DecideAsync("acme", 700), await DecideAsync("globex", 900));
        await ListAsync("buyer@acme", "/notices", 1);

        output.WriteLine("\n2. Without budget, the vote is kept and the request is returned.");
        var returned = await DecideAsync("acme", 400);
        Show("acme's notices", (await ListAsync("buyer@acme", "/notices", 2)).Select(notice => notice!["text"]));
        foreach (
            var row in (await CallAsync("operator@acme", $"/api/v1/audit-logs?entityId={returned}"))["items"]!
                .AsArray()
                .Reverse()
        )
            Show("audit", $"{row!["action"]} by {row["user"]}");
        return (approved, other);
    }

    private async Task ShowRepairAsync(string approved, string other)
    {
        output.WriteLine("\n3. A failure: the ERP does not know the supplier of acme's order.");
        await CallAsync(
            "buyer@acme",
            "/orders",
            new
            {
                requestId = approved,
                supplier = "ink-works",
                amount = 700,
            }
        );
        await CallAsync(
            "buyer@acme",
            "/orders",
            new
            {
                requestId = approved,
                supplier = "ink-works",
                amount = 750,
            }
        );
        var lane = (await ListAsync("operator@acme", "/outbox/dead", 1))[0]!;
        Show(
            "version 1",
            $"{lane["status"]} with {lane["errorCode"]}, and {lane["behind"]} later version waits behind it"
        );
        await CallAsync(
            "buyer@globex",
            "/orders",
            new
            {
                requestId = other,
                supplier = "paper-mill",
                amount = 900,
            }
        );
        Show("the ERP has booked for globex", await ListAsync("", $"{erp}/books/globex", 1));
        await ShowHealthAsync();

        output.WriteLine("\n4. The repair: register the supplier, and retry the same message.");
        await CallAsync("", $"{erp}/suppliers/ink-works", new { });
        await CallAsync(
            "operator@acme",
            $"/outbox/{lane["messageId"]}/retry?destination=erp&reason=supplier+registered",
            new { }
        );
        Show("the ERP has booked for acme", await ListAsync("", $"{erp}/books/acme", 2));
        var message = await Wait.UntilAsync(
            () => CallAsync("operator@acme", $"/outbox/{lane["messageId"]}"),
            found => found["receipts"]!.AsArray().Count == 2 && found["deliveries"]![0]!["dispatchedAt"] is not null
        );
        Show("version 1", message["deliveries"]![0]!["status"]);
        Show("the ERP's receipts", message["receipts"]!.AsArray().Select(receipt => receipt!["fact"]));
        await ShowHealthAsync();
    }

    private async Task<string> DecideAsync(string tenant, long amount)
    {
        var requestId = (
            await CallAsync($"buyer@{tenant}", "/requests", new { costCenter = "office", amount })
        ).ToString();
        Show(
            $"{tenant} votes twice on {amount}",
            await CallAsync(
                $"manager@{tenant}",
                "/votes",
                new
                {
                    requestId,
                    revision = 1,
                    expectedVersion = 1,
                }
            ),
            await CallAsync(
                $"director@{tenant}",
                "/votes",
                new
                {
                    requestId,
                    revision = 1,
                    expectedVersion = 2,
                }
            )
        );
        return requestId;
    }

    private async Task ShowHealthAsync() =>
        Show(
            "health",
            $"the API is {await api.GetStringAsync("/health/ready")}",
            $"delivery is {await api.GetStringAsync("/health/delivery")}"
        );

    private void Show(string label, params IEnumerable<object?> values) =>
        output.WriteLine($"   {label}: {string.Join("; ", values)}");

    private async Task<JsonArray> ListAsync(string user, string path, int count) =>
        (await Wait.UntilAsync(() => CallAsync(user, path), list => list.AsArray().Count >= count)).AsArray();

    private async Task<JsonNode> CallAsync(string user, string path, object? body = null)
    {
        using HttpRequestMessage request = new(body is null ? HttpMethod.Get : HttpMethod.Post, path)
        {
            Content = body is null ? null : JsonContent.Create(body),
            Headers = { { "X-User", user } },
        };
        using var response = await api.SendAsync(request);
        var text = await response.Content.ReadAsStringAsync();
        return response.IsSuccessStatusCode
            ? JsonNode.Parse(text.Length > 0 ? text : "{}")!
            : throw new HttpRequestException($"{path} answered {response.StatusCode}: {text}");
    }
}
