using System.Data.Common;
using System.Diagnostics;
using System.Net.Http.Json;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Mvc.Testing;
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.Extensions.Logging;
using Respawn;
using Respawn.Graph;

namespace Trilha.Tests;

public class TestSupportTests
{
    [Theory]
    [InlineData("InMemory")]
    [InlineData(":memory:")]
    [InlineData("relay")]
    public async Task WebApplicationFactory_can_replace_the_provider(string kind)
    {
        using var database = TestDatabase.Missing(Store.Sqlite);
        using SqliteConnection memory = new("Data Source=:memory:");
        memory.Open();
        // The build folder is outside the solution, where the factory would look.
        Environment.SetEnvironmentVariable("ASPNETCORE_TEST_CONTENTROOT_TRILHA_TESTS", AppContext.BaseDirectory);
        await using WebApplicationFactory<Program> root = new();
        var factory = root.WithWebHostBuilder(web =>
            web.ConfigureLogging(logging => logging.ClearProviders())
                .ConfigureServices(services =>
                {
                    services.Remove(
                        services.Single(service =>
                            service.ServiceType == typeof(IDbContextOptionsConfiguration<PurchasingDb>)
                        )
                    );
                    services.AddDbContext<PurchasingDb>(options =>
                        _ = kind switch
                        {
                            "InMemory" => options.UseInMemoryDatabase("web"),
                            ":memory:" => options.UseSqlite(memory),
                            _ => options.UseSqlite(database.ConnectionString),
                        }
                    );
                    services.AddTrilhaTesting(keepRelay: kind == "relay");
                })
        );
        using (var scope = factory.Services.CreateScope())
            scope.ServiceProvider.GetRequiredService<PurchasingDb>().Database.EnsureCreated();
        var (client, tester) = (factory.CreateClient(), factory.Services.GetRequiredService<TrilhaTester>());

        (await client.PostAsync("/orders/a", null)).EnsureSuccessStatusCode();
        Assert.Equal([new("a")], await tester.GetMessagesAsync<Approved>());
        await tester.DeliverAsync();
        await tester.DeliverAsync();
        Assert.Equal(["a", "copy of a"], await client.GetFromJsonAsync<List<string>>("/orders"));
    }

    [Theory, EveryCase]
    public async Task Only_committed_and_due_messages_are_delivered_and_a_failure_is_thrown(Store store)
    {
        await using App app = new(store) { Register = services => services.AddTrilhaTesting() };
        app.Handle = call =>
        {
            if (call.Note == "a")
                call.Reserve().Raise(new Reserved("next"));
            return app.Calls.Count == 1 ? throw new TimeoutException() : Task.CompletedTask;
        };
        await app.StartRelayAsync();
        var db = app.Db();
        using (db.Database.BeginTransaction())
            await db.Save(Order.Approved("undone"));
        db.Enqueue(
            new Approved("later"),
            new AggregateKey("order", "1"),
            new() { DueAt = DateTimeOffset.UtcNow.AddDays(30) }
        );
        await db.SaveChangesAsync();
        await app.SendAsync(new Approved("a"));

        await Assert.ThrowsAsync<TimeoutException>(() => app.Tester.DeliverAsync());
        await app.Tester.DeliverAsync();
        Assert.Equal(["a", "a", "next"], app.Calls.Select(call => call.Note));
        await app.Tester.DeliverAsync(dueBy: DateTimeOffset.UtcNow.AddDays(31));
        Assert.Equal("later", app.Calls.Last().Note);
        Assert.Equal(["a"], app.Reservations);
    }

    [Theory, EveryCase]
    public async Task Respawn_and_a_reset_clean_up_while_the_relay_runs(Store store)
    {
        await using App app = new(store) { Register = services => services.AddTrilhaTesting(keepRelay: true) };
        app.Handle = call =>
            call.Note == "dead" ? throw new MessageRejectedException("no") : Task.FromResult(call.Reserve());
        await app.StartRelayAsync();
        await app.SendAsync(new Approved("a"));
        await app.SendAsync(new Approved("dead"));
        await app.Tester.DeliverAsync().IsRefused("failed to handle order.approved");

        using var connection = app.Database.Connect();
        connection.Open();
        var tables = await app.Tester.GetTablesAsync();
        var respawner = await Respawner.CreateAsync(
            connection,
            new() { TablesToIgnore = [.. tables.Select(table => new Table(table.Schema, table.Name))] }
        );
        await app.Tester.ResetAsync();
        await respawner.ResetAsync(connection);

        await app.SendAsync(new Approved("b"));
        await app.Tester.DeliverAsync();
        Assert.Equal(["b"], app.Reservations);
        Assert.Equal(["b"], app.Messages);
    }
}
