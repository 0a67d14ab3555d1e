using System.Diagnostics;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace Bench;

/// <summary>One library under test. It answers each command on standard input with a number.</summary>
public abstract class Side
{
    private static string text = new('x', 250);
    private IServiceProvider services = null!;
    private int lastAccount;

    protected static string Database => Environment.GetEnvironmentVariable("BENCH_DATABASE")!;

    /// <summary>"producer" runs no handler. Trilha also knows "five", and Wolverine "16", "tuned" and "partitioned".</summary>
    public static string Mode => Environment.GetEnvironmentVariable("BENCH_MODE")!;

    /// <summary>False when the database has the library's tables already.</summary>
    protected static bool Installs => Environment.GetEnvironmentVariable("BENCH_INSTALLS") == "True";

    public IHost Build()
    {
        var builder = Host.CreateApplicationBuilder();
        builder
            .Logging.SetMinimumLevel(LogLevel.Warning)
            .AddConsole(console => console.LogToStandardErrorThreshold = LogLevel.Trace);
        Configure(builder);
        return builder.Build();
    }

    public async Task<int> RunAsync()
    {
        var answers = Console.Out;
        Console.SetOut(Console.Error);
        using var host = Build();
        services = host.Services;
        if (Mode != "producer")
            Batch.Current.Release();
        await StartAsync(host);
        while (await Task.Factory.StartNew(Console.ReadLine, TaskCreationOptions.LongRunning) is { } line)
        {
            answers.WriteLine(
                await (
                    line.Split(' ') switch
                    {
                        ["save", var messages, var inTransaction, var callers, var seconds] => SaveForAsync(
                            int.Parse(messages),
                            bool.Parse(inTransaction),
                            int.Parse(callers),
                            double.Parse(seconds)
                        ),
                        ["charges", var count] => HoldAsync(Charges(1, int.Parse(count))),
                        ["steps", var accounts, var each] => HoldAsync(Steps(int.Parse(accounts), int.Parse(each))),
                        ["rows", var count] => SaveRowsAsync(int.Parse(count)),
                        ["text", var bytes] => Task.FromResult(SetText(int.Parse(bytes))),
                        ["spread", var count, var accounts] => SpreadAsync(int.Parse(count), int.Parse(accounts)),
                        ["release"] => Task.FromResult(Release()),
                        ["allocated"] => Task.FromResult<double>(GC.GetTotalAllocatedBytes(precise: true)),
                        ["drain"] => DrainAsync(),
                        ["latency"] => LatencyAsync(),
                        ["request"] => RequestAsync(),
                        ["flow", var count, var callers, var backlog] => FlowAsync(
                            int.Parse(count),
                            int.Parse(callers),
                            int.Parse(backlog)
                        ),
                        _ => throw new ArgumentException($"unknown command: {line}"),
                    }
                )
            );
        }
        await host.StopAsync();
        return 0;
    }

    protected virtual void Configure(HostApplicationBuilder builder) =>
        builder.Services.AddDbContext<Shop>(
            options => options.UseNpgsql(Database),
            optionsLifetime: ServiceLifetime.Singleton
        );

    protected virtual Task StartAsync(IHost host) => host.StartAsync();

    /// <summary>Commits the context's changes together with the messages.</summary>
    protected virtual async Task CommitAsync(
        IServiceProvider scope,
        Shop db,
        IAccountMessage[] messages,
        bool inTransaction
    )
    {
        await using var transaction = inTransaction ? await db.Database.BeginTransactionAsync() : null;
        await db.SaveChangesAsync();
        if (transaction is not null)
            await transaction.CommitAsync();
    }

    private static IAccountMessage[] Charges(int first, int count) =>
        [.. Enumerable.Range(first, count).Select(account => new Charge(account, text))];

    private static IAccountMessage[] Steps(int accounts, int each) =>
        [
            .. from number in Enumerable.Range(1, each)
            from account in Enumerable.Range(1, accounts)
            select new Step(account, number),
        ];

    private static double Release()
    {
        Batch.Current.Release();
        return 0;
    }

    // Words, which compress as a real text would.
    private static double SetText(int bytes)
    {
        Random random = new(1);
        text = string.Concat(Enumerable.Range(0, bytes / 8).Select(_ => $"{random.Next(4096):x3} abc "));
        return text.Length;
    }

