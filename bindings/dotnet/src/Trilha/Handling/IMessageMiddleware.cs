namespace Trilha;

/// <summary>Runs around each delivery and its transaction, for example to restore the tenant. It is resolved from the message's scope.</summary>
public interface IMessageMiddleware
{
    /// <summary>Awaits <paramref name="next"/> once, or throws. Catching its exception does not make the delivery a success.</summary>
    Task InvokeAsync(MessageContext context, Func<Task> next, CancellationToken cancellationToken);
}
