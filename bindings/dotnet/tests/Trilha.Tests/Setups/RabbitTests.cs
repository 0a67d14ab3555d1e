using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text;
using Guide;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RabbitMQ.Client;

namespace Trilha.Tests;

/// <summary>Runs the code of docs/guide/dotnet-brokers.md. The tests add only middleware and a second handler, which cause the faults.</summary>
[Trait("Platform", "Linux")]
public sealed class RabbitTests : IDisposable
{
    private const string FaultVariable = "TRILHA_TEST_RECEIVER_FAULT";

    private readonly RabbitServer broker = new();
    private readonly TestDatabase outbox = TestDatabase.Missing(Store.Sqlite),
        inbox = TestDatabase.Missing(Store.Postgres);
    private readonly ConcurrentDictionary<long, byte[]> sent = new();
    private Process? receiver;

    private string Reserved => inbox.Query("SELECT \"Reserved\"::bigint FROM \"Budgets\"").Single();

    [Fact]
    public async Task Each_message_takes_effect_once_and_in_order_through_duplicates_and_kills()
    {
        await using App log = new(outbox);
        await broker.StartAsync();
        await CreateBudgetAsync();
        using var sender = await StartSenderAsync(log);

        // Each message adds to a digit of its own. There is no queue yet, so they wait in the outbox.
        await SendAsync(sender, 1, 10, 100, 1000);
        await log.UntilAsync(() => log.Logged("NO_ROUTE"));
        Assert.DoesNotContain("Dispatched", log.Statuses);

        await StartReceiver("kill before commit 2").WaitForExitAsync().WaitAsync(TimeSpan.FromMinutes(2));
        Assert.Equal("1", Reserved);
        await StartReceiver("kill after commit 2").WaitForExitAsync().WaitAsync(TimeSpan.FromMinutes(2));
        Assert.Equal("11", Reserved);

        // Only the broker has the other two when it is killed.
        await log.DeliveredAsync();
        broker.Kill();
        StartReceiver("fail once 3");
        await SendAsync(sender, 10_000);
        await broker.StartAsync();
        await log.DeliveredAsync();
        await log.UntilAsync(() => Reserved == "11111");

        // This time the receiver is connected.
        broker.Kill();
        await broker.StartAsync();
        await using var connection = await new ConnectionFactory { Uri = broker.Uri }.CreateConnectionAsync();
        await using var channel = await connection.CreateChannelAsync();
        var altered = Encoding.UTF8.GetBytes(Encoding.UTF8.GetString(sent[1]).Replace("\"total\":1", "\"total\":7"));
        await channel.BasicPublishAsync("", "budget", altered);
        await log.UntilAsync(async () => await channel.MessageCountAsync("budget.dead") == 1);
        Assert.Equal(altered, (await channel.BasicGetAsync("budget.dead", autoAck: true))!.Body.ToArray());

        Assert.Equal("11111", Reserved);
        Assert.Equal(
            log.Stored("message_id"),
            inbox.Query("SELECT message_id FROM outbox_budget.inbox_message ORDER BY accepted_at")
        );
        Assert.Equal(
            ["5"],
            inbox.Query("SELECT count(DISTINCT message_id) FROM outbox_budget.inbox_repeat WHERE outcome = 'duplicate'")
        );
        TestDatabase.Run("sh", "-c", $"kill -TERM {receiver!.Id}");
        await receiver.WaitForExitAsync().WaitAsync(TimeSpan.FromMinutes(1));
        Assert.Equal(0, receiver.ExitCode);
        await sender.StopAsync();
    }

    public void Dispose()
    {
        receiver?.Kill();
        broker.Dispose();
        outbox.Dispose();
        inbox.Dispose();
    }

    /// <summary>The receiver's process.</summary>
    internal static async Task ReceiveAsync(Uri broker, string database) =>
        await (await BuildReceiverAsync(broker, database)).RunAsync();

    private static async Task<IHost> BuildReceiverAsync(Uri broker, string database)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        await new Snippets { services = builder.Services, brokerUri = broker }.guide_dotnet_brokers_3();
        builder
            .Services.AddDbContext<Guide.BudgetDb>(options => options.UseNpgsql(database))
            .AddTrilha<Guide.BudgetDb>("budget", t =>
                t.Use<Faults>().Handle<OrderApproved, Faults>("purchasing.order.approved")
            );
        return builder.Build();
    }

    private static async Task SendAsync(IHost sender, params int[] totals)
    {
        using var scope = sender.Services.CreateScope();
        var db = scope.ServiceProvider.GetRequiredService<Guide.PurchasingDb>();
        foreach (var total in totals)
            db.Enqueue(new OrderApproved(1, total), new AggregateKey("order", "1"));
        await db.SaveChangesAsync();
    }

    private async Task CreateBudgetAsync()
    {
        using var host = await BuildReceiverAsync(broker.Uri, inbox.ConnectionString);
        var db = host.Services.GetRequiredService<Guide.BudgetDb>();
        await db.Database.EnsureCreatedAsync();
        await db.Save(new Budget());
    }

    private async Task<IHost> StartSenderAsync(App log)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Logging.AddProvider(log);
        await new Snippets { services = builder.Services, brokerUri = broker.Uri }.guide_dotnet_brokers_1();
        builder
            .Services.AddDbContext<Guide.PurchasingDb>(options => options.UseSqlite(outbox.ConnectionString))
            .AddSingleton(new SendTwice(sent))
            .AddTrilha<Guide.PurchasingDb>("purchasing", t => t.Use<SendTwice>())
            .AddTrilhaRelay(options =>
            {
                options.InitialBackoff = options.MaxBackoff = TimeSpan.FromMilliseconds(500);
                options.MaxAttempts = 1000;
            });
        var host = builder.Build();
        await host.Services.GetRequiredService<Guide.PurchasingDb>().Database.EnsureCreatedAsync();
        await host.StartAsync();
        return host;
    }

    private Process StartReceiver(string fault)
    {
        string[] arguments = [typeof(Program).Assembly.Location, "receiver", $"{broker.Uri}", inbox.ConnectionString];
        return receiver = Process.Start(
            new ProcessStartInfo(Environment.ProcessPath!, arguments) { Environment = { [FaultVariable] = fault } }
        )!;
    }

    private sealed class SendTwice(ConcurrentDictionary<long, byte[]> sent) : IMessageMiddleware
    {
        public async Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken)
        {
            await next();
            if (sent.TryAdd(context.Sequence, context.ToCloudEvent()))
                throw new IOException("as if the confirmation were lost");
        }
    }

    private sealed class Faults(Guide.BudgetDb db) : IMessageMiddleware, IMessageHandler<OrderApproved>
    {
        private static string? fault = Environment.GetEnvironmentVariable(FaultVariable);

        public async Task HandleAsync(
            OrderApproved message,
            MessageContext context,
            CancellationToken cancellationToken
        )
        {
            await db.SaveChangesAsync(cancellationToken);
            if (fault == $"kill before commit {context.Sequence}")
                Process.GetCurrentProcess().Kill();
            if (fault == $"fail once {context.Sequence}")
            {
                fault = null;
                throw new TimeoutException();
            }
        }

        public async Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken)
        {
            await next();
            if (fault == $"kill after commit {context.Sequence}")
                Process.GetCurrentProcess().Kill();
        }
    }
}
