using System.Security.Claims;
using System.Text.Encodings.Web;
using Microsoft.AspNetCore.Authentication;
using Microsoft.Extensions.Options;

namespace Purchasing;

/// <summary>Stands in for a real login: it believes the header <c>X-User: ROLE@TENANT</c>, and only in development.</summary>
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

    protected override Task<AuthenticateResult> HandleAuthenticateAsync() =>
        Task.FromResult(
            environment.IsDevelopment()
            && Request.Headers["X-User"].ToString().Split('@') is [var role, var tenant]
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
