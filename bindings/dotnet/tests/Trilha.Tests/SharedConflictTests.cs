using System.Data;
using System.Text.Json;

namespace Trilha.Tests;

/// <summary>The cases of bindings/conflict-cases.json, which the npm package runs too.</summary>
public class SharedConflictTests
{
    private static readonly Dictionary<string, JsonElement> All = JsonElement
        .Parse(File.ReadAllText(TestDatabase.Folder("Root") + "bindings/conflict-cases.json"))
        .GetProperty("cases")
        .EnumerateArray()
        .ToDictionary(each => each.GetProperty("name").GetString()!);

    public static TheoryData<string> Names => [.. All.Keys];

    [Theory, MemberData(nameof(Names))]
    public async Task One_attempt_makes_the_listed_calls(string name)
    {
        var given = All[name];
        await using App app = new(Store.Postgres)
        {
            Register = services => services.AddTrilhaTesting(),
            Budget = module => module.UseIsolationLevel(IsolationLevel.RepeatableRead),
        };
        app.Database.Query("CREATE TABLE counter AS SELECT 0 AS n");
        if (given.TryGetProperty("after_a_race", out _))
        {
            app.Handle = call => app.Calls.Count == 1 ? LoseAsync(app, call) : Task.CompletedTask;
            await app.SendAsync(new Approved("race"));
            await app.Tester.DeliverAsync();
            app.Calls.Clear();
        }
        var losses = given.GetProperty("losses").GetInt32();
        app.Handle = call => app.Calls.Count <= losses ? ConflictAsync(app, call, given) : Task.CompletedTask;
        await app.SendAsync(new Approved("a"));

        var failure = await Record.ExceptionAsync(() => app.Tester.DeliverAsync());

        var calls = given.GetProperty("calls");
        Assert.InRange(app.Calls.Count, calls[0].GetInt32(), calls[1].GetInt32());
        Assert.Equal(app.Calls.Count > losses, failure is null);
    }

    private static Task ConflictAsync(App app, Call call, JsonElement given)
    {
        switch (given.GetProperty("conflict").GetString())
        {
            case "raised":
                var raise = $"DO $$ BEGIN RAISE SQLSTATE '{given.GetProperty("sqlstate")}'; END $$";
                return call.Db.Database.ExecuteSqlRawAsync(raise);
            case "thrown":
                throw new DBConcurrencyException();
            default:
                return LoseAsync(app, call);
        }
    }

    private static async Task LoseAsync(App app, Call call)
    {
        await call.Db.Database.ExecuteSqlRawAsync("SELECT n FROM counter");
        app.Database.Query("UPDATE counter SET n = n + 1");
        await call.Db.Database.ExecuteSqlRawAsync("UPDATE counter SET n = 0");
    }
}
