using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Diagnostics;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Mvc.ApiExplorer;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Trilha;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Maps an application's error codes to HTTP statuses.</summary>
public static class TrilhaErrorCodeExtensions
{
    /// <summary>Adds <see cref="IErrorCodeStatusMapper"/> with its suffixes, and logs its rules at the start in development. The other calls on the services include it.</summary>
    public static IServiceCollection AddErrorCodes(this IServiceCollection services)
    {
        services.TryAddSingleton(provider => new ErrorCodeMap(provider.GetServices<ErrorCodeMapping>()));
        services.TryAddSingleton<IErrorCodeStatusMapper>(provider => provider.GetRequiredService<ErrorCodeMap>());
        services.TryAddEnumerable(ServiceDescriptor.Transient<IApiDescriptionProvider, ErrorCodeDescriptions>());
        return services.AddHostedService<StartupReport>();
    }

    /// <summary>Gives one code a status, whatever its suffix.</summary>
    /// <param name="services">The application's services.</param>
    /// <param name="code">The exact code, such as <c>BUDGET_PERIOD_CLOSED</c>.</param>
    /// <param name="status">From 400 to 599.</param>
    /// <param name="because">The reason for the exception. It appears in the start-up report and in OpenAPI, and never in an error response.</param>
    public static IServiceCollection MapErrorCode(
        this IServiceCollection services,
        string code,
        int status,
        string? because = null
    )
    {
        ArgumentException.ThrowIfNullOrEmpty(code);
        if (!code.All(letter => char.IsLetterOrDigit(letter) || letter is '_' or '.' or '-' or ':'))
        {
            throw new ArgumentException(
                $"\"{code}\" is not an exact error code. Use letters, digits and _ . - :",
                nameof(code)
            );
        }
        ArgumentOutOfRangeException.ThrowIfLessThan(status, 400);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(status, 599);
        if (
            services
                .Select(service => service.ImplementationInstance)
                .OfType<ErrorCodeMapping>()
                .FirstOrDefault(other => other.Code == code && other.Status != status) is
            { } taken
        )
        {
            throw new InvalidOperationException(
                $"{code} is mapped to both {taken.Status} and {status}. Remove one call of MapErrorCode, or give each module a code of its own."
            );
        }
        return services
            .AddErrorCodes()
            .AddSingleton(new ErrorCodeMapping(code, status, string.IsNullOrWhiteSpace(because) ? null : because));
    }

    /// <summary>Answers your own exception as an <see cref="ErrorCodeResult"/>. The application must call <c>UseExceptionHandler()</c>.</summary>
    /// <param name="services">The application's services.</param>
    /// <param name="code">Returns the exception's code, or null to leave it to other handlers.</param>
    /// <param name="detail">Returns a text that the client may see. By default it gets none.</param>
    public static IServiceCollection AddErrorCodeHandler<TException>(
        this IServiceCollection services,
        Func<TException, string?> code,
        Func<TException, string?>? detail = null
    )
        where TException : Exception
    {
        ArgumentNullException.ThrowIfNull(code);
        return services
            .AddErrorCodes()
            .AddProblemDetails()
            .AddSingleton<IExceptionHandler>(provider => new Handler(
                error => error is TException own && code(own) is { } found ? new(found, detail?.Invoke(own)) : null,
                provider.GetRequiredService<ILoggerFactory>().CreateLogger(Log.Category)
            ));
    }

    /// <summary>Lists error codes in an endpoint's OpenAPI responses, each under its status and with its reason.</summary>
    public static TBuilder ProducesErrorCodes<TBuilder>(this TBuilder builder, params string[] codes)
        where TBuilder : IEndpointConventionBuilder => builder.WithMetadata(new ProducesErrorCodesAttribute(codes));

    private sealed class Handler(Func<Exception, ErrorCodeResult?> resultOf, ILogger logger) : IExceptionHandler
    {
        public async ValueTask<bool> TryHandleAsync(
            HttpContext httpContext,
            Exception exception,
            CancellationToken cancellationToken
        )
        {
            if (resultOf(exception) is not { } result)
                return false;
            await result.ExecuteAsync(httpContext).ConfigureAwait(false);
            // ASP.NET Core does not log an exception that was handled.
            if (httpContext.Response.StatusCode >= 500)
                logger.RequestFailed(exception, result.Code);
            return true;
        }
    }

    private sealed class StartupReport(ErrorCodeMap map, IHostEnvironment environment, ILoggerFactory loggers)
        : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken)
        {
            var (logger, report) = (loggers.CreateLogger(Log.Category), map.Report);
            if (environment.IsDevelopment())
                logger.ErrorCodes(report);
            return Task.CompletedTask;
        }

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
