using System.ComponentModel.DataAnnotations;

namespace Trilha.Tests;

/// <summary>A row with a counter in every kind of mapping.</summary>
public class Stat
{
    public int Id { get; set; }
    public int Count { get; set; }
    public int Other { get; set; }
    public int? Maybe { get; set; }
    public decimal Price { get; set; }
    public float Ratio { get; set; }
    public DateTime At { get; set; } = DateTime.UnixEpoch;
    public DayOfWeek Day { get; set; }
    public byte[] Bytes { get; set; } = [];
    public List<string> Tags { get; set; } = [];
    public Tally Owned { get; set; } = new();
    public Tally? Optional { get; set; }
    public Amount Complex { get; set; } = new(0);
    public Amount? OptionalComplex { get; set; }
    public Detail Detail { get; set; } = new();
}

public class Tally
{
    public int Count { get; set; }
}

public sealed record Amount(int Count);

public class Detail
{
    public int Id { get; set; }
    public int Count { get; set; }
}

/// <summary>A row whose values cannot all be compared.</summary>
public class Document
{
    public int Id { get; set; }
    public string Json { get; set; } = "0";
    public string Jsonb { get; set; } = "0";
    public string Secret { get; set; } = "0";
    public List<int> Mutable { get; set; } = [];
    public Tally Owned { get; set; } = new();
    public Amount Complex { get; set; } = new(0);
}

public class Account
{
    public int Id { get; set; }
    public int Count { get; set; }
}

public class Savings : Account
{
    public int Interest { get; set; }
}

public class Card
{
    public int Id { get; set; }
    public List<Label> Labels { get; } = [];
}

public class CreditCard : Card
{
    public int Limit { get; set; }
}

public class Label
{
    public int Id { get; set; }
}

public class Ticket
{
    public int Id { get; set; }
    public int AccountId { get; set; } = 1;
    public int Number { get; set; }
}

public class Versioned
{
    public int Id { get; set; }
    public int Count { get; set; }

    [Timestamp]
    public uint Version { get; set; }
}

public class Revised
{
    public int Id { get; set; }
    public int Count { get; set; }

    [ConcurrencyCheck]
    public int Revision { get; set; }
}

public class StatsDb(DbContextOptions<StatsDb> options) : DbContext(options)
{
    public DbSet<Stat> Stats => Set<Stat>();
    public DbSet<Document> Documents => Set<Document>();
    public DbSet<Account> Accounts => Set<Account>();
    public DbSet<Savings> Savings => Set<Savings>();
    public DbSet<CreditCard> CreditCards => Set<CreditCard>();
    public DbSet<Ticket> Tickets => Set<Ticket>();
    public DbSet<Versioned> Versioned => Set<Versioned>();
    public DbSet<Revised> Revised => Set<Revised>();

    /// <summary>Adds the module stats, whose handler of Approved is the application's script.</summary>
    public static void AddTo(App app, Action<TrilhaBuilder<StatsDb>>? configure = null) =>
        app.Register += services =>
            services
                .AddDbContext<StatsDb>(options => options.UseNpgsql(app.Database.ConnectionString + app.Settings))
                .AddTrilha<StatsDb>("stats", t =>
                {
                    t.Message<Exported>("reported", to: "elsewhere")
                        .Message<Approved>("counted")
                        .Handle<Approved, Scripted>()
                        .OnFailure((_, error) => app.Failures.Enqueue(error));
                    configure?.Invoke(t);
                });

    public static StatsDb Of(Call call) => call.Context.Services.GetRequiredService<StatsDb>();

    public void Seed()
    {
        AddRange(
            new Stat(),
            new Document(),
            new Savings(),
            new Versioned(),
            new Revised(),
            new CreditCard { Labels = { new() } }
        );
        SaveChanges();
        ChangeTracker.Clear();
    }

    public Task SendAsync(int messages)
    {
        for (var key = 0; key < messages; key++)
            this.Enqueue(new Approved($"{key}"), new AggregateKey("stat", $"{key}"));
        return SaveChangesAsync();
    }

    protected override void OnModelCreating(ModelBuilder modelBuilder)
    {
        var stat = modelBuilder.Entity<Stat>();
        stat.Property(each => each.Price).HasPrecision(10, 2);
        stat.Property(each => each.At).HasPrecision(0);
        stat.Property(each => each.Day).HasConversion<string>();
        stat.OwnsOne(each => each.Owned);
        stat.OwnsOne(each => each.Optional);
        stat.ComplexProperty(each => each.Complex);
        stat.ComplexProperty(each => each.OptionalComplex);
        stat.HasOne(each => each.Detail).WithOne().HasForeignKey<Detail>(each => each.Id);
        modelBuilder.Entity<Detail>().ToTable("Stats").Property(each => each.Count).HasColumnName("DetailCount");

        var document = modelBuilder.Entity<Document>();
        document.Property(each => each.Json).HasColumnType("json");
        document.Property(each => each.Jsonb).HasColumnType("jsonb");
        document
            .Property(each => each.Secret)
            .HasConversion(plain => Guid.NewGuid() + plain, stored => stored.Substring(36));
        document
            .Property(each => each.Mutable)
            .HasConversion(list => new string('x', list.Count), text => new int[text.Length].ToList());
        document.OwnsOne(each => each.Owned).ToJson();
        document.ComplexProperty(each => each.Complex).ToJson();

        modelBuilder.Entity<Card>().HasMany(each => each.Labels).WithMany();
        modelBuilder.Entity<Account>().UseTptMappingStrategy();
        modelBuilder.Entity<Ticket>().HasOne<Account>().WithMany().HasForeignKey(each => each.AccountId);
    }
}
