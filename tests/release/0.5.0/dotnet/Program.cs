// Migrates the database of the variable Database. Then "create" adds the items, each with a message, and delivers nothing.
// "continue" gives each stored item a second message, and ends when all are handled.
using Microsoft.EntityFrameworkCore;
using Trilha;

var builder = Host.CreateApplicationBuilder();
var database = builder.Configuration["Database"]!;
if (database.StartsWith("Data Source", StringComparison.Ordinal))
    AddDepot<SqliteDb>(options => options.UseSqlite(database));
else
    AddDepot<PostgresDb>(options => options.UseNpgsql(database));
builder.Services.AddTrilhaRelay();

using var host = builder.Build();
using var scope = host.Services.CreateScope();
var db = scope.ServiceProvider.GetRequiredService<DepotDb>();
db.Database.Migrate();

var creates = args is ["create"];
var items = creates ? DepotDb.NewItems() : db.StoredItems();
if (creates)
    db.AddRange(items);
foreach (var item in items)
    item.Events.Add(
        new Counted(item.Name, ++item.Step, 10.50m, DayOfWeek.Friday, new(2027, 1, 2), ["ação", "<b>"], null)
    );
db.SaveChanges();
if (creates)
    return;

await host.StartAsync();
while (db.Set<Effect>().Count() < 2 * items.Length)
    await Task.Delay(100);
await host.StopAsync();

void AddDepot<TContext>(Action<DbContextOptionsBuilder> provider)
    where TContext : DepotDb
{
    builder.Services.AddDbContext<TContext>(provider);
    builder.Services.AddScoped<DepotDb>(services => services.GetRequiredService<TContext>());
    builder.Services.AddTrilha<TContext>("depot", t =>
        t.WithAudit()
            .CollectFrom<Item>(item => item.Events, item => item.Events.Clear())
            .Message<Counted>("depot.item.counted")
            .Handle<Counted, RecordEffect>()
    );
}

record Counted(string Name, int Step, decimal Price, DayOfWeek Weekday, DateOnly Day, string[] Labels, string? Remark);

class RecordEffect(DepotDb db) : IMessageHandler<Counted>
{
    public async Task HandleAsync(Counted message, MessageContext context, CancellationToken cancellationToken)
    {
        var content = FormattableString.Invariant(
            $"{message.Price} {message.Weekday} {message.Day:O} {string.Join(' ', message.Labels)}"
        );
        await db.AddAsync(new Effect(0, message.Name, message.Step, content), cancellationToken);
    }
}
