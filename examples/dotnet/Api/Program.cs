using System.Security.Claims;
using System.Text.Json.Serialization;
using MediatR;
using Microsoft.AspNetCore.Authentication;
using Purchasing;

var builder = WebApplication.CreateBuilder(args);
var services = builder.Services.AddPurchasing(builder.Configuration).AddTrilhaOperator();
services.AddHealthChecks().AddTrilha();
services.AddAuthentication().AddScheme<AuthenticationSchemeOptions, DemoLogin>("demo", null);
services.AddAuthorizationBuilder().AddPolicy("operator", policy => policy.RequireClaim("permission", "operate"));
services.ConfigureHttpJsonOptions(json => json.SerializerOptions.Converters.Add(new JsonStringEnumConverter()));

services
    .AddErrorCodeHandler<DomainException>(error => error.Code, error => error.Message)
    .AddErrorCodeHandler<TrilhaException>(error =>
        error.Code is "MESSAGE_NOT_FOUND" or "LANE_NOT_DEAD" or "MESSAGE_TOO_OLD" ? error.Code : null
    )
    .MapErrorCode(
        "BUDGET_UNAVAILABLE",
        StatusCodes.Status409Conflict,
        because: "it is no outage, so a client must not retry"
    )
    .MapErrorCode("VOTING_CLOSED", StatusCodes.Status423Locked)
    .AddOpenApi();

var app = builder.Build();
if (app.Configuration["Setup:Credential"] is { } credential)
    await Setup.RunAsync(app.Services, credential);

app.UseExceptionHandler();
app.Use(
    async (http, next) =>
    {
        if (http.User.FindFirstValue("tenant") is { } tenant)
            Caller.Current = new(
                tenant,
                http.User.Identity!.Name!,
                [.. http.User.FindAll("permission").Select(claim => claim.Value)]
            );
        await next(http);
    }
);

var users = app.MapGroup("").RequireAuthorization().ProducesErrorCodes("TENANT_FORBIDDEN", "COMMAND_FORBIDDEN");
users
    .MapPost("/requests", (SubmitRequest command, ISender sender, CancellationToken token) =>
        sender.Send(command, token)
    )
    .ProducesErrorCodes("COMMAND_INVALID");
users
    .MapPost("/votes", (CastVote command, ISender sender, CancellationToken token) => sender.Send(command, token))
    .ProducesErrorCodes(
        "REQUEST_NOT_FOUND",
        "VERSION_CONFLICT",
        "REVISION_CONFLICT",
        "VOTE_ALREADY_EXISTS",
        "VOTING_CLOSED"
    );
users
    .MapPost("/orders", (IssueOrder command, ISender sender, CancellationToken token) => sender.Send(command, token))
    .ProducesErrorCodes("REQUEST_NOT_FOUND", "STATE_CONFLICT", "BUDGET_UNAVAILABLE", "COMMAND_INVALID");
users.MapGet("/notices", (NotificationsDb db) => db.Notices.OrderBy(notice => notice.Id).ToListAsync());

var outbox = app.MapGroup("/outbox").RequireAuthorization("operator");
outbox.MapGet("/dead", () => OwnMessages().ListLanesAsync(MessageStatus.DeadLettered));
outbox.MapGet("/{id}", (Guid id) => OwnMessages().InspectAsync(id));
outbox.MapPost("/{id}/retry", (Guid id, string destination, string reason) =>
    OwnMessages().RetryAsync(id, destination, Caller.Required.Name, reason)
);

app.MapTrilhaConsole("/trilha", "operator", http =>
    ConsoleAccess.ForTenants(ConsoleRole.Operator, [http.User.FindFirstValue("tenant")])
);
app.MapTrilhaAuditLogs("operator", http => http.User.FindFirstValue("tenant"));
app.MapTrilhaReceipts("/erp/receipts", "purchasing", "erp", app.Configuration["Erp:Secret"]);
app.MapHealthChecks("/health/ready", new() { Predicate = check => check.Tags.Contains("ready") });
app.MapHealthChecks("/health/delivery", new() { Predicate = check => check.Tags.Contains("delivery") });
if (app.Environment.IsDevelopment())
    app.MapOpenApi();
await app.RunAsync();

MessageOperator OwnMessages() =>
    app.Services.GetRequiredService<TrilhaOperator>().ForTenant("purchasing", Caller.Required.TenantId);
