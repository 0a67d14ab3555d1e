namespace Erp;

/// <summary>Stands in for another company's system, with its own database. It takes orders by webhook, books them later, and reports both steps.</summary>
public static class ErpHost
{
    public static Task Main(string[] args) => Build(args).RunAsync();

    public static WebApplication Build(string[] args)
    {
        var builder = WebApplication.CreateBuilder(args);
        var settings = builder.Configuration;
        builder.Services.AddDbContext<ErpDb>(options => options.UseSqlite(settings.GetConnectionString("Erp")));
        builder.Services.AddTrilha<ErpDb>("erp", t =>
            t.UseOrderedInbox()
                .Handle<Order, Bookkeeper>("purchasing.order.effective")
                .Message<Booking>("erp.order.accepted")
                .Handle<Booking, Bookkeeper>()
                .Message<Report>("erp.order.reported", to: "customer")
        );
        builder.Services.AddTrilhaRelay(relay =>
            relay.Webhooks["customer"] = new()
            {
                Url = settings["Erp:ReceiptsUrl"],
                Secret = settings["Erp:Secret"],
                Structured = false,
                AllowedNetworks = { "127.0.0.0/8" },
            }
        );

        var app = builder.Build();
        using (var scope = app.Services.CreateScope())
            scope.ServiceProvider.GetRequiredService<ErpDb>().Database.EnsureCreated();
        app.MapTrilhaInbox("/orders", "erp", settings["Erp:Secret"]);
        app.MapGet("/books/{tenant}", (string tenant, ErpDb db) =>
            db
                .Books.Where(entry => entry.TenantId == tenant)
                .OrderBy(entry => entry.Id)
                .Select(entry => entry.Text)
                .ToListAsync()
        );
        app.MapPost("/suppliers/{id}", (string id, ErpDb db) => db.Add(new Supplier(id)).Context.SaveChangesAsync());
        return app;
    }
}
