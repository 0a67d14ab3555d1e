using System.Security.Claims;
using System.Text.Encodings.Web;
using Microsoft.AspNetCore.Authentication;
using Microsoft.Extensions.Options;

namespace Purchasing;

/// <summary>Stands in for a real login: it believes the header <c>X-User: ROLE@TENANT</c> or the same as a bearer token, and only in development.</summary>
internal sealed class DemoLogin(
    IOptionsMonitor<AuthenticationSchemeOptions> options,
    ILoggerFactory loggers,
    UrlEncoder encoder,
    IHostEnvironment environment
) : AuthenticationHandler<AuthenticationSchemeOptions>(options, loggers, encoder)
{
    private static readonly Dictionary<string, string> Permissions = new()
    {
        ["buyer"] = "buy",
        ["manager"] = "vote",
        ["director"] = "vote",
        ["operator"] = "operate",
    };

    private string ClaimedUser =>
        Request.Headers["X-User"].FirstOrDefault() ?? Request.Headers.Authorization.ToString().Replace("Bearer ", "");

    protected override Task HandleChallengeAsync(AuthenticationProperties properties)
    {
        Response.Headers.WWWAuthenticate = "Bearer";
        return base.HandleChallengeAsync(properties);
    }

    protected override Task<AuthenticateResult> HandleAuthenticateAsync() =>
        Task.FromResult(
            environment.IsDevelopment()
            && ClaimedUser.Split('@') is [var role, var tenant]
            && Permissions.TryGetValue(role, out var permission)
                ? AuthenticateResult.Success(
                    new(
                        new(
                            new ClaimsIdentity(
                                [new(ClaimTypes.Name, role), new("tenant", tenant), new("permission", permission)],
                                Scheme.Name
                            )
                        ),
                        Scheme.Name
                    )
                )
                : AuthenticateResult.NoResult()
        );
}
