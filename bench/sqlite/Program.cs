// The .NET side. It answers each line `WORK COUNT FILE` on standard input with a JSON array of milliseconds.
using System.Diagnostics;
using System.Text.Json;
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Trilha;

while (await Task.Factory.StartNew(Console.ReadLine, TaskCreationOptions.LongRunning) is { } line)
{
    var words = line.Split(' ', 3);
    using Round round = new(words[2]);
    var count = int.Parse(words[1]);
    var times = await (
        words[0] switch
        {
            "backlog" => round.EnqueueAndDrainAsync(count),
            "without-trilha" => round.CommitWithoutTrilhaAsync(count),
            "saves" => round.SaveAsync(count, backlog: 0),
            "saves-in-backlog" => round.SaveAsync(count, backlog: count * 60),
            "plain-in-backlog" => round.WriteOnPlainConnectionAsync(count, backlog: count * 200),
            var other => throw new ArgumentException($"unknown work: {other}"),
        }
    );
    Console.WriteLine(JsonSerializer.Serialize(times));
}

/// <summary>An application with default settings on a new file.</summary>
internal sealed class Round : IDisposable
{
    private const int PlainIntervalMsMax = 160;

    private static readonly TimeSpan SaveInterval = TimeSpan.FromMilliseconds(40);
    private static readonly string Text = new('x', 250);

    private readonly string connectionString;
    private readonly IHost host;
    private readonly TaskCompletionSource<TimeSpan> drained = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long firstStart;
    private int enqueued;
    private int handled;

    public Round(string file)
    {
        connectionString = $"Data Source={file}";
        var builder = Host.CreateEmptyApplicationBuilder(new());
        builder
            .Services.AddSingleton(this)
            .AddDbContext<Shop>(options => options.UseSqlite(connectionString))
            .AddTrilha<Shop>("shop", t => t.Message<Charge>("shop.charge", to: "shop").Handle<Charge, Handler>())
            .AddTrilhaRelay();
        host = builder.Build();
        using var scope = host.Services.CreateScope();
        scope.ServiceProvider.GetRequiredService<Shop>().Database.EnsureCreated();
    }

    /// <summary>Returns the time of the enqueue, and that from the first handler's start to the last one's.</summary>
    public async Task<double[]> EnqueueAndDrainAsync(int messages)
    {
        var enqueue = await EnqueueAsync(messages);
        await host.StartAsync();
        var drain = await drained.Task;
        await host.StopAsync();
        return [enqueue, drain.TotalMilliseconds];
    }

    /// <summary>Returns the time of that many transactions like a handler's, in EF Core alone.</summary>
    public async Task<double[]> CommitWithoutTrilhaAsync(int count)
    {
        await using var services = new ServiceCollection()
            .AddDbContext<Shop>(options => options.UseSqlite(connectionString))
            .BuildServiceProvider();
        var clock = Stopwatch.StartNew();
        for (var account = 0; account < count; account++)
        {
            await using var scope = services.CreateAsyncScope();
            var db = scope.ServiceProvider.GetRequiredService<Shop>();
            await using var transaction = await db.Database.BeginTransactionAsync();
            db.Add(new Effect { Account = account });
            await db.SaveChangesAsync();
            await transaction.CommitAsync();
        }
        return [clock.Elapsed.TotalMilliseconds];
    }

    /// <summary>Starts saves at a fixed rate, each with a row and a message, and returns their durations.</summary>
    public async Task<double[]> SaveAsync(int count, int backlog)
    {
        await EnqueueAsync(backlog);
        await host.StartAsync();
        List<Task<double>> saves = [];
        using PeriodicTimer timer = new(SaveInterval);
        while (saves.Count < count && await timer.WaitForNextTickAsync())
            saves.Add(Task.Run(() => EnqueueAsync(1)));
        var times = await Task.WhenAll(saves);
        await host.StopAsync();
        return times;
    }

    /// <summary>Returns the durations of inserts on a connection that Trilha does not know, at random times.</summary>
    public async Task<double[]> WriteOnPlainConnectionAsync(int count, int backlog)
    {
        await EnqueueAsync(backlog);
        await host.StartAsync();
        List<Task<double>> writes = [];
        while (writes.Count < count)
        {
            await Task.Delay(Random.Shared.Next(PlainIntervalMsMax));
            writes.Add(Task.Factory.StartNew(WriteOnPlainConnection, TaskCreationOptions.LongRunning));
        }
        var times = await Task.WhenAll(writes);
        await host.StopAsync();
        return handled < backlog ? times : throw new InvalidOperationException("the backlog ended before the writes");
    }

    public void NoteHandler()
    {
        if (++handled == 1)
            firstStart = Stopwatch.GetTimestamp();
        if (handled == enqueued)
            drained.TrySetResult(Stopwatch.GetElapsedTime(firstStart));
    }

    public void Dispose()
    {
        host.Dispose();
        SqliteConnection.ClearAllPools();
    }

    private double WriteOnPlainConnection()
    {
        var clock = Stopwatch.StartNew();
        // Its own string gives it its own pool. The context's connections keep their busy timeout.
        using SqliteConnection connection = new($"{connectionString};Pooling=True");
        connection.Open();
        using SqliteCommand insert = new("INSERT INTO Effects (Account) VALUES (0)", connection);
        insert.ExecuteNonQuery();
        return clock.Elapsed.TotalMilliseconds;
    }

    private async Task<double> EnqueueAsync(int messages)
    {
        var clock = Stopwatch.StartNew();
        await using var scope = host.Services.CreateAsyncScope();
        var db = scope.ServiceProvider.GetRequiredService<Shop>();
        db.Add(new Effect());
        for (var left = messages; left > 0; left--)
        {
            var account = Interlocked.Increment(ref enqueued);
            db.Enqueue(new Charge(account, Text), new AggregateKey("account", $"{account}"));
        }
        await db.SaveChangesAsync();
        return clock.Elapsed.TotalMilliseconds;
    }
}

internal sealed record Charge(int Account, string Text);

internal sealed class Effect
{
    public int Id { get; set; }
    public int Account { get; set; }
}

internal sealed class Shop(DbContextOptions<Shop> options) : DbContext(options)
{
    public DbSet<Effect> Effects => Set<Effect>();
}

internal sealed class Handler(Shop db, Round round) : IMessageHandler<Charge>
{
    public Task HandleAsync(Charge message, MessageContext context, CancellationToken cancellationToken)
    {
        round.NoteHandler();
        db.Add(new Effect { Account = message.Account });
        return Task.CompletedTask;
    }
}
