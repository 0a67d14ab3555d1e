using System.Text.Json;
using Microsoft.Extensions.Hosting;

namespace Trilha.Simulation.Tests;

/// <summary>One instance of the application. As a process, it is killed soon after it has done <paramref name="Lifetime"/> operations, or without clients that many deliveries.</summary>
public sealed record Node(
    string Name,
    ScratchDatabase Database,
    int Seed,
    int Clients = 0,
    bool HasRelay = false,
    int? Lifetime = null
)
{
    public static async Task Main(string[] args)
    {
        // Standard input ends with the test, however that ends.
        _ = Task.Run(Console.In.ReadToEnd).ContinueWith(_ => Environment.Exit(1));
        // One write for each line, so that a kill cuts none in half.
        var output = Stream.Synchronized(Console.OpenStandardOutput());
        await JsonSerializer
            .Deserialize<Node>(args[0])!
            .RunAsync(note => output.Write([.. JsonSerializer.SerializeToUtf8Bytes(note), (byte)'\n']));
    }

    public IHost Build(Action<Note> record)
    {
        Dice dice = new(~Seed);
        CommitFaults faults = new(dice.Fork());
        var deliveries = 0;
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder
            .Services.AddSingleton(dice)
            .AddSingleton(record)
            .AddSingleton(faults)
            .AddDbContextPool<BankDb>(options =>
            {
                if (Database.Store == Store.Sqlite)
                    Database
                        .Use(options)
                        .UseSqlite(sqlite => sqlite.ExecutionStrategy(services => new Retries(services, record)));
                else
                    Database
                        .Use(options)
                        .UseNpgsql(npgsql => npgsql.ExecutionStrategy(services => new Retries(services, record)));
                if (Lifetime is not null)
                    faults.AddTo(options, asInterceptor: !HasRelay || Clients == 0); // else saves lease their lanes
            });
        builder.Services.AddTrilha<BankDb>(BankDb.Module, t =>
            t.CollectFrom<Entity>(entity => entity.Events, entity => entity.Events.Clear())
                .Message<Posted>(BankDb.PostedName)
                .Message<Booked>(BankDb.BookedName)
                .Map<Unmappable>(_ => throw new PlannedFailure())
                .Handle<Posted, Handler>()
                .Handle<Booked, Handler>(isolationLevel: System.Data.IsolationLevel.ReadCommitted)
                .Use<LostAcknowledgements>()
                .OnFailure((message, error) => record(new(Fact.HandlerFailed, message.Name, error.Message)))
                .AfterCommit<Posted>(async (posted, _) => record(new(Fact.ProducerEvent, posted.Token)))
                .AfterCommit<Applied>(
                    async (applied, _) =>
                    {
                        record(new(Fact.HandlerEvent, $"{applied.Attempt}"));
                        if (Clients == 0 && Interlocked.Increment(ref deliveries) == Lifetime)
                            faults.KillSoon();
                    }
                )
        );
        if (HasRelay)
        {
            builder.Services.AddTrilhaRelay(relay =>
            {
                relay.InitialBackoff = relay.MaxBackoff = TimeSpan.FromMilliseconds(10);
                relay.MaxAttempts = 1000;
                relay.MaxConcurrency = 4;
            });
        }
        return builder.Build();
    }

    private async Task RunAsync(Action<Note> record)
    {
        using var host = Build(record);
        await host.StartAsync();
        var (seeds, operations) = (new Dice(Seed), 0);
        var clients = Enumerable.Range(0, Clients).Select(client => ProduceAsync(client, seeds.Fork()));
        await await Task.WhenAny([.. clients, host.WaitForShutdownAsync()]);

        async Task ProduceAsync(int client, Dice dice)
        {
            for (var number = 0; ; number++)
            {
                await Task.Delay(1 + dice.Next(20)); // lets other writers take SQLite's lock
                await using var scope = host.Services.CreateAsyncScope();
                await new Operation(
                    $"{Name}.{client}.{number}",
                    scope.ServiceProvider.GetRequiredService<BankDb>(),
                    dice.Fork(),
                    record
                ).RunAsync();
                if (Interlocked.Increment(ref operations) == Lifetime)
                    host.Services.GetRequiredService<CommitFaults>().KillSoon();
            }
        }
    }
}
