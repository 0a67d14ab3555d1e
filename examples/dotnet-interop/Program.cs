// Archives the invoices of an outbox. They arrive from a relay in this process, as signed webhooks, or both ways.
using Invoices;

WebApplicationBuilder builder = WebApplication.CreateSlimBuilder(args);
builder.Logging.AddFilter("Microsoft.AspNetCore", LogLevel.Warning);
builder.Services.AddScoped<IMessageHandler, InvoiceHandler>();
IHealthChecksBuilder health = builder.Services.AddHealthChecks();

TrilhaOptions trilha = builder.Configuration.GetSection("Trilha").Get<TrilhaOptions>() ?? new();
builder.Services.AddSingleton(trilha);
if (trilha is { ConnectionString: "", WebhookSecret: "" })
{
    Console.Error.WriteLine(
        "Set Trilha:ConnectionString to run the relay, or Trilha:WebhookSecret to receive webhooks."
    );
    return 2;
}
if (trilha.ConnectionString != "")
{
    // Services start in this order, so the relay's first connection has the password.
    if (trilha.PasswordFile != "")
        builder.Services.AddHostedService<PasswordService>();
    builder.Services.AddHostedService<RelayService>();
    health.AddCheck<OutboxHealthCheck>("trilha");
}

WebApplication app = builder.Build();
app.MapHealthChecks("/health", new() { ResponseWriter = OutboxHealthCheck.WriteAsync });
if (trilha.WebhookSecret != "")
    app.MapPost("/inbox", new WebhookReceiver(trilha.WebhookSecret).ReceiveAsync);
try
{
    await app.RunAsync();
    return Environment.ExitCode;
}
catch (TrilhaException)
{
    return 1; // The host has logged it.
}
