using System.Net;
using System.Security.Claims;
using System.Text;
using System.Text.Encodings.Web;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Trilha.Tests;

public static class Web
{
    public static readonly string Secret =
            "whsec_" + Convert.ToBase64String(Encoding.UTF8.GetBytes(new string('a', 32))),
        OtherSecret = Secret.Replace('Y', 'Z');

    public static IServiceCollection AddSettings(this IServiceCollection services, string trilha) =>
        services.AddSingleton<IConfiguration>(
            new ConfigurationBuilder()
                .AddJsonStream(new MemoryStream(Encoding.UTF8.GetBytes($"{{'Trilha': {trilha}}}".Replace('\'', '"'))))
                .Build()
        );

    /// <summary>Every endpoint needs a user, and the policy "auditor" needs that role.</summary>
    public static void AddUsers(IServiceCollection services)
    {
        services.AddDataProtection().PersistKeysToFileSystem(Directory.CreateTempSubdirectory());
        services.AddAuthentication().AddScheme<AuthenticationSchemeOptions, HeaderUser>("header", null);
        services
            .AddAuthorizationBuilder()
            .AddPolicy("auditor", policy => policy.RequireClaim("role", "auditor"))
            .AddFallbackPolicy("user", policy => policy.RequireAuthenticatedUser());
    }

    /// <summary>Signs with another implementation of Standard Webhooks.</summary>
    public static async Task<(HttpStatusCode Status, string Body)> PostSigned(
        this HttpClient client,
        string path,
        string body,
        string? secret = null,
        int ageMinutes = 0,
        string type = "application/cloudevents+json"
    )
    {
        var at = DateTimeOffset.UtcNow.AddMinutes(-ageMinutes);
        using HttpRequestMessage request = new(HttpMethod.Post, path)
        {
            Content = new StringContent(body, Encoding.UTF8, type),
        };
        request.Headers.Add("webhook-id", "1");
        request.Headers.Add("webhook-timestamp", $"{at.ToUnixTimeSeconds()}");
        request.Headers.Add(
            "webhook-signature",
            new StandardWebhooks.StandardWebhook(secret ?? Secret).Sign("1", at, body)
        );
        var response = await client.SendAsync(request);
        return (response.StatusCode, await response.Content.ReadAsStringAsync());
    }

    private sealed class HeaderUser(
        IOptionsMonitor<AuthenticationSchemeOptions> options,
        ILoggerFactory loggers,
        UrlEncoder encoder
    ) : AuthenticationHandler<AuthenticationSchemeOptions>(options, loggers, encoder)
    {
        protected override Task<AuthenticateResult> HandleAuthenticateAsync() =>
            Task.FromResult(
                Request.Headers.ContainsKey("role")
                    ? AuthenticateResult.Success(
                        new(
                            new(
                                new ClaimsIdentity(
                                    Request.Headers.Select(header => new Claim(header.Key, header.Value!)),
                                    "header"
                                )
                            ),
                            "header"
                        )
                    )
                    : AuthenticateResult.NoResult()
            );
    }
}
