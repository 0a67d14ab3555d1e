using Microsoft.EntityFrameworkCore;

abstract class Item
{
    public required string Name { get; init; }
    public int Step { get; set; }
    internal List<object> Events { get; } = [];
}

class Item<TKey> : Item
{
    public TKey Id { get; init; } = default!;
}

class Line : Item<short>
{
    public required string Part { get; init; }
}

class InSameTable : Item<int>;

class InOwnTable : Item<long>;

readonly record struct Code(int Value);

record Effect(int Id, string Name, int Step, string Content);

/// <summary>Has an entity for each way in which a key and a table name an aggregate.</summary>
abstract class DepotDb(DbContextOptions options) : DbContext(options)
{
    private static readonly DateTime Moment = new(2027, 1, 2, 3, 4, 5, 678, 901, DateTimeKind.Utc);

    public static Item[] NewItems() =>
        [
            new Item<int> { Name = "generated" },
            new InSameTable { Name = "table per hierarchy", Id = 70 },
            new InOwnTable { Name = "table per type", Id = -9007199254740993 },
            new Item<Guid> { Name = "guid", Id = new("A8767A61-82E6-4978-B826-563EE88B6727") },
            new Item<string> { Name = "text", Id = "São Paulo/7" },
            new Item<string> { Name = "empty text", Id = "" },
            new Item<string> { Name = "longest text", Id = new('x', 255) },
            new Item<string> { Name = "hashed text", Id = new('x', 256) },
            new Item<decimal> { Name = "decimal", Id = 1234.5m },
            new Item<byte[]> { Name = "bytes", Id = [0, 171, 255] },
            new Item<DateTime> { Name = "time", Id = Moment },
            new Item<DateTimeOffset> { Name = "time with offset", Id = Moment },
            new Item<DateOnly> { Name = "day", Id = new(2027, 1, 2) },
            new Item<DayOfWeek> { Name = "enum", Id = DayOfWeek.Friday },
            new Item<Code> { Name = "converted", Id = new(42) },
            new Line
            {
                Name = "composite",
                Id = 3,
                Part = "a/b",
            },
        ];

    public Item[] StoredItems() =>
        [
            .. Set<Item<int>>(),
            .. Set<Item<long>>(),
            .. Set<Item<Guid>>(),
            .. Set<Item<string>>(),
            .. Set<Item<decimal>>(),
            .. Set<Item<byte[]>>(),
            .. Set<Item<DateTime>>(),
            .. Set<Item<DateTimeOffset>>(),
            .. Set<Item<DateOnly>>(),
            .. Set<Item<DayOfWeek>>(),
            .. Set<Item<Code>>(),
            .. Set<Line>(),
        ];

    protected override void OnModelCreating(ModelBuilder model)
    {
        model.Entity<Effect>().ToTable("effects");
        model.Entity<Item<int>>().ToTable("Numbers");
        model.Entity<InSameTable>();
        model.Entity<Item<long>>().ToTable("Roots");
        model.Entity<InOwnTable>().ToTable("Leaves");
        model.Entity<Item<Guid>>().ToTable("Guids", Database.IsNpgsql() ? "stock" : null);
        model.Entity<Item<string>>().ToTable("Texts");
        model.Entity<Item<decimal>>().ToTable("Decimals").Property(item => item.Id).HasPrecision(12, 4);
        model.Entity<Item<byte[]>>().ToTable("Bytes");
        model.Entity<Item<DateTime>>().ToTable("Times");
        model.Entity<Item<DateTimeOffset>>().ToTable("Offsets");
        model.Entity<Item<DateOnly>>().ToTable("Days");
        model.Entity<Item<DayOfWeek>>().ToTable("Weekdays");
        model
            .Entity<Item<Code>>()
            .ToTable("Codes")
            .Property(item => item.Id)
            .HasConversion(code => code.Value, value => new(value));
        model.Entity<Line>().ToTable("Lines").HasKey(line => new { line.Part, line.Id });
    }
}

class SqliteDb(DbContextOptions<SqliteDb> options) : DepotDb(options);

class PostgresDb(DbContextOptions<PostgresDb> options) : DepotDb(options);
