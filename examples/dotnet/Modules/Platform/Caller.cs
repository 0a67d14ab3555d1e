namespace Purchasing;

/// <summary>In whose name the code runs: a request's user, or the worker's service.</summary>
public sealed record Caller(string TenantId, string Name, params string[] Permissions)
{
    public static readonly IReadOnlyList<string> Tenants = ["acme", "globex"];
    private static readonly AsyncLocal<Caller?> Ambient = new();

    public static Caller? Current
    {
        get => Ambient.Value;
        set => Ambient.Value = value;
    }

    public static Caller Required =>
        Current is { } caller && Tenants.Contains(caller.TenantId)
            ? caller
            : throw new DomainException("TENANT_FORBIDDEN", "The caller has no known tenant.");
}

/// <summary>Restores the caller of a delivery from its envelope, and never from its payload. The value ends with this method.</summary>
public sealed class RestoreCaller : IMessageMiddleware
{
    public async Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken)
    {
        Caller.Current = new(context.TenantId, context.Credential ?? "worker", "notify");
        await next();
    }
}
