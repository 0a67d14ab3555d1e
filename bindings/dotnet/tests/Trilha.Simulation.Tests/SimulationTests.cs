using Xunit.Abstractions;

namespace Trilha.Simulation.Tests;

/// <summary>Random work under faults. TRILHA_TEST_SEED sets the seed, and TRILHA_TEST_STEPS the number of operations on each store.</summary>
/// <remarks>A seed repeats the choices, but not the scheduling of threads and processes. A failure therefore also prints the history of the operation at fault.</remarks>
public abstract class SimulationTests(Store store, ITestOutputHelper output)
{
    private const int DefaultSteps = 2 * Scenario.StepsPerRound;

    private static readonly int Seed = Settings.Seed,
        Steps = Settings.Steps ?? DefaultSteps;

    [Fact]
    public async Task Rows_messages_effects_and_events_agree()
    {
        using var database = ScratchDatabase.Create(store);
        Scenario scenario = new(database, new(Seed));
        List<string> violations = [];
        if (
            await Record.ExceptionAsync(() => Task.Run(async () => violations = await scenario.RunAsync(Steps))) is
            { } error
        )
            violations.Add($"{error}");

        var counts = scenario.History.CountBy(note => note.Fact).ToDictionary();
        if (Steps >= DefaultSteps)
            violations.AddRange(
                ExpectedFacts().Except(counts.Keys).Select(fact => $"The run had no {fact}, so it proves too little.")
            );
        // The server stays up, so only a second fault can hide an outcome.
        if (counts.GetValueOrDefault(Fact.Unknown) > Steps / Scenario.StepsPerRound)
            violations.Add("Too many commits had an unknown outcome.");

        var summary =
            $"TRILHA_TEST_SEED={Seed} TRILHA_TEST_STEPS={Steps} on {store}: {string.Join(", ", counts.OrderBy(count => count.Key).Select(count => $"{count.Value} {count.Key}"))}";
        output.WriteLine(summary);
        Assert.True(
            violations.Count == 0,
            $"{summary}\n{violations.Count} violations:\n{string.Join('\n', violations.Take(8))}"
        );
    }

    private IEnumerable<Fact> ExpectedFacts() =>
        Enum.GetValues<Fact>()
            .Except([Fact.Unknown, Fact.UnexpectedError])
            .Except(
                store == Store.Sqlite ? [Fact.Cut, Fact.CutBeforeCommit, Fact.CutDuringCommit, Fact.CutAfterCommit] : []
            );

    // Classes run in parallel.
    public class OnSqlite(ITestOutputHelper output) : SimulationTests(Store.Sqlite, output);

    public class OnPostgres(ITestOutputHelper output) : SimulationTests(Store.Postgres, output);
}
