using System.Diagnostics.CodeAnalysis;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Trilha;

namespace Microsoft.AspNetCore.Builder;

/// <summary>Maps Trilha's endpoints. Each call throws if its secret or policy is missing, so none is ever open.</summary>
/// <remarks>A signed endpoint obeys <c>RequireAuthorization</c> on itself or on its group. The fallback policy does not apply to it, because the signature authenticates its requests.</remarks>
public static class TrilhaEndpointRouteBuilderExtensions
{
    /// <summary>Takes the signed webhooks of a Trilha outbox into a module's inbox and handlers. It needs no relay and no native code.</summary>
    /// <remarks>
    /// It runs 16 messages at once, or one on SQLite. A request that has waited 3 seconds for its turn gets 429, and the <c>RetryAfter</c> of a
    /// <c>DestinationUnavailableException</c> is passed on. It refuses an oversized body, and a request that is unsigned or more than five minutes old. A
    /// sender other than .NET needs <c>structured: true</c>. To purge the inbox, add a relay with <c>Retention</c>.
    /// </remarks>
    /// <param name="endpoints">The application.</param>
    /// <param name="pattern">The route.</param>
    /// <param name="module">The module whose handlers run, or a destination of <c>HandleAt</c>.</param>
    /// <param name="secret">The sender's secret, or during a rotation several with spaces between them. Its holder can send in any tenant's name.</param>
    /// <param name="sourceSchema">For an ordered inbox, the schema of the sending outbox, unless that is the default one of its module.</param>
    public static IEndpointConventionBuilder MapTrilhaInbox(
        this IEndpointRouteBuilder endpoints,
        [StringSyntax("Route")] string pattern,
        string module,
        string? secret,
        string? sourceSchema = null
    )
    {
        var host = HostOf(endpoints);
        var destination = host.Inbox(module, nameof(MapTrilhaInbox));
        host.AddEndpoint(module);
        return MapSigned(
            endpoints,
            pattern,
            secret,
            CloudEvent.BytesMax,
            new InboxEndpoint(host, destination, sourceSchema).HandleAsync
        );
    }

    /// <summary>Stores a destination's signed reports that it has received or applied a message. It needs <c>AddTrilhaRelay</c> or <c>AddTrilhaOperator</c>.</summary>
    /// <param name="endpoints">The application.</param>
    /// <param name="pattern">The route.</param>
    /// <param name="module">The module that sent the messages.</param>
    /// <param name="destination">The destination that reports.</param>
    /// <param name="secret">Its secret, or during a rotation several with spaces between them.</param>
    public static IEndpointConventionBuilder MapTrilhaReceipts(
        this IEndpointRouteBuilder endpoints,
        [StringSyntax("Route")] string pattern,
        string module,
        string destination,
        string? secret
    )
    {
        var host = HostOf(endpoints);
        if (!host.Module(module).Routes.Any(route => route.Destination == destination))
        {
            throw new InvalidOperationException(
                $"The module \"{module}\" sends nothing to \"{destination}\". Give MapTrilhaReceipts a destination of its Message calls."
            );
        }
        var jobs = endpoints.ServiceProvider.GetService<IOutboxJobs>()
            ?? throw new InvalidOperationException(
                "MapTrilhaReceipts needs AddTrilhaOperator() or AddTrilhaRelay(), of the package Trilha.Relay."
            );
        return MapSigned(
            endpoints,
            pattern,
            secret,
            ReceiptEndpoint.BodyBytesMax,
            new ReceiptEndpoint(jobs.CallbacksOf(module, destination), host.Logger).HandleAsync
        );
    }

    /// <summary>Lets callers query their own tenant's audit rows, as in <c>?action=purchasing.approval.granted&amp;from=2026-09-01</c>.</summary>
    /// <remarks>
    /// The other parameters are <c>to</c>, <c>entity</c>, <c>entityId</c>, <c>user</c>, <c>limit</c>, and <c>before</c>, which takes the previous page's
    /// <c>next</c>. A date means its midnight in UTC, also as <c>to</c>. The repairs of <c>TrilhaOperator</c> are not listed.
    /// </remarks>
    /// <param name="endpoints">The application.</param>
    /// <param name="policy">The name of a registered authorization policy. It applies even in a group that allows anonymous callers.</param>
    /// <param name="tenant">Returns the caller's tenant, from a claim or another verified source. Null refuses the request. Without tenants, return <c>default</c>.</param>
    /// <param name="pattern">The route.</param>
    /// <param name="module">The module whose database is read; by default the one that calls <c>WithAudit</c>.</param>
    public static RouteHandlerBuilder MapTrilhaAuditLogs(
        this IEndpointRouteBuilder endpoints,
        string policy,
        Func<HttpContext, string?> tenant,
        [StringSyntax("Route")] string pattern = "/api/v1/audit-logs",
        string? module = null
    )
    {
        var host = HostOf(endpoints);
        ArgumentNullException.ThrowIfNull(tenant);
        CheckPolicy(endpoints, policy, nameof(MapTrilhaAuditLogs));
        var route = endpoints.MapGet(
            pattern,
            new AuditEndpoint(host, TrilhaAudit.ModuleOf(host, module).Name, tenant).QueryAsync
        );
        Enforce(route, policy);
        return route.WithTags("Audit").Produces<AuditPage>().ProducesProblem(StatusCodes.Status400BadRequest);
    }