    private async Task<double> SaveRowsAsync(int count)
    {
        await using var scope = services.CreateAsyncScope();
        var db = scope.ServiceProvider.GetRequiredService<Shop>();
        db.AddRange(Enumerable.Range(0, count).Select(_ => new Order()));
        return await db.SaveChangesAsync();
    }

    // Saves single steps from 16 callers, while handlers run.
    private async Task<double> SpreadAsync(int count, int accounts)
    {
        Batch.Current = new(0);
        Release();
        ParallelOptions options = new() { MaxDegreeOfParallelism = 16 };
        await Parallel.ForAsync(0, count, options, async (number, _) =>
            await SaveAsync([new Step(1 + (number % accounts), number)])
        );
        return count;
    }

    private async Task SaveAsync(IAccountMessage[] messages, bool inTransaction = false)
    {
        await using var scope = services.CreateAsyncScope();
        var db = scope.ServiceProvider.GetRequiredService<Shop>();
        db.Add(new Order { Messages = messages.Length });
        await CommitAsync(scope.ServiceProvider, db, messages, inTransaction);
    }

    // Returns saves a second. Each caller saves at least once, and each message has a new aggregate.
    private async Task<double> SaveForAsync(int messages, bool inTransaction, int callers, double seconds)
    {
        var (clock, saves) = (Stopwatch.StartNew(), 0);
        await Task.WhenAll(
            Enumerable
                .Range(0, callers)
                .Select(async _ =>
                {
                    do
                    {
                        await SaveAsync(
                            Charges(Interlocked.Add(ref lastAccount, messages) - messages, messages),
                            inTransaction
                        );
                        Interlocked.Increment(ref saves);
                    } while (clock.Elapsed.TotalSeconds < seconds);
                })
        );
        return saves / clock.Elapsed.TotalSeconds;
    }

    private async Task<double> HoldAsync(IAccountMessage[] messages)
    {
        Batch.Current = new(messages.Length);
        foreach (var chunk in messages.Chunk(100))
            await SaveAsync(chunk);
        return messages.Length;
    }

    // Returns the seconds until the last handler has started.
    private static async Task<double> DrainAsync()
    {
        var start = Stopwatch.GetTimestamp();
        Release();
        return Stopwatch.GetElapsedTime(start, await Batch.Current.LastStart).TotalSeconds;
    }

    // Saves single messages while handlers run. Callers wait at a full backlog, so a side cannot put off its handling.
    private async Task<double> FlowAsync(int count, int callers, int backlogMax)
    {
        SemaphoreSlim backlog = new(backlogMax);
        Batch.Current = new(count) { Backlog = backlog };
        Release();
        ParallelOptions options = new() { MaxDegreeOfParallelism = callers };
        await Parallel.ForEachAsync(Charges(1, count), options, async (charge, token) =>
        {
            await backlog.WaitAsync(token);
            await SaveAsync([charge]);
        });
        await Batch.Current.LastStart;
        return count;
    }

    // Returns the milliseconds from the start of a save until others can see its handler's effect.
    // A trigger's notification shows that moment, on a connection without delays.
    private async Task<double> RequestAsync()
    {
        await using NpgsqlConnection observer = new(Environment.GetEnvironmentVariable("BENCH_OBSERVER"));
        await observer.OpenAsync();
        await using NpgsqlCommand listen = new("LISTEN charged", observer);
        await listen.ExecuteNonQueryAsync();
        Batch.Current = new(1);
        Release();
        var clock = Stopwatch.StartNew();
        await Task.WhenAll(observer.WaitAsync(), SaveAsync(Charges(1, 1)));
        return clock.Elapsed.TotalMilliseconds;
    }

    // Returns the milliseconds from the end of a save to the start of its handler.
    private async Task<double> LatencyAsync()
    {
        Batch.Current = new(1);
        Release();
        await SaveAsync(Charges(1, 1));
        return Math.Max(
            0,
            Stopwatch.GetElapsedTime(Stopwatch.GetTimestamp(), await Batch.Current.LastStart).TotalMilliseconds
        );
    }
}
