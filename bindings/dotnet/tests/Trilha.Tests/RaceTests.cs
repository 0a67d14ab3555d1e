using System.Collections.Concurrent;
using System.Data;
using System.Text.Json;
using Npgsql;

namespace Trilha.Tests;

/// <summary>The cases of tests/races, which the npm package runs too.</summary>
public class RaceTests
{
    private const string Outbox = "outbox_purchasing";

    private static readonly string Folder = TestDatabase.Folder("Root") + "tests/races/";
    private static readonly JsonElement Table = JsonElement.Parse(
        File.ReadAllText(Folder + "cases.json").Replace("{outbox}", Outbox)
    );
    private static readonly Dictionary<string, JsonElement> Handlers = Table
        .GetProperty("handlers")
        .EnumerateArray()
        .ToDictionary(each => Text(each, "name")!);

    private readonly TaskCompletionSource allHaveMet = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ConcurrentDictionary<string, bool> arrived = [];

    public static IEnumerable<object[]> Runs =>
        from handler in Handlers
        from level in handler.Value.GetProperty("expect").EnumerateObject()
        select new object[] { handler.Key, level.Name };

    [Theory, MemberData(nameof(Runs))]
    public async Task A_handler_that(string name, string level)
    {
        var given = Handlers[name];
        var (messages, expected) = (
            given.GetProperty("messages").GetInt32(),
            given.GetProperty("expect").GetProperty(level)
        );
        await using var app = Create(
            level == "default"
                ? IsolationLevel.Unspecified
                : Enum.Parse<IsolationLevel>(level.Replace(" ", ""), ignoreCase: true)
        );
        app.Database.Query($"{Text(Table, "reset")}; {Text(given, "before")}");
        app.Handle = call => call.Context.Destination == "erp" ? Task.CompletedTask : RunAsync(app, call, given);
        app.AddRelay(options => options.MaxAttempts = 1);
        var db = app.Db();
        for (var id = 1; id <= messages; id++)
            db.Enqueue(new Started($"{id}"), new AggregateKey("race", $"{id}"));
        await db.SaveChangesAsync();

        await app.Host.StartAsync();
        await app.UntilAsync(() => Count("status IN ('Dispatched', 'DeadLettered')") + Refused() == messages);
        await app.Host.StopAsync();

        Assert.Equal([$"{expected.GetProperty("result")}"], app.Database.Query(Text(given, "check")!));
        var calls = expected.GetProperty("calls");
        Assert.InRange(
            app.Calls.Count(call => call.Context.Destination != "erp"),
            calls[0].GetInt32(),
            calls[1].GetInt32()
        );
        var fails = expected.TryGetProperty("fails", out _);
        var error = fails ? "READ COMMITTED" : Text(expected, "refused");
        var handled =
            error is null ? messages
            : expected.TryGetProperty("handled", out var some) ? some.GetInt32()
            : 0;
        Assert.Equal((handled, fails ? 0 : messages - handled), (Count("status = 'Dispatched'"), Refused()));
        Assert.Equal(messages - handled, app.Failures.Count);
        Assert.All(app.Failures, failure => Assert.Contains(error!, failure.Message));

        int Count(string condition) =>
            app
                .Database.Query(
                    $"SELECT 1 FROM {Outbox}.producer_outbox WHERE destination = 'purchasing' AND {condition}"
                )
                .Count;

        int Refused() =>
            app
                .Database.Query($"SELECT 1 FROM {Outbox}.outbox_lane WHERE error_code = 'ISOLATION_LEVEL_REQUIRED'")
                .Count;
    }

    [Fact]
    public async Task Each_statement_has_the_listed_lock()
    {
        await using var app = Create(IsolationLevel.Unspecified);
        LockPattern locks = new(TimeProvider.System);
        locks.Update(app.Database.Query($"SELECT {Outbox}.inbox_lock_pattern()")[0]);
        Assert.All(Table.GetProperty("statements").EnumerateArray(), each =>
            Assert.Equal(Text(each, "lock"), locks.FindIn(Text(each, "sql")!))
        );
    }

