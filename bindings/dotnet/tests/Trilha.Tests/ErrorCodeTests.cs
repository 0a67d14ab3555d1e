using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Mvc;

namespace Trilha.Tests;

public class ErrorCodeTests
{
    private const string Reason = "não revelar se o e-mail existe";

    [Fact]
    public void An_exact_code_beats_its_suffix_and_anything_else_is_400()
    {
        var services = new ServiceCollection()
            .MapErrorCode("USER_EMAIL_UNAVAILABLE", 409)
            .MapErrorCode("BUDGET_PERIOD_CLOSED", 423);
        var codes =
            "USER_EMAIL_UNAVAILABLE BUDGET_PERIOD_CLOSED A_NOT_FOUND A_CONFLICT A_ALREADY_EXISTS A_UNAUTHORIZED A_FORBIDDEN A_EXPIRED A_LOCKED A_RATE_LIMITED A_INVALID A_UNAVAILABLE A_BLOCKED ";
        Assert.Equal(
            [409, 423, 404, 409, 409, 401, 403, 410, 423, 429, 422, 503, 400, 400],
            codes
                .Split(' ')
                .Select(services.BuildServiceProvider().GetRequiredService<IErrorCodeStatusMapper>().Resolve)
        );
        Assert.Throws<InvalidOperationException>(() => services.MapErrorCode("BUDGET_PERIOD_CLOSED", 409));
        Assert.Throws<ArgumentOutOfRangeException>(() => services.MapErrorCode("A", 200));
        Assert.Throws<ArgumentException>(() => services.MapErrorCode("*_CLOSED", 423));
    }

    [Theory]
    [InlineData("Development")]
    [InlineData("Production")]
    public async Task The_reason_is_in_the_report_and_in_OpenAPI_but_in_no_response(string environment)
    {
        await using App app = new(Store.Sqlite) { Environment = environment };
        app.Register = services =>
            services
                .MapErrorCode("USER_EMAIL_UNAVAILABLE", 409, because: Reason)
                .MapErrorCode("BUDGET_PERIOD_CLOSED", 423)
                .AddErrorCodeHandler<ArgumentException>(error => error.ParamName)
                .AddOpenApi()
                .AddControllers();
        app.Map = web =>
        {
            web.UseExceptionHandler();
            web.MapOpenApi();
            web.MapControllers();
            web.MapGet("/returned", (string code) => new ErrorCodeResult(code))
                .ProducesErrorCodes("USER_EMAIL_UNAVAILABLE", "USER_NOT_FOUND");
            web.MapGet("/thrown", void (string? code) => throw new ArgumentException("a secret", code));
        };
        await app.Host.StartAsync();
        Assert.Equal(
            environment == "Development",
            app.Logged(
                $"`BUDGET_PERIOD_CLOSED` | 423 | **no reason given** |\n| `USER_EMAIL_UNAVAILABLE` | 409 | {Reason}"
            )
        );

        foreach (var path in new[] { "/returned", "/thrown", "/controller" })
        {
            foreach (var (code, status) in new[] { ("USER_EMAIL_UNAVAILABLE", 409), ("USER_NOT_FOUND", 404) })
            {
                var response = await app.Client.GetAsync($"{path}?code={code}");
                var body = await response.Content.ReadAsStringAsync();
                Assert.Equal(
                    (status, "application/problem+json", code),
                    (
                        (int)response.StatusCode,
                        response.Content.Headers.ContentType!.MediaType,
                        JsonElement.Parse(body).GetProperty("code").GetString()
                    )
                );
                Assert.DoesNotMatch("revelar|secret", body);
            }
        }
        Assert.Equal(500, (int)(await app.Client.GetAsync("/thrown")).StatusCode);

        var paths = JsonElement.Parse(await app.Client.GetStringAsync("/openapi/v1.json")).GetProperty("paths");
        foreach (
            var responses in new[] { "/returned", "/controller" }.Select(path =>
                paths.GetProperty(path).GetProperty("get").GetProperty("responses")
            )
        )
        {
            Assert.Equal(["200", "404", "409"], responses.EnumerateObject().Select(response => response.Name).Order());
            Assert.Equal(
                $"`USER_EMAIL_UNAVAILABLE`: {Reason}",
                responses.GetProperty("409").GetProperty("description").GetString()
            );
        }
    }
}

[ApiController, ProducesErrorCodes("USER_NOT_FOUND")]
public class FailingController : ControllerBase
{
    [HttpGet("/controller"), ProducesErrorCodes("USER_EMAIL_UNAVAILABLE")]
    public IActionResult Get(string code) => new ErrorCodeResult(code);
}