    /// <summary>Serves the web console, in which operators find and repair failed messages. It needs <c>AddTrilhaRelay</c> or <c>AddTrilhaOperator</c>.</summary>
    /// <remarks>
    /// Log in starts the policy's challenge. A process runs eight of the console's requests at once, and answers 503 if too many wait. An open overview
    /// runs the health checks every 15 seconds, on eight sources at once, and reports as unknown those that it has not begun within 5 seconds. The
    /// console asks no database while nobody has it open.
    /// </remarks>
    /// <param name="endpoints">The application.</param>
    /// <param name="pattern">The route, such as <c>/trilha</c>.</param>
    /// <param name="policy">The name of a registered authorization policy. It guards all data, even in a group that allows anonymous callers. The static files are anonymous, unless you call <c>RequireAuthorization</c> on the result.</param>
    /// <param name="access">Returns the role and tenants of a user who meets the policy. Null refuses the request.</param>
    public static IEndpointConventionBuilder MapTrilhaConsole(
        this IEndpointRouteBuilder endpoints,
        [StringSyntax("Route")] string pattern,
        string policy,
        Func<HttpContext, ConsoleAccess?> access
    )
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        ArgumentNullException.ThrowIfNull(access);
        CheckPolicy(endpoints, policy, nameof(MapTrilhaConsole));
        var job = endpoints.ServiceProvider.GetService<IConsoleJob>()
            ?? throw new InvalidOperationException(
                "MapTrilhaConsole needs AddTrilhaOperator() or AddTrilhaRelay(), of the package Trilha.Relay."
            );
        ConsoleEndpoint console = new(job, access);
        const string Rest = "{**" + ConsoleEndpoint.RestOfPath + "}";
        string[] reads = [HttpMethods.Get, HttpMethods.Head];
        var group = endpoints.MapGroup(pattern).ExcludeFromDescription().AllowAnonymous();
        group.MapMethods("", reads, console.AnswerRootAsync).Finally(ObeyLastRule);
        group.MapMethods("/console/" + Rest, reads, console.AnswerFileAsync).Finally(ObeyLastRule);
        Enforce(group.MapGet("/console/login", ConsoleEndpoint.ReturnFromLoginAsync), policy);
        Enforce(group.Map("/api/" + Rest, console.AnswerApiAsync), policy);
        return group;
    }

    private static void CheckPolicy(IEndpointRouteBuilder endpoints, string policy, string call)
    {
        if (
            string.IsNullOrWhiteSpace(policy)
            || endpoints
                .ServiceProvider.GetService<IAuthorizationPolicyProvider>()
                ?.GetPolicyAsync(policy)
                .GetAwaiter()
                .GetResult()
                is null
        )
        {
            throw new InvalidOperationException(
                $"{call} needs an authorization policy, and there is none named \"{policy}\". Add it with AddAuthorizationBuilder().AddPolicy."
            );
        }
    }

    // A group's AllowAnonymous would otherwise override the policy.
    private static void Enforce(IEndpointConventionBuilder route, string policy)
    {
        route.RequireAuthorization(policy);
        route.Finally(ForbidAnonymous);
    }

    private static TrilhaHost HostOf(IEndpointRouteBuilder endpoints)
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        return endpoints.ServiceProvider.GetService<TrilhaHost>()
            ?? throw new InvalidOperationException("Trilha's endpoints need a module. Call AddTrilha on the services.");
    }

    // The signature authenticates the request, so a fallback policy must not ask for a user. A build that writes the OpenAPI document has no secrets, and serves nothing.
    private static IEndpointConventionBuilder MapSigned(
        IEndpointRouteBuilder endpoints,
        string pattern,
        string? secret,
        int bodyBytesMax,
        Func<HttpContext, byte[], Task<IResult>> handle
    )
    {
        var host = HostOf(endpoints);
        RequestDelegate receive = TrilhaHost.IsBuildTool
            ? TypedResults.NotFound().ExecuteAsync
            : new SignedEndpoint(secret, bodyBytesMax, handle, cause =>
                host.Logger.WebhookRefused(pattern, cause)
            ).ReceiveAsync;
        var route = endpoints.MapPost(pattern, receive).ExcludeFromDescription();
        route.Add(endpoint => endpoint.Metadata.Insert(0, new AllowAnonymousAttribute()));
        route.Finally(ObeyLastRule);
        return route;
    }

    // In ASP.NET Core any AllowAnonymous overrides every requirement, and Trilha's own must not. Metadata runs from the outermost group to the endpoint.
    private static void ObeyLastRule(EndpointBuilder endpoint)
    {
        var last = endpoint.Metadata.LastOrDefault(item =>
            item is IAllowAnonymous or IAuthorizeData or AuthorizationPolicy or IAuthorizationRequirementData
        );
        if (last is not IAllowAnonymous)
            ForbidAnonymous(endpoint);
    }

    private static void ForbidAnonymous(EndpointBuilder endpoint)
    {
        foreach (var bypass in endpoint.Metadata.OfType<IAllowAnonymous>().ToList())
            endpoint.Metadata.Remove(bypass);
    }
}
