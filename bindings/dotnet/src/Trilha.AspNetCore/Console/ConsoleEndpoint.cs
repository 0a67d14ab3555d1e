using System.Security.Claims;
using System.Text;
using System.Text.Unicode;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Trilha;

/// <summary>Passes requests to the C library, which has the console's files, routes and access rules.</summary>
internal sealed class ConsoleEndpoint(IConsoleJob job, Func<HttpContext, ConsoleAccess?> accessOf)
{
    public const string RestOfPath = "trilhaPath";
    private const int BodyBytesMax = 65_536;
    private static readonly string[] HeaderNames =
    [
        "Accept",
        "Accept-Language",
        "Content-Length",
        "Content-Type",
        "Host",
        "If-None-Match",
        "Origin",
        "Sec-Fetch-Site",
    ];

    /// <summary>The policy has sent the user through the application's login by now.</summary>
    public static Task ReturnFromLoginAsync(HttpContext http)
    {
        http.Response.Headers.CacheControl = "no-store";
        http.Response.Redirect("./");
        return Task.CompletedTask;
    }

    public Task AnswerRootAsync(HttpContext http) =>
        WriteAsync(
            http,
            job.AnswerAnonymous(
                RequestOf(http, "") with
                {
                    Mount = (http.Request.PathBase + http.Request.Path).ToUriComponent(),
                }
            )
        );

    public Task AnswerFileAsync(HttpContext http) =>
        WriteAsync(http, job.AnswerAnonymous(RequestOf(http, "/console") with { HasLogin = true }));

    public async Task AnswerApiAsync(HttpContext http)
    {
        var request = RequestOf(http, "/api");
        // A foreign origin or a declared size is refused before the body is read, and without waiting for a slot.
        var screened = job.AnswerAnonymous(request);
        if (screened.Status == StatusCodes.Status401Unauthorized && HttpMethods.IsPost(request.Method))
        {
            request = request with { Body = await ReadBodyAsync(http).ConfigureAwait(false) };
            screened = job.AnswerAnonymous(request);
        }
        if (screened.Status != StatusCodes.Status401Unauthorized)
            await WriteAsync(http, screened).ConfigureAwait(false);
        else if (accessOf(http) is not { } access)
            await TypedResults
                .Problem(statusCode: StatusCodes.Status403Forbidden)
                .ExecuteAsync(http)
                .ConfigureAwait(false);
        else if (
            await job.AnswerAsync(WithCaller(request, http, access), http.RequestAborted).ConfigureAwait(false) is
            { } answer
        )
            await WriteAsync(http, answer).ConfigureAwait(false);
        else
            await Busy().ExecuteAsync(http).ConfigureAwait(false);
    }

    private static IResult Busy() =>
        ErrorCodeResult.Problem(
            StatusCodes.Status503ServiceUnavailable,
            "OUTBOX_BUSY",
            "too many requests are waiting for outboxes; retry later"
        );

    private static ConsoleRequest WithCaller(ConsoleRequest request, HttpContext http, ConsoleAccess access) =>
        request with
        {
            User = access.User
                ?? http.User.Identity?.Name
                ?? http.User.FindFirstValue(ClaimTypes.NameIdentifier)
                ?? http.User.FindFirstValue("sub")
                ?? throw new InvalidOperationException(
                    "The console's user has no name for the audit trail. Pass `user` to ConsoleAccess in MapTrilhaConsole."
                ),
            Role = access.Role == ConsoleRole.Operator ? "operator" : "viewer",
            AllTenants = access.Tenants is null,
            TenantIds = access.Tenants,
            Address = http.Connection.RemoteIpAddress?.ToString(),
        };

    private static ConsoleRequest RequestOf(HttpContext http, string folder) =>
        new(
            http.Request.Method,
            folder + EncodedRestOfPath(http),
            http.Request.QueryString.Value?.TrimStart('?'),
            [
                .. HeaderNames
                    .Where(http.Request.Headers.ContainsKey)
                    .Select(name => new[] { name, http.Request.Headers[name].ToString() }),
            ]
        );

    // ASP.NET Core decodes all of a path but %2F, so only the raw target tells an encoded slash from an encoded "%2F".
    private static string EncodedRestOfPath(HttpContext http)
    {
        if (http.Request.RouteValues[RestOfPath] is not string { Length: > 0 } rest)
            return http.Request.Path.Value?.EndsWith('/') == true ? "/" : "";
        var segments = rest.Split('/');
        var raw = (http.Features.Get<IHttpRequestFeature>()?.RawTarget ?? "").Split('?')[0].Split('/');
        StringBuilder path = new();
        for (var fromEnd = segments.Length; fromEnd > 0; fromEnd--)
        {
            var segment = segments[^fromEnd];
            var isAmbiguous = segment.Contains("%2F", StringComparison.OrdinalIgnoreCase) && fromEnd < raw.Length;
            path.Append('/')
                .Append(
                    isAmbiguous
                        ? raw[^fromEnd]
                        : Uri.EscapeDataString(segment).Replace("%252F", "%2F", StringComparison.OrdinalIgnoreCase)
                );
        }
        return path.ToString();
    }

    // One byte beyond the limit is enough for the library to refuse it.
    private static async Task<string> ReadBodyAsync(HttpContext http)
    {
        if (http.Request.Body.CanSeek)
            http.Request.Body.Position = 0; // a middleware may have read it
        var bytes = new byte[BodyBytesMax + 1];
        var size = await http
            .Request.Body.ReadAtLeastAsync(bytes, bytes.Length, throwOnEndOfStream: false, http.RequestAborted)
            .ConfigureAwait(false);
        var text = Encoding.UTF8.GetString(bytes, 0, size);
        // Decoding replaces invalid bytes, so this keeps such a body from passing as JSON.
        return Utf8.IsValid(bytes.AsSpan(0, size)) ? text : '\uFFFD' + text;
    }

    private static Task WriteAsync(HttpContext http, ConsoleAnswer answer)
    {
        http.Response.StatusCode = answer.Status;
        foreach (var (name, value) in answer.Headers)
            http.Response.Headers[name] = value;
        return answer.Body.Length == 0
            ? Task.CompletedTask
            : http.Response.WriteAsync(answer.Body, http.RequestAborted);
    }
}
