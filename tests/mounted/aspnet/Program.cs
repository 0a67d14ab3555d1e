// An ASP.NET Core application with the console. ../application.mjs describes its settings and routes.
using System.Security.Claims;
using System.Text.Json;
using Microsoft.AspNetCore.Authentication.BearerToken;
using Microsoft.AspNetCore.Authentication.Cookies;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.EntityFrameworkCore;
using Trilha;

var settings = JsonSerializer.Deserialize<Settings>(args[0], JsonSerializerOptions.Web)!;
var builder = WebApplication.CreateBuilder();
var services = builder.Services;
builder.Logging.AddFilter("Microsoft", LogLevel.Warning).AddFilter("Microsoft.Hosting", LogLevel.Information);
var database = ConnectionString(settings.Url);
services.AddDbContext<ShopDb>(o =>
    _ =
        settings.Url == "memory" ? o.UseInMemoryDatabase("shop")
        : settings.Url.StartsWith("sqlite:") ? o.UseSqlite(database)
        : o.UseNpgsql(database)
);
services.AddTrilha<ShopDb>("shop", t =>
{
    if (settings.Removed)
        t.Message<InvoiceIssued>("shop.invoice.issued").Handle<InvoiceIssued, Ship>();
    else
        t.Message<OrderPlaced>("shop.order.placed").Handle<OrderPlaced, Bill>();
    if (settings.Log)
        t.WithAudit();
    if (settings.Billing is not null)
        t.Message<OrderPlaced>("shop.order.placed", to: "billing").Handle<InvoiceIssued, Ship>();
});
if (settings.Billing is not null)
{
    services.AddDbContext<BillingDb>(o => o.UseNpgsql(database));
    services.AddTrilha<BillingDb>("billing", t =>
        t.Message<InvoiceIssued>("billing.invoice.issued", to: "shop").Handle<OrderPlaced, Issue>()
    );
}
services.AddSingleton(settings);
if (settings.Relay && settings.Defaults)
    services.AddTrilhaRelay();
else if (settings.Relay)
    services.AddTrilhaRelay(o => o.InitialBackoff = o.MaxBackoff = TimeSpan.FromDays(1));
else
    services.AddTrilhaOperator(o =>
        settings.Outboxes?.ForEach(each =>
            o.Sources.Add(new("outbox_shop", ConnectionString(each.Url)) { Tenants = each.Tenants })
        )
    );
if (settings.Testing)
    services.AddTrilhaTesting();

services.AddCors().AddDataProtection().PersistKeysToFileSystem(new("keys"));
var scheme = settings.Bearer
    ? BearerTokenDefaults.AuthenticationScheme
    : CookieAuthenticationDefaults.AuthenticationScheme;
services.AddAuthentication(scheme).AddBearerToken().AddCookie(o => o.LoginPath = "/login");
var policies = services.AddAuthorizationBuilder();
if (settings.Without != "policy")
    policies.AddPolicy("staff", policy => policy.RequireClaim("role", "operator", "viewer", "clerk"));
if (settings.Bearer)
    policies.AddFallbackPolicy("everything", policy => policy.RequireAuthenticatedUser());

var app = builder.Build();
app.UsePathBase("/app");
app.Use(
    async (http, next) =>
    {
        http.Response.Headers.ContentSecurityPolicy = "default-src 'none'";
        if (settings.Parser is not null)
        {
            http.Request.EnableBuffering();
            await http.Request.Body.CopyToAsync(Stream.Null);
        }
        await next(http);
    }
);
app.UseRouting()
    .UseCors(cors => cors.SetIsOriginAllowed(_ => true).AllowAnyHeader().AllowAnyMethod().AllowCredentials());
app.UseAuthentication().UseAuthorization();

