using Microsoft.AspNetCore.Http;

namespace Trilha;

/// <summary>Gives an error code its HTTP status.</summary>
public interface IErrorCodeStatusMapper
{
    /// <summary>Returns the status of the exact code, else that of its suffix, else 400.</summary>
    int Resolve(string errorCode);
}

internal sealed record ErrorCodeMapping(string Code, int Status, string? Because);

/// <summary>The suffixes, and the codes that the application has mapped. It is a singleton service.</summary>
public sealed class ErrorCodeMap : IErrorCodeStatusMapper
{
    private static readonly (string Suffix, int Status)[] Suffixes =
    [
        ("_UNAUTHORIZED", 401),
        ("_FORBIDDEN", 403),
        ("_NOT_FOUND", 404),
        ("_CONFLICT", 409),
        ("_ALREADY_EXISTS", 409),
        ("_EXPIRED", 410),
        ("_INVALID", 422),
        ("_LOCKED", 423),
        ("_RATE_LIMITED", 429),
        ("_UNAVAILABLE", 503),
    ];

    private readonly SortedDictionary<string, ErrorCodeMapping> exact = new(StringComparer.Ordinal);

    internal ErrorCodeMap(IEnumerable<ErrorCodeMapping> mappings)
    {
        foreach (var mapping in mappings)
            exact[mapping.Code] = mapping with { Because = mapping.Because ?? BecauseOf(mapping.Code) };
    }

    /// <summary>Every rule in the order applied, with its reason, as a Markdown table. Use it as the description of an OpenAPI document.</summary>
    public string Report =>
        string.Join(
            '\n',
            (string[])
                [
                    "| error code | status | because |",
                    "| --- | --- | --- |",
                    .. exact.Values.Select(mapping =>
                        $"| `{mapping.Code}` | {mapping.Status} | {(mapping.Because is { } because ? Escape(because) : "**no reason given**")} |"
                    ),
                    .. Suffixes.Select(rule => $"| `*{rule.Suffix}` | {rule.Status} | suffix |"),
                    $"| any other | {StatusCodes.Status400BadRequest} | default |",
                ]
        );

    /// <inheritdoc/>
    public int Resolve(string errorCode) =>
        exact.TryGetValue(errorCode, out var mapping)
            ? mapping.Status
            : Suffixes
                .Where(rule => errorCode.EndsWith(rule.Suffix, StringComparison.Ordinal))
                .Select(rule => rule.Status)
                .FirstOrDefault(StatusCodes.Status400BadRequest);

    /// <summary>The code with its reason, in Markdown.</summary>
    internal string Describe(string code) =>
        BecauseOf(code) is { } because ? $"`{code}`: {Escape(because)}" : $"`{code}`";

    private static string Escape(string text) =>
        string.Concat(
            text.ReplaceLineEndings(" ")
                .Select(letter =>
                    @"\`*_[]<>&|".Contains(letter, StringComparison.Ordinal) ? $"\\{letter}" : $"{letter}"
                )
        );

    private string? BecauseOf(string code) => exact.GetValueOrDefault(code)?.Because;
}
