using System.ComponentModel.DataAnnotations;

namespace Trilha.Tests;

public class Stat
{
    public int Id { get; set; }
    public int Count { get; set; }
    public Tally Json { get; set; } = new();

    [ConcurrencyCheck]
    public int Revision { get; set; }
}

public class Tally
{
    public int Count { get; set; }
}

public class Ticket
{
    public int Id { get; set; }
    public int Number { get; set; }
}

public class StatsDb(DbContextOptions<StatsDb> options) : DbContext(options)
{
    public DbSet<Stat> Stats => Set<Stat>();
    public DbSet<Ticket> Tickets => Set<Ticket>();

    /// <summary>Adds the module stats, whose handler of Approved is the application's script.</summary>
    public static void AddTo(App app, Action<TrilhaBuilder<StatsDb>>? configure = null) =>
        app.Register += services =>
            services
                .AddDbContext<StatsDb>(options => options.UseNpgsql(app.Database.ConnectionString + app.Settings))
                .AddTrilha<StatsDb>("stats", t =>
                {
                    t.Message<Exported>("reported", to: "elsewhere")
                        .Message<Approved>("counted")
                        .Handle<Approved, Scripted>(isolationLevel: app.Level)
                        .OnFailure((_, error) => app.Failures.Enqueue(error));
                    configure?.Invoke(t);
                });

    public static StatsDb Of(Call call) => call.Context.Services.GetRequiredService<StatsDb>();

    public void Seed()
    {
        Add(new Stat());
        SaveChanges();
        ChangeTracker.Clear();
    }

    public Task SendAsync(int messages)
    {
        for (var key = 0; key < messages; key++)
            this.Enqueue(new Approved($"{key}"), new AggregateKey("stat", $"{key}"));
        return SaveChangesAsync();
    }

    protected override void OnModelCreating(ModelBuilder modelBuilder) =>
        modelBuilder.Entity<Stat>().ComplexProperty(each => each.Json).ToJson();
}
