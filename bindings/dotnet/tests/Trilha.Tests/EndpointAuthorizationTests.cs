using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;

namespace Trilha.Tests;

public class EndpointAuthorizationTests
{
    // What the endpoints answer to a signed request with an empty message.
    private const HttpStatusCode Reached = HttpStatusCode.BadRequest;

    [Theory, EveryCase]
    public async Task A_signed_endpoint_obeys_the_application_s_rules_beside_its_signature(bool receipts)
    {
        await using var app = await StartAsync(web =>
        {
            Map(web, "/own").RequireAuthorization("auditor");
            Map(web, "/inline").RequireAuthorization(policy => policy.RequireClaim("role", "auditor"));
            Map(web.MapGroup("/group").RequireAuthorization("auditor").MapGroup("/inner"), "");
            Map(web.MapGroup("/open").AllowAnonymous(), "").RequireAuthorization("auditor");
            Map(web, "/fallback");
            Map(web.MapGroup("/exempt").RequireAuthorization("auditor"), "").AllowAnonymous();
            Map(web, "/filtered").AddEndpointFilter((_, _) => new(TypedResults.Conflict()));
        });
        foreach (var path in new[] { "/own", "/inline", "/group/inner", "/open" })
        {
            Assert.Equal(HttpStatusCode.Unauthorized, await PostAsync(path, null));
            Assert.Equal(HttpStatusCode.Forbidden, await PostAsync(path, "clerk"));
            Assert.Equal(HttpStatusCode.Unauthorized, await PostAsync(path, "auditor", Web.OtherSecret));
            Assert.Equal(Reached, await PostAsync(path, "auditor"));
        }
        Assert.Equal(Reached, await PostAsync("/fallback", null));
        Assert.Equal(Reached, await PostAsync("/exempt", null));
        Assert.Equal(HttpStatusCode.Conflict, await PostAsync("/filtered", null));

        IEndpointConventionBuilder Map(IEndpointRouteBuilder routes, string path) =>
            receipts
                ? routes.MapTrilhaReceipts(path, "purchasing", "erp", Web.Secret)
                : routes.MapTrilhaInbox(path, "budget", Web.Secret);

        async Task<HttpStatusCode> PostAsync(string path, string? role, string? secret = null)
        {
            SetRole(app, role);
            return (await app.Client.PostSigned(path, "{}", secret)).Status;
        }
    }

    [Fact]
    public async Task The_console_s_files_are_anonymous_unless_its_own_mapping_requires_a_user()
    {
        await using var app = await StartAsync(web =>
        {
            Map(web.MapGroup("/group").RequireAuthorization(), "");
            Map(web, "/own").RequireAuthorization(policy => policy.RequireClaim("role", "nobody"));
        });
        Assert.Equal(HttpStatusCode.OK, await GetAsync("/group/console/", null));
        Assert.Equal(HttpStatusCode.Unauthorized, await GetAsync("/group/api/v1/me", null));
        Assert.Equal(HttpStatusCode.Unauthorized, await GetAsync("/own/console/", null));
        Assert.Equal(HttpStatusCode.Forbidden, await GetAsync("/own/api/v1/me", "auditor"));

        static IEndpointConventionBuilder Map(IEndpointRouteBuilder routes, string path) =>
            routes.MapTrilhaConsole(path, "auditor", _ => ConsoleAccess.ForAllTenants(ConsoleRole.Viewer, "ana"));

        async Task<HttpStatusCode> GetAsync(string path, string? role)
        {
            SetRole(app, role);
            return (await app.Client.GetAsync(path)).StatusCode;
        }
    }

    private static void SetRole(App app, string? role)
    {
        app.Client.DefaultRequestHeaders.Remove("role");
        if (role is not null)
            app.Client.DefaultRequestHeaders.Add("role", role);
    }

    private static async Task<App> StartAsync(Action<WebApplication> map)
    {
        App app = new(Store.Sqlite)
        {
            Map = map,
            Register = services => Web.AddUsers(services.AddTrilhaOperator().AddTrilhaTesting()),
        };
        await app.Host.StartAsync();
        return app;
    }
}
