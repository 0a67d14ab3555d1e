// The host of the modules that applications.py generates, with Trilha's default settings. With the argument "install", it installs the outboxes and ends.
using OpenTelemetry.Metrics;
using Trilha;

var builder = WebApplication.CreateBuilder();
builder.Logging.AddFilter("Microsoft", LogLevel.Warning).AddFilter("Microsoft.Hosting", LogLevel.Information);
builder.Logging.AddSimpleConsole(o => o.SingleLine = true);
Modules.Add(builder.Services, builder.Configuration);
builder.Services.AddTrilhaRelay();
builder.Services.AddHealthChecks().AddTrilha();
builder.Services.AddAuthorizationBuilder().AddPolicy("staff", policy => policy.RequireAssertion(_ => true));
var exportsMetrics = builder.Configuration["METRICS"] is not null;
if (exportsMetrics)
    builder.Services.AddOpenTelemetry().WithMetrics(o => o.AddMeter("Trilha").AddPrometheusExporter());
var app = builder.Build();

if (args is ["install"])
{
    await app.Services.GetRequiredService<TrilhaOutbox>().InstallAsync();
    return;
}

if (exportsMetrics)
    app.MapPrometheusScrapingEndpoint();
app.MapTrilhaConsole("/trilha", "staff", _ => ConsoleAccess.ForAllTenants(ConsoleRole.Operator, "ana"));
app.MapHealthChecks("/ready", new() { Predicate = check => check.Tags.Contains("ready") });
app.MapHealthChecks("/delivery", new() { Predicate = check => check.Tags.Contains("delivery") });

// A client may repeat it after a failure.
app.MapPost("/entries/{account}/{number}", async (HttpContext http, int account, int number, int workMs) =>
{
    var db = (ModuleDb)http.RequestServices.GetRequiredService(Modules.Contexts[account % Modules.Contexts.Length]);
    if (await db.Set<Entry>().FindAsync(account, number) is null)
    {
        db.Add(new Entry(account, number));
        db.Send(1, new(account, number, workMs));
    }
    return await db.SaveChangesAsync();
});

app.Run("http://127.0.0.1:0");
