using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.Logging;
using Xunit.Abstractions;

namespace Trilha.Simulation.Tests.Careless;

/// <summary>Runs TRILHA_TEST_STEPS requests, one at a time. Each has its own seed, counted from TRILHA_TEST_SEED, which repeats it exactly.</summary>
public sealed class CarelessTests(ITestOutputHelper output)
{
    private const int DefaultRequests = 400;

    [Theory]
    [InlineData(Store.Sqlite)]
    [InlineData(Store.Postgres)]
    public async Task Careless_code_never_parts_rows_and_messages(Store store)
    {
        using var database = ScratchDatabase.Create(store);
        Oracle oracle = new(database);
        await using var services = Build(database, oracle);
        var contexts = services.GetRequiredService<IDbContextFactory<FormsDb>>();
        using (var db = contexts.CreateDbContext())
            db.Database.EnsureCreated();

        List<string> violations = [];
        List<string> kinds = [];
        for (var number = 0; number < (Settings.Steps ?? DefaultRequests); number++)
        {
            var seed = unchecked(Settings.Seed + number);
            var (request, error) = await RunAsync(contexts, seed);
            var found = oracle.Judge(request);
            if (error is not null)
                found.Insert(0, $"unexpected exception: {error}");
            if (found.Count > 0)
                violations.Add($"TRILHA_TEST_SEED={seed}: {found[0]}\n    {string.Join(", ", request.Steps)}");
            kinds.Add(found.FirstOrDefault()?.Split(':')[0] ?? OutcomeOf(request));
        }
        output.WriteLine(string.Join(", ", kinds.CountBy(kind => kind)));
        var shortest = violations.OrderBy(violation => violation.Length).Take(20);
        Assert.True(violations.Count == 0, $"{violations.Count} requests went wrong:\n{string.Join('\n', shortest)}");
    }

    private static string OutcomeOf(Request request) =>
        request.WasRefused ? "Refused"
        : request.RaisedAfterLastSave is null ? $"{request.Promise}"
        : nameof(Request.RaisedAfterLastSave);

    private static async Task<(Request, Exception?)> RunAsync(IDbContextFactory<FormsDb> contexts, int seed)
    {
        await using var db = await contexts.CreateDbContextAsync();
        List<Form> forms = [new(), new ListForm(), new(), new()];
        db.AddRange(forms);
        await db.SaveChangesAsync();
        // Neighbouring seeds give Random similar first numbers.
        Request request = new(db, forms, new(unchecked(seed * seed * 31 + seed * 1_000_003)));
        return (request, await Record.ExceptionAsync(request.RunAsync));
    }

    private static ServiceProvider Build(ScratchDatabase database, Oracle oracle) =>
        new ServiceCollection()
            .AddLogging(log =>
                log.AddProvider(oracle).SetMinimumLevel(LogLevel.None).AddFilter("Trilha", LogLevel.Warning)
            )
            .AddPooledDbContextFactory<FormsDb>(options =>
                database.Use(options).ReplaceService<IExecutionStrategyFactory, RetryFactory>()
            )
            .AddTrilha<FormsDb>(FormsDb.Module, t =>
                t.CollectFrom<Form>(form => form.Events, form => form.Events.Clear())
                    .Message<PlainSet>("form.plain")
                    .Message<ConvertedSet>("form.converted")
                    .Message<ComplexSet>("form.complex")
                    .Message<ElementSet>("form.element")
                    .Message<OwnedSet>("form.owned")
                    .Message<ChildSet>("form.child")
            )
            .BuildServiceProvider();

    private sealed class RetryFactory(ExecutionStrategyDependencies dependencies) : IExecutionStrategyFactory
    {
        public IExecutionStrategy Create() => new RetryAtOnce(dependencies);
    }

    private sealed class RetryAtOnce(ExecutionStrategyDependencies dependencies)
        : ExecutionStrategy(dependencies, 3, TimeSpan.Zero)
    {
        protected override bool ShouldRetryOn(Exception exception) => exception is WorkFailure { IsTransient: true };
    }
}
