using System.ComponentModel.DataAnnotations;
using System.Reflection;

namespace Purchasing;

/// <summary>Names the permission that a command needs, and the context whose transaction it runs in.</summary>
[AttributeUsage(AttributeTargets.Class)]
public sealed class CommandAttribute(string permission, Type context) : Attribute
{
    public string Permission => permission;
    public Type Context => context;

    public static CommandAttribute Of(object command) => command.GetType().GetCustomAttribute<CommandAttribute>()!;
}

public sealed class TenantScopeBehavior<TRequest, TResponse> : IPipelineBehavior<TRequest, TResponse>
    where TRequest : notnull
{
    public Task<TResponse> Handle(
        TRequest request,
        RequestHandlerDelegate<TResponse> next,
        CancellationToken cancellationToken
    )
    {
        _ = Caller.Required;
        return next(cancellationToken);
    }
}

public sealed class PermissionBehavior<TRequest, TResponse> : IPipelineBehavior<TRequest, TResponse>
    where TRequest : notnull
{
    public Task<TResponse> Handle(
        TRequest request,
        RequestHandlerDelegate<TResponse> next,
        CancellationToken cancellationToken
    ) =>
        Caller.Current!.Permissions.Contains(CommandAttribute.Of(request).Permission)
            ? next(cancellationToken)
            : throw new DomainException("COMMAND_FORBIDDEN", "The caller lacks the permission.");
}

public sealed class ValidationBehavior<TRequest, TResponse> : IPipelineBehavior<TRequest, TResponse>
    where TRequest : notnull
{
    public Task<TResponse> Handle(
        TRequest request,
        RequestHandlerDelegate<TResponse> next,
        CancellationToken cancellationToken
    )
    {
        List<ValidationResult> faults = [];
        return Validator.TryValidateObject(request, new(request), faults, validateAllProperties: true)
            ? next(cancellationToken)
            : throw new DomainException("COMMAND_INVALID", string.Join(' ', faults));
    }
}

/// <summary>Saves and commits. Inside a delivery it joins the inbox's transaction.</summary>
public sealed class TransactionBehavior<TRequest, TResponse>(IServiceProvider services)
    : IPipelineBehavior<TRequest, TResponse>
    where TRequest : notnull
{
    public Task<TResponse> Handle(
        TRequest request,
        RequestHandlerDelegate<TResponse> next,
        CancellationToken cancellationToken
    ) =>
        ((DbContext)services.GetRequiredService(CommandAttribute.Of(request).Context)).ExecuteInTransactionAsync(
            token => next(token),
            cancellationToken
        );
}
