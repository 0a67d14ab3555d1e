using System.Globalization;
using Microsoft.AspNetCore.Http;

namespace Trilha;

/// <summary>Answers an audit query with the rows of the caller's tenant.</summary>
internal sealed class AuditEndpoint(TrilhaHost host, string module, Func<HttpContext, string?> tenantOf)
{
    private static readonly string[] Parameters =
    [
        "action",
        "entity",
        "entityId",
        "user",
        "from",
        "to",
        "before",
        "limit",
    ];
    private static readonly string[] TimeFormats =
    [
        "yyyy-MM-dd",
        "yyyy-MM-dd'T'HH:mm:ss.FFFFFFFzzz",
        "yyyy-MM-dd'T'HH:mm:ss.FFFFFFF'Z'",
        "yyyy-MM-dd'T'HH:mmzzz",
        "yyyy-MM-dd'T'HH:mm'Z'",
    ];

    // All are strings, so that a wrong value gets an answer that names it.
    public async Task<IResult> QueryAsync(
        HttpContext http,
        string? action,
        string? entity,
        string? entityId,
        string? user,
        string? from,
        string? to,
        string? before,
        string? limit
    )
    {
        var tenant = tenantOf(http);
        if (string.IsNullOrWhiteSpace(tenant))
            return ErrorCodeResult.Problem(
                StatusCodes.Status403Forbidden,
                "TENANT_MISSING",
                "The caller has no tenant."
            );
        AuditQuery query;
        try
        {
            // A mistyped filter would otherwise select everything. Versioning libraries add api-version.
            if (
                http.Request.Query.Any(given =>
                    given.Value.Count > 1
                    || !Parameters.Append("api-version").Contains(given.Key, StringComparer.OrdinalIgnoreCase)
                )
            )
            {
                throw new FormatException(
                    $"A parameter is unknown or repeated. The parameters are: {string.Join(", ", Parameters)}."
                );
            }
            query = new()
            {
                Action = Text(action),
                Entity = Text(entity),
                EntityId = Text(entityId),
                User = Text(user),
                From = Time(from, nameof(from)),
                To = Time(to, nameof(to)),
            };
            query = query with
            {
                Before = Number(before, nameof(before), long.MaxValue),
                Limit = (int)(Number(limit, nameof(limit), AuditQuery.LimitMax) ?? query.Limit),
            };
        }
        catch (FormatException error)
        {
            return ErrorCodeResult.Problem(StatusCodes.Status400BadRequest, "FILTER_INVALID", error.Message);
        }
        http.Response.Headers.CacheControl = "no-store";
        return TypedResults.Ok(
            await new TrilhaAudit(host, http.RequestServices, module)
                .QueryAsync(tenant, query, http.RequestAborted)
                .ConfigureAwait(false)
        );
    }

    // A form sends its empty fields too.
    private static string? Text(string? value) =>
        string.IsNullOrEmpty(value) ? null
        : value.Contains('\0', StringComparison.Ordinal)
            ? throw new FormatException("A parameter must not contain U+0000.")
        : value;

    private static long? Number(string? value, string name, long max) =>
        Text(value) is null ? null
        : long.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
        && number > 0
        && number <= max
            ? number
        : throw new FormatException($"{name} must be an integer from 1 to {max}.");

    // An unescaped + arrives as a space.
    private static DateTimeOffset? Time(string? value, string name) =>
        Text(value) is null ? null
        : DateTimeOffset.TryParseExact(
            value!.Replace(' ', '+'),
            TimeFormats,
            CultureInfo.InvariantCulture,
            DateTimeStyles.AssumeUniversal,
            out var time
        )
            ? time
        : throw new FormatException(
            $"{name} must be a date, which means its midnight in UTC, or a time with an offset: 2026-09-01 or 2026-09-01T08:00:00-03:00."
        );
}