    private static App Create(IsolationLevel level)
    {
        App app = new(Store.Postgres)
        {
            Settings = ";Include Error Detail=true",
            Purchasing = t =>
                t.Message<Started>("races.started")
                    .Message<Unrouted>("races.noted", to: "erp")
                    .Handle<Started, Scripted>(isolationLevel: level),
        };
        // Npgsql would split the body of BEGIN ATOMIC.
        app.Database.Query(
            $"""
            DROP TABLE orders CASCADE;
            DO $do$ BEGIN EXECUTE $schema${File.ReadAllText(Folder + "schema.sql")}$schema$; END $do$;
            SELECT {Outbox}.outbox_route_add('races.started', 'purchasing')::text, {Outbox}.outbox_route_add('races.noted', 'erp')::text
            """
        );
        return app;
    }

    private static string? Text(JsonElement owner, string name) =>
        owner.TryGetProperty(name, out var value) ? value.GetString() : null;

    private static async Task<long> InsertInSavepointAsync(PurchasingDb db, string sql)
    {
        var transaction = db.Database.CurrentTransaction!;
        await transaction.CreateSavepointAsync("insert");
        try
        {
            await db.Database.ExecuteSqlRawAsync(sql);
            return 0;
        }
        catch (PostgresException error) when (error.SqlState == PostgresErrorCodes.UniqueViolation)
        {
            await transaction.RollbackToSavepointAsync("insert");
            return 1;
        }
    }

    private async Task RunAsync(App app, Call call, JsonElement given)
    {
        var db = call.Context.Services.GetRequiredService<PurchasingDb>();
        var isFirstCall = app.Calls.Count(each => each.Context.MessageId == call.Context.MessageId) == 1;
        Dictionary<string, long> values = new()
        {
            ["id"] = long.Parse(call.Note),
            ["first"] = call.Note == "1" ? 1 : 0,
        };
        foreach (var step in given.GetProperty("steps").EnumerateArray())
        {
            if (
                (Text(step, "if") is { } needed && values[needed] == 0)
                || (Text(step, "unless") is { } barring && values[barring] != 0)
            )
                continue;
            if (step.TryGetProperty("meet", out _))
            {
                arrived[call.Note] = true;
                if (arrived.Count == given.GetProperty("messages").GetInt32())
                    allHaveMet.TrySetResult();
                await allHaveMet.Task.WaitAsync(call.Token);
            }
            else if (Filled("other") is { } other)
            {
                await Task.Yield();
                if (isFirstCall || !step.TryGetProperty("once", out _))
                    app.Database.Query(other);
            }
            else if (Filled("separate") is { } separate)
            {
                var second = app.Db();
                second.AllowSeparateTransaction();
                await second.Database.ExecuteSqlRawAsync(separate);
            }
            else if (Filled("enqueue") is { } key)
                await db.EnqueueNowAsync(new Unrouted(key), new AggregateKey("race", key));
            else if (Text(step, "into") is { } into)
                values[into] = (await db.Database.SqlQueryRaw<long>(Filled("sql")!).ToListAsync())[0];
            else if (Text(step, "duplicate") is { } taken)
                values[taken] = await InsertInSavepointAsync(db, Filled("sql")!);
            else if (step.TryGetProperty("swallow", out _))
                await Record.ExceptionAsync(() => db.Database.ExecuteSqlRawAsync(Filled("sql")!));
            else
                await db.Database.ExecuteSqlRawAsync(Filled("sql")!);

            string? Filled(string name) =>
                values.Aggregate(Text(step, name), (text, each) => text?.Replace($"{{{each.Key}}}", $"{each.Value}"));
        }
    }

    private sealed record Started(string Note) : INote;
}
