// Two modules on one outbox, each with a table `orders`. It migrates, and saves a message of each one's first order. With "deliver" it then delivers all.
using Microsoft.EntityFrameworkCore;
using Trilha;

var builder = Host.CreateApplicationBuilder();
Add<SalesDb, Sold>("sales");
Add<PurchasingDb, Bought>("purchasing");
builder.Services.AddTrilha<SalesDb>("sales", t => t.Handle<Sold, Print>().Handle<Bought, Print>());
builder.Services.AddTrilhaRelay();
using var host = builder.Build();

await SaveAsync<SalesDb>(step => new Sold(step));
await SaveAsync<PurchasingDb>(step => new Bought(step));
if (args is ["deliver"])
{
    await host.StartAsync();
    for (var count = 0; count < int.Parse(builder.Configuration["Messages"]!); count++)
        await Print.Done.WaitAsync();
    await host.StopAsync();
}

void Add<TDb, TMessage>(string module)
    where TDb : DbContext
    where TMessage : notnull =>
    builder
        .Services.AddDbContext<TDb>(o =>
            o.UseNpgsql(builder.Configuration["Database"], npgsql => npgsql.MigrationsHistoryTable("history", module))
        )
        .AddTrilha<TDb>(module, t => Share(t).Message<TMessage>($"{module}.changed", to: "sales"));

TrilhaBuilder<TDb> Share<TDb>(TrilhaBuilder<TDb> t)
    where TDb : class => t.UseSchema("outbox");

async Task SaveAsync<TDb>(Func<int, object> message)
    where TDb : DbContext
{
    using var scope = host.Services.CreateScope();
    var db = scope.ServiceProvider.GetRequiredService<TDb>();
    await db.Database.MigrateAsync();
    var order = await db.Set<Order>().FirstOrDefaultAsync() ?? db.Add(new Order()).Entity;
    db.Enqueue(message(++order.Step), order);
    await db.SaveChangesAsync();
}

record Sold(int Step);

record Bought(int Step);

class Order
{
    public int Id { get; set; }
    public int Step { get; set; }
}

class SalesDb(DbContextOptions<SalesDb> options) : DbContext(options)
{
    protected override void OnModelCreating(ModelBuilder model) => model.Entity<Order>().ToTable("orders", "sales");
}

class PurchasingDb(DbContextOptions<PurchasingDb> options) : DbContext(options)
{
    protected override void OnModelCreating(ModelBuilder model) =>
        model.Entity<Order>().ToTable("orders", "purchasing");
}

class Print : IMessageHandler<object>
{
    public static readonly SemaphoreSlim Done = new(0);

    public Task HandleAsync(object message, MessageContext context, CancellationToken cancellationToken)
    {
        Console.WriteLine($"handled {context.Aggregate.Type}/{context.Aggregate.Key}: {message}");
        Done.Release();
        return Task.CompletedTask;
    }
}