var open = app.MapGroup("").AllowAnonymous();
open.MapGet("/login", (string returnUrl) =>
    Results.Content(
        $"<a href='session?who=ana:operator:*&back={Uri.EscapeDataString(returnUrl)}'>Continue as ana</a>",
        "text/html"
    )
);
open.MapGet("/session", async (HttpContext http, string who, string? back) =>
{
    var parts = who.Split(':');
    ClaimsIdentity identity = new(
        [
            new(ClaimTypes.Name, parts[0]),
            new("role", parts[1]),
            .. parts[2..].Select(tenant => new Claim("tenant", tenant)),
        ],
        scheme
    );
    await Results.SignIn(new(identity)).ExecuteAsync(http);
    if (back is not null)
        http.Response.Redirect(back);
});
open.MapGet("/probe", (TrilhaOperator outboxes) => outboxes.ForAllTenants("shop", database).ListLanesAsync());
try
{
    (settings.Bearer ? (IEndpointRouteBuilder)app : open).MapTrilhaConsole(
        "/trilha",
        "staff",
        settings.Without == "access" ? null! : AccessOf
    );
}
catch (Exception refusal)
{
    Console.WriteLine(refusal.Message); // an unhandled exception would dump core
    return 1;
}
app.Run("http://127.0.0.1:0");
return 0;

static ConsoleAccess? AccessOf(HttpContext http)
{
    if (!Enum.TryParse<ConsoleRole>(http.User.FindFirstValue("role"), ignoreCase: true, out var role))
        return http.User.HasClaim("role", "clerk")
            ? null
            : ConsoleAccess.ForAllTenants(ConsoleRole.Operator, "unguarded");
    var tenant = http.User.FindFirstValue("tenant");
    return tenant == "*" ? ConsoleAccess.ForAllTenants(role) : ConsoleAccess.ForTenants(role, [tenant]);
}

static string ConnectionString(string url)
{
    if (!url.StartsWith("postgres"))
        return url.Replace("sqlite:", "Data Source=");
    UriBuilder parts = new(url);
    return $"Host={parts.Host};Port={parts.Port};Username={parts.UserName};Password={parts.Password};Database={parts.Path[1..]}";
}

sealed record Settings(
    string Url,
    bool Relay,
    bool Removed,
    bool Defaults,
    string? Down,
    bool Bearer,
    bool Log,
    bool Testing,
    string? Billing,
    string? Parser,
    string? Without,
    List<TenantDatabase>? Outboxes
);

sealed record TenantDatabase(string Url, string[]? Tenants);

sealed record OrderPlaced(string Key);

sealed class ShopDb(DbContextOptions<ShopDb> options) : DbContext(options);

sealed record InvoiceIssued(string Key);

sealed class BillingDb(DbContextOptions<BillingDb> options) : DbContext(options);

sealed class Issue(BillingDb db) : IMessageHandler<OrderPlaced>
{
    public Task HandleAsync(OrderPlaced message, MessageContext context, CancellationToken cancellationToken)
    {
        db.Enqueue(new InvoiceIssued(message.Key), new AggregateKey("invoice", $"i-{message.Key}"));
        return Task.CompletedTask;
    }
}

sealed class Ship : IMessageHandler<InvoiceIssued>
{
    public Task HandleAsync(InvoiceIssued message, MessageContext context, CancellationToken cancellationToken) =>
        File.Exists("shippable") ? Task.CompletedTask : throw new FormatException("the address has no zip code");
}

sealed class Bill(Settings settings) : IMessageHandler<OrderPlaced>
{
    private static readonly HttpClient Http = new(new SocketsHttpHandler { UseProxy = false });

    private async Task AskCrmAsync() => await Http.GetAsync(settings.Down);

    private async Task AskErpAsync() => await Http.GetAsync(settings.Down);

    public Task HandleAsync(OrderPlaced message, MessageContext context, CancellationToken cancellationToken)
    {
        if (message.Key.StartsWith("dead-period"))
            throw new MessageRejectedException("the period is closed");
        if (File.Exists($"fixed-{message.Key}"))
            return File.WriteAllTextAsync($"billed-{message.Key}", "", cancellationToken);
        if (message.Key.StartsWith("call"))
            return message.Key.EndsWith('0') ? AskCrmAsync() : AskErpAsync();
        if (message.Key.StartsWith("range"))
            throw new ArithmeticException("the amount is negative");
        throw message.Key.StartsWith("dead")
            ? new MessageRejectedException("the customer has no tax id")
            : new InvalidOperationException("the customer has no tax id");
    }
}
