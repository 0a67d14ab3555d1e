using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Hosting;

namespace Trilha.Tests;

/// <summary>With "worker STORE CONNECTION [PASSWORD_FILE]" it runs a relay, with "saver" one that also saves, and with "crasher" one that bad messages kill, with "scheduler" one that its schedule kills; with "receiver BROKER CONNECTION" the guide's receiver; otherwise a small web application.</summary>
public class Program
{
    public static async Task Main(string[] args)
    {
        if (args is ["worker", var store, var connectionString, .. var rest])
        {
            await WorkAsync(new(Enum.Parse<Store>(store), connectionString), rest.FirstOrDefault());
            return;
        }
        if (args is ["crasher", var kind, var crashing])
        {
            await CrashAsync(new(Enum.Parse<Store>(kind), crashing));
            return;
        }
        if (args is ["scheduler", var scheduling, var scheduled])
        {
            await ScheduleTests.DieAtOccurrenceAsync(new(Enum.Parse<Store>(scheduling), scheduled));
            return;
        }
        if (args is ["saver", _, var saved])
        {
            await SaveUntilLeasedAsync(new(Store.Postgres, saved));
            return;
        }
        if (args is ["receiver", var broker, var database])
        {
            await RabbitTests.ReceiveAsync(new(broker), database);
            return;
        }
        var builder = WebApplication.CreateBuilder(args);
        builder.Services.AddDbContext<PurchasingDb>(options => options.UseNpgsql("Host=/no/such/socket"));
        builder.Services.AddTrilha<PurchasingDb>("purchasing", t =>
            t.CollectFrom<Entity>(entity => entity.Events, entity => entity.Events!.Clear())
                .Message<Approved>("order.approved")
                .Handle<Approved, CopyOrder>()
        );
        builder.Services.AddTrilhaRelay();
        var web = builder.Build();
        web.MapPost("/orders/{name}", (string name, PurchasingDb db) => db.Save(Order.Approved(name)));
        web.MapGet("/orders", (PurchasingDb db) =>
            db.Orders.OrderBy(order => order.Id).Select(order => order.Name).ToListAsync()
        );
        await web.RunAsync();
    }

    private static async Task WorkAsync(TestDatabase database, string? passwordFile)
    {
        App app = new(database);
        app.Handle = async call =>
        {
            call.Reserve();
            await call.Db.SaveChangesAsync(call.Token);
            Console.WriteLine($"began {call.Note} {call.Context.Attempt}");
            if (call.Note == "exit")
                Environment.Exit(0);
            if (call.Note == "starve")
                StarveThreadPool();
            if (call.Note == "failure")
                Environment.Exit(1);
            if (call.Note == "kill")
                System.Diagnostics.Process.GetCurrentProcess().Kill();
            if (call.Note == "unhandled")
                new Thread(() => throw new InvalidOperationException("as from an async void method")).Start();
            if (call.Note is "endless" or "unhandled")
                await Task.Delay(Timeout.Infinite, call.Token);
            if (call.Note == "short")
                await app.UntilAsync(() =>
                    app
                        .Host.Services.GetRequiredService<IHostApplicationLifetime>()
                        .ApplicationStopping.IsCancellationRequested
                );
        };
        if (passwordFile is not null)
        {
            var source = new Npgsql.NpgsqlDataSourceBuilder(database.ConnectionString)
                .UsePasswordProvider(_ => File.ReadAllText(passwordFile), (_, _) => new(File.ReadAllText(passwordFile)))
                .Build();
            app.Provider = options => options.UseNpgsql(source);
        }
        await app.StartRelayAsync(options =>
            options.PasswordProvider = passwordFile is null ? null : (_, _) => new(File.ReadAllText(passwordFile))
        );
        await app.Host.WaitForShutdownAsync();
        Console.WriteLine(string.Join('\n', app.Log));
    }

    // A good message outlasts a bad one, so it is delivered only when none runs beside it.
    private static async Task CrashAsync(TestDatabase database)
    {
        App app = new(database)
        {
            Handle = async call =>
            {
                await Task.Delay(call.Note == "bad" ? 300 : 1500);
                if (call.Note == "bad")
                    System.Diagnostics.Process.GetCurrentProcess().Kill();
            },
        };
        await app.StartRelayAsync(options => options.InitialBackoff = options.MaxBackoff = TimeSpan.FromMinutes(5));
        await app.Host.WaitForShutdownAsync();
    }

    // It kills itself after the first commit with a lease. That message's handler never ends.
    private static async Task SaveUntilLeasedAsync(TestDatabase database)
    {
        App app = new(database)
        {
            Handle = call => HasLeased() ? Task.Delay(Timeout.Infinite) : Task.FromResult(call.Reserve()),
        };
        await app.StartRelayAsync(options => options.LeaseDuration = TimeSpan.FromHours(1));
        await app.UntilAsync(async () =>
        {
            await app.Db().Save(Order.Approved($"{Guid.NewGuid()}"));
            if (HasLeased())
                System.Diagnostics.Process.GetCurrentProcess().Kill();
            await app.DeliveredAsync();
            return false;
        });

        bool HasLeased() => database.Query("SELECT key FROM saved_leases") is not [];
    }

    private static void StarveThreadPool()
    {
        for (var i = 0; i < 10_000; i++)
            ThreadPool.QueueUserWorkItem(_ => Thread.Sleep(Timeout.Infinite));
        Console.WriteLine("starved");
    }

    private sealed class CopyOrder(PurchasingDb db) : IMessageHandler<Approved>
    {
        public Task HandleAsync(Approved message, MessageContext context, CancellationToken cancellationToken) =>
            Task.FromResult(db.Add(new Order { Name = $"copy of {message.Note}" }));
    }
}
