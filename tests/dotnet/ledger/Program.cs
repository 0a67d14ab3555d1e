// The application of test_deployment.py, with Trilha's default settings. Each entry must cause one effect, in order for its account.
using Microsoft.EntityFrameworkCore;
using Trilha;

var builder = WebApplication.CreateBuilder(args);
var database = builder.Configuration["Database"]!;
builder.Logging.SetMinimumLevel(LogLevel.Warning).AddFilter("Microsoft.Hosting", LogLevel.Information);
builder.Services.AddDbContext<Ledger>(o =>
    _ = database.StartsWith("Data Source") ? o.UseSqlite(database) : o.UseNpgsql(database)
);
builder.Services.AddTrilha<Ledger>("ledger", t =>
    t.Message<Posted>("ledger.posted", to: "ledger").Handle<Posted, RecordEffect>()
);
builder.Services.AddTrilhaRelay();
var app = builder.Build();

app.MapPost("/install", (Ledger db) => db.Database.EnsureCreatedAsync());

// A client may repeat it after a failure.
app.MapPost("/entries/{account}/{number}", async (Ledger db, int account, int number) =>
{
    if (await db.Entries.FindAsync(account, number) is null)
        db.Post(new(account, number, WorkMs: 50));
    return await db.SaveChangesAsync();
});

app.MapPost("/entries-at-shutdown/{account}", async (Ledger db, int account, HttpResponse response) =>
{
    await response.Body.FlushAsync();
    await Task.Delay(Timeout.Infinite, app.Lifetime.ApplicationStopping)
        .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    db.Post(new(account, 1, WorkMs: 50));
    await response.WriteAsync($"{await db.SaveChangesAsync()}");
});

app.MapPost("/accounts/{first}/{accounts}/{entries}", (Ledger db, int first, int accounts, int entries) =>
{
    for (var i = 0; i < accounts * entries; i++)
        db.Post(new(first + i / entries, 1 + i % entries, WorkMs: 0));
    return db.SaveChangesAsync();
});

app.MapPost("/count-effects", (Ledger db) => db.Effects.CountAsync());

app.MapPost("/exit", () => Environment.Exit(0));

app.MapPost("/collect-garbage", () =>
{
    var live = GC.GetTotalMemory(forceFullCollection: true);
    GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
    return live;
});

app.Run();

sealed record Posted(int Account, int Number, int WorkMs);

[PrimaryKey(nameof(Account), nameof(Number))]
sealed record Entry(int Account, int Number);

sealed record Effect(long Id, int Account, int Number, int Attempt, int Process);

sealed class Ledger(DbContextOptions<Ledger> options) : DbContext(options)
{
    public DbSet<Entry> Entries => Set<Entry>();
    public DbSet<Effect> Effects => Set<Effect>();

    public void Post(Posted posted)
    {
        Add(new Entry(posted.Account, posted.Number));
        this.Enqueue(posted, new AggregateKey("account", $"{posted.Account}"));
    }
}

sealed class RecordEffect(Ledger db) : IMessageHandler<Posted>
{
    public async Task HandleAsync(Posted message, MessageContext context, CancellationToken cancellationToken)
    {
        // Uneven times would let a later message overtake, and keep handlers running when a fault comes.
        await Task.Delay(Random.Shared.Next(2 * message.WorkMs), cancellationToken);
        db.Add(new Effect(0, message.Account, message.Number, context.Attempt, Environment.ProcessId));
    }
}
