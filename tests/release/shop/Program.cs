// The application of handlers.py in .NET, on the database of the variable Database. It runs until its input ends.
using Microsoft.EntityFrameworkCore;
using Trilha;

var build = int.Parse(args[0]);
var builder = Host.CreateApplicationBuilder();
var database = builder.Configuration["Database"]!;
builder.Logging.AddFilter("Microsoft", LogLevel.Warning);
builder.Services.AddDbContext<ShopDb>(options =>
    _ = database.StartsWith("Data Source", StringComparison.Ordinal)
        ? options.UseSqlite(database)
        : options.UseNpgsql(database)
);
builder.Services.AddTrilha<ShopDb>("shop", Declare);
builder.Services.AddTrilhaRelay();

using var host = builder.Build();
await host.StartAsync();
Console.WriteLine("ready");
await Console.In.ReadToEndAsync();
await host.StopAsync();

void Declare(TrilhaBuilder<ShopDb> t)
{
    t.Message<Placed>("order.placed").Handle<Placed, Billing>();
    if (build is 2 or 5)
        t.Handle<Placed, Mail>();
    t.Message<Cancelled>("order.cancelled").Handle<Cancelled, Refund>().Handle<Cancelled, Points>(retired: build >= 3);

    var (forecast, budget) = build < 3 ? ("budget", null) : ("forecast", "budget");
    t.Message<Paid>("order.paid", to: forecast).HandleAt<Paid, Forecast>(forecast, movingFrom: budget);
    var (carrier, tracking) = build < 4 ? ("tracking", null) : ("carrier", "tracking");
    t.Message<Shipped>("order.shipped", to: carrier).HandleAt<Shipped, Tracking>(carrier, movingFrom: tracking);

    if (build < 3)
        return;
    t.Message<Placed>("order.placed", to: "search").HandleAt<Placed, Search>("search", from: DateTimeOffset.MinValue);
    t.Message<ReportDue>("report.due", to: "reports")
        .Schedule("report", "* * * * * *", "UTC", at => new ReportDue($"{at.UtcDateTime:s}"))
        .HandleAt<ReportDue, Report>("reports");
}

abstract record Named(string Name);

record Placed(string Name, string Order) : Named(Name);

record Paid(string Name, string Order) : Named(Name);

record Cancelled(string Name, string Order) : Named(Name);

record Shipped(string Name, string Order) : Named(Name);

record ReportDue(string Name) : Named(Name);

record Effect(long Id, string Handler, string Name);

class ShopDb(DbContextOptions<ShopDb> options) : DbContext(options)
{
    protected override void OnModelCreating(ModelBuilder model)
    {
        var effect = model.Entity<Effect>().ToTable("effects");
        effect.Property(each => each.Id).HasColumnName("id");
        effect.Property(each => each.Handler).HasColumnName("handler");
        effect.Property(each => each.Name).HasColumnName("name");
    }
}

abstract class RecordsEffect<T>(ShopDb db) : IMessageHandler<T>
    where T : Named
{
    public async Task HandleAsync(T message, MessageContext context, CancellationToken cancellationToken)
    {
        var isJammed = message is ReportDue || message.Name.StartsWith("jammed", StringComparison.Ordinal);
        if (isJammed && !File.Exists("repaired"))
            throw new InvalidOperationException("jammed");
        await db.AddAsync(new Effect(0, GetType().Name, message.Name), cancellationToken);
    }
}

class Billing(ShopDb db) : RecordsEffect<Placed>(db);

class Mail(ShopDb db) : RecordsEffect<Placed>(db);

class Search(ShopDb db) : RecordsEffect<Placed>(db);

class Refund(ShopDb db) : RecordsEffect<Cancelled>(db);

class Points(ShopDb db) : RecordsEffect<Cancelled>(db);

class Forecast(ShopDb db) : RecordsEffect<Paid>(db);

class Tracking(ShopDb db) : RecordsEffect<Shipped>(db);

class Report(ShopDb db) : RecordsEffect<ReportDue>(db);
