using Dapper;
using Microsoft.Extensions.Hosting;

namespace Trilha.Tests;

public class AdoTests
{
    [Theory, EveryCase]
    public async Task Dapper_produces_in_one_process_and_handles_in_another(Store store)
    {
        using var database = TestDatabase.Empty(store);
        database.Query("CREATE TABLE notes (note text)");
        using var producer = Build(services =>
            services.AddTrilha("sales", _ => database.Connect(), t => t.Message<Approved>("sale.approved", to: "stock"))
        );
        using var consumer = Build(services =>
            services
                .AddTrilha(
                    "stock",
                    _ => database.Connect(),
                    t =>
                        t.Handle<Exported, WriteNote>(
                            "sale.approved",
                            isolationLevel: System.Data.IsolationLevel.ReadCommitted
                        )
                )
                .AddTrilhaRelay(options => options.Sources.Add(new("outbox_sales", database.ConnectionString)))
        );
        foreach (var host in new[] { producer, consumer, producer })
            await host.Services.GetRequiredService<TrilhaOutbox>().InstallAsync();
        await consumer.StartAsync();

        var (outbox, key) = (producer.Services.GetRequiredService<TrilhaOutbox>(), new AggregateKey("sale", "1"));
        using var connection = database.Connect();
        connection.Open();
        using (var undone = connection.BeginTransaction())
            await outbox.EnqueueAsync(undone, new Approved("undone"), key);
        using var transaction = connection.BeginTransaction();
        await outbox.EnqueueAsync(transaction, new Approved("kept"), key);
        await outbox.EnqueueAsync(
            transaction,
            new Approved("cancelled"),
            key,
            new() { DueAt = DateTimeOffset.UtcNow, DelayKey = "k" }
        );
        Assert.True(await outbox.CancelDelayedAsync<Approved>(transaction, "k"));
        transaction.Commit();
        await outbox.EnqueueAsync(transaction, new Approved("late"), key).IsRefused("has ended");

        await new App(database).UntilAsync(() =>
            database.Query("SELECT status FROM outbox_sales.producer_outbox") is ["Dispatched"]
        );
        Assert.Equal(["kept"], database.Query("SELECT note FROM notes"));
        await consumer.StopAsync();
    }

    private static IHost Build(Action<IServiceCollection> register) =>
        new HostBuilder().ConfigureServices(register).Build();

    private sealed class WriteNote : IMessageHandler<Exported>
    {
        public async Task HandleAsync(Exported message, MessageContext context, CancellationToken cancellationToken)
        {
            await context.Transaction.Connection!.ExecuteAsync(
                "INSERT INTO notes VALUES (@Note)",
                message,
                context.Transaction
            );
            if (context.Attempt == 1)
                throw new TimeoutException();
        }
    }
}
