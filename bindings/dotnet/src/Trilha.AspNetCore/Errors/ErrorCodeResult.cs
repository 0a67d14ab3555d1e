using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Mvc;
using Microsoft.Extensions.DependencyInjection;

namespace Trilha;

/// <summary>Answers an endpoint or a controller with problem details that have the member <c>code</c>, and the status that the code is mapped to.</summary>
/// <param name="code">The error code.</param>
/// <param name="detail">An explanation for the client.</param>
public sealed class ErrorCodeResult(string code, string? detail = null) : ActionResult, IResult
{
    /// <summary>The error code.</summary>
    public string Code { get; } = code ?? throw new ArgumentNullException(nameof(code));

    /// <inheritdoc/>
    public Task ExecuteAsync(HttpContext httpContext)
    {
        ArgumentNullException.ThrowIfNull(httpContext);
        var mapper = httpContext.RequestServices.GetService<IErrorCodeStatusMapper>() ?? new ErrorCodeMap([]);
        return Problem(mapper.Resolve(Code), Code, detail).ExecuteAsync(httpContext);
    }

    /// <inheritdoc/>
    public override Task ExecuteResultAsync(ActionContext context) => ExecuteAsync(context.HttpContext);

    internal static IResult Problem(int status, string code, string? detail) =>
        TypedResults.Problem(detail, statusCode: status, extensions: [new("code", code)]);
}
