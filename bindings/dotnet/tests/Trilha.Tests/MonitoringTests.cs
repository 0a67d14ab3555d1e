using System.Diagnostics;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using OpenTelemetry;
using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;

namespace Trilha.Tests;

// OpenTelemetry listens to the whole process.
[CollectionDefinition(nameof(MonitoringTests), DisableParallelization = true), Collection(nameof(MonitoringTests))]
public class MonitoringTests
{
    [Theory, EveryCase]
    public async Task A_blocked_message_degrades_delivery_and_leaves_the_application_ready(Store store)
    {
        // A copy of the template would be reported as a restored database.
        using var database = TestDatabase.Missing(store);
        await using App worker = new(database)
        {
            Register = services => services.AddHealthChecks().AddTrilha(),
            Handle = _ => throw new MessageRejectedException("no"),
        };
        await using App api = new(worker.Database)
        {
            Register = services => services.AddTrilhaOperator().AddHealthChecks().AddTrilha(),
        };
        TestDatabase.Create(api.Host.Services);
        await worker.StartRelayAsync();
        foreach (var app in new[] { worker, api })
            await UntilAsync(app, HealthStatus.Healthy, HealthStatus.Healthy);
        await api.SendAsync(new Approved("a"));
        foreach (var app in new[] { worker, api })
            await UntilAsync(app, HealthStatus.Healthy, HealthStatus.Degraded);
    }

    [Theory, EveryCase]
    public async Task The_application_is_ready_once_it_can_store_messages(Store store)
    {
        using var database = TestDatabase.Missing(store);
        await using App app = new(database) { Register = services => services.AddHealthChecks().AddTrilha() };
        await app.StartRelayAsync();
        await UntilAsync(app, HealthStatus.Unhealthy, HealthStatus.Degraded);
        TestDatabase.Create(app.Host.Services);
        await UntilAsync(app, HealthStatus.Healthy, HealthStatus.Healthy);
        if (store == Store.Sqlite)
            return;
        await using App demoted = new(database)
        {
            Settings = ";Options=-c default_transaction_read_only=on",
            Register = services => services.AddHealthChecks().AddTrilha(),
        };
        await demoted.UntilAsync(async () =>
            (await demoted.Get<HealthCheckService>().CheckHealthAsync())
                .Entries.Single()
                .Value.Description!.Contains("read-only")
        );
    }

    [Fact]
    public async Task One_trace_leads_from_the_request_through_every_handler()
    {
        List<Activity> spans = [];
        using var tracing = Sdk.CreateTracerProviderBuilder()
            .AddSource("Trilha")
            .AddAspNetCoreInstrumentation()
            .AddInMemoryExporter(spans)
            .Build();
        await using App app = new(Store.Sqlite)
        {
            Map = web => web.MapPost("/orders", (PurchasingDb db) => db.Save(Order.Approved("confidential"))),
        };
        app.Handle = call =>
        {
            if (app.Calls.Count == 1)
                throw new InvalidOperationException(call.Note);
            if (call.Context.Destination == "budget")
                call.Reserve().Raise(new Reserved("b"));
            return Task.CompletedTask;
        };
        await app.StartRelayAsync();
        await app.Client.PostAsync("/orders", null);
        await app.UntilAsync(() => spans.Count == 4);
        var ordered = spans.OrderBy(span => span.StartTimeUtc).ToList();
        Assert.Equal(
            ["POST /orders", "process order.approved", "process order.approved", "process budget.reserved"],
            ordered.Select(span => span.DisplayName)
        );
        Assert.Single(spans.DistinctBy(span => span.TraceId));
        Assert.Equal(
            [ordered[0].SpanId, ordered[0].SpanId, ordered[2].SpanId],
            ordered[1..].Select(span => span.ParentSpanId)
        );
        Assert.Same(ordered[1], Assert.Single(spans, span => span.Status == ActivityStatusCode.Error));
        Assert.DoesNotContain(
            "confidential",
            string.Concat(spans.SelectMany(span => span.TagObjects)) + ordered[1].StatusDescription
        );
    }

    [Theory, EveryCase]
    public async Task Metrics_show_the_deliveries_and_the_backlog(Store store)
    {
        List<MetricSnapshot> exported = [];
        using var metrics = Sdk.CreateMeterProviderBuilder().AddMeter("Trilha").AddInMemoryExporter(exported).Build();
        await using App app = new(store)
        {
            Handle = call => call.Note == "bad" ? throw new MessageRejectedException("no") : Task.CompletedTask,
        };
        await app.StartRelayAsync(options =>
            (options.MetricsInterval, options.TenantMetrics) = (TimeSpan.FromMilliseconds(200), true)
        );
        foreach (var note in new[] { "good", "bad", "waits" })
            await app.SendAsync(new Approved(note), tenant: "acme");
        await app.UntilAsync(() =>
            Gauge("trilha_outbox_lanes_dead", "budget") == 1
            && Gauge("trilha_outbox_backlog_messages", "budget") == 2
            && Gauge("trilha_outbox_tenant_lanes", "acme") == 1
        );
        Assert.Equal(
            [1, 1],
            Points("messaging.process.duration", "order.approved").Select(point => point.GetHistogramCount())
        );
        Assert.Single(Points("messaging.process.duration", typeof(MessageRejectedException).FullName!));
        Assert.Equal(1, Points("trilha.delivery.latency", "budget").Single().GetHistogramCount());
        Assert.Equal(
            MetricType.DoubleSum,
            exported.Single(metric => metric.Name == "trilha_outbox_sent_total").MetricType
        );

        var outbox = app.Get<TrilhaOperator>().ForAllTenants("purchasing");
        await outbox.DiscardAsync((await outbox.ListLanesAsync())[0].MessageId, "budget", "not there", "ana", "r");
        await app.UntilAsync(() =>
            Gauge("trilha_outbox_lanes_dead", "budget") == 0 && Gauge("trilha_outbox_tenant_lanes", "acme") is null or 0
        );
        Assert.Equal(1, Gauge("trilha_outbox_up"));
        app.Database.Query("DROP TABLE outbox_purchasing.outbox_total" + (store == Store.Postgres ? " CASCADE" : ""));
        await app.UntilAsync(() => Gauge("trilha_outbox_up") == 0);

        double? Gauge(string name, params string[] tags) =>
            Points(name, ["purchasing", .. tags]).Max(point => (double?)point.GetGaugeLastValueDouble());

        List<MetricPoint> Points(string name, params string[] tags)
        {
            exported.Clear();
            metrics.ForceFlush();
            return
            [
                .. exported
                    .Where(metric => metric.Name == name)
                    .SelectMany(metric => metric.MetricPoints)
                    .Where(point =>
                    {
                        HashSet<object?> values = [];
                        foreach (var tag in point.Tags)
                            values.Add(tag.Value);
                        return values.IsSupersetOf(tags);
                    }),
            ];
        }
    }

    private static Task UntilAsync(App app, HealthStatus ready, HealthStatus delivery) =>
        app.UntilAsync(async () =>
        {
            var checks = (await app.Get<HealthCheckService>().CheckHealthAsync()).Entries.Values.ToDictionary(check =>
                check.Tags.Single()
            );
            Assert.All(checks.Values, check => Assert.DoesNotMatch("127.0.0.1|app.db", check.Description ?? ""));
            return (checks["ready"].Status, checks["delivery"].Status) == (ready, delivery);
        });
}
