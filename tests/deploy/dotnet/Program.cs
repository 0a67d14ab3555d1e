// A .NET application whose handlers are its argument. Each line of its input enqueues a message, or asks for its health.
using System.Text.Json;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Trilha;

JsonSerializerOptions json = new() { PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower };
var settings = JsonSerializer.Deserialize<Settings>(args[0], json)!;
Declared.OfThisBuild = settings.Handlers;
try
{
    if (settings.MigratesFrom is { } previous)
        await MigrateAsync(previous);

    var builder = Host.CreateEmptyApplicationBuilder(null);
    builder.Logging.AddSimpleConsole(o => (o.SingleLine, o.TimestampFormat) = (true, "HH:mm:ss "));
    builder.Logging.AddFilter("Microsoft", LogLevel.Warning);
    builder.Services.AddDbContext<ShopDb>(o => UseStore(o));
    builder.Services.AddTrilha<ShopDb>("shop", t => Declare(t, settings.Handlers));
    if (settings.HasRelay)
        builder.Services.AddTrilhaRelay();
    if (settings.Fails)
        builder.Services.AddHostedService<Failing>();
    using var host = builder.Build();
    await host.StartAsync();
    Console.WriteLine("ready");
    new Thread(() => Answer(host.Services)) { IsBackground = true }.Start();
    await host.WaitForShutdownAsync();
    return 0;
}
catch (Exception error)
{
    Console.WriteLine(error);
    return 1;
}

DbContextOptionsBuilder UseStore(DbContextOptionsBuilder options) =>
    settings.Store.StartsWith("Data Source") ? options.UseSqlite(settings.Store) : options.UseNpgsql(settings.Store);

void Declare(TrilhaBuilder<ShopDb> trilha, Declared[] handlers)
{
    foreach (var handler in handlers)
        handler.AddTo(trilha);
    if (settings.HasSchedule)
        trilha.Schedule("paid", "* * * * * *", "UTC", at => new OrderPaid(
            new("0", (int)at.ToUnixTimeSeconds(), 0, "")
        ));
}

// Applies the operations that `dotnet ef migrations add` would write for this release.
async Task MigrateAsync(Declared[] previous)
{
    ShopDb ContextOf(Declared[] handlers)
    {
        DbContextOptionsBuilder<ShopDb> options = new();
        UseStore(options).EnableServiceProviderCaching(false);
        options.UseTrilha("shop", t => Declare(t, handlers));
        return new(options.Options);
    }
    static IRelationalModel ModelOf(ShopDb db) => db.GetService<IDesignTimeModel>().Model.GetRelationalModel();

    await using var db = ContextOf(settings.Handlers);
    var operations = db.GetService<IMigrationsModelDiffer>()
        .GetDifferences(previous.Length == 0 ? null : ModelOf(ContextOf(previous)), ModelOf(db));
    await db.GetService<IMigrationCommandExecutor>()
        .ExecuteNonQueryAsync(
            db.GetService<IMigrationsSqlGenerator>().Generate(operations, ModelOf(db).Model),
            db.GetService<Microsoft.EntityFrameworkCore.Storage.IRelationalConnection>()
        );
}

void Answer(IServiceProvider services)
{
    while (Console.ReadLine() is { } line)
    {
        if (line == "health")
        {
            var findings = services.GetRequiredService<TrilhaRelay>().CheckHealthAsync().Result;
            Console.WriteLine($"health: {string.Join(' ', findings.Select(finding => finding.Code))}");
            continue;
        }
        var (type, work) = JsonSerializer.Deserialize<Request>(line, json)!;
        var answer = "enqueued";
        try
        {
            using var scope = services.CreateScope();
            var db = scope.ServiceProvider.GetRequiredService<ShopDb>();
            OrderMessage message = type == "order.placed" ? new OrderPlaced(work) : new OrderPaid(work);
            db.Enqueue(message, new AggregateKey("order", work.Order));
            db.SaveChanges();
        }
        catch (Exception error)
        {
            answer = error.Message;
        }
        Console.WriteLine($"answer {work.Number}: {answer}");
    }
}

sealed record Settings(
    string Store,
    bool HasRelay,
    bool HasSchedule,
    bool Fails,
    Declared[] Handlers,
    Declared[]? MigratesFrom
);

sealed record Request(string Type, Work Payload);

sealed class Failing : IHostedService
{
    public Task StartAsync(CancellationToken cancellationToken) =>
        throw new InvalidOperationException("a provider failed");

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
}
