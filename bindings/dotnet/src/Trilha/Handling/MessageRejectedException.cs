namespace Trilha;

/// <summary>Throw it when no retry can help. The message becomes a dead letter, and blocks its aggregate at this destination until an operator acts.</summary>
[method: System.Security.DynamicSecurityMethod] // an inlined method's rejections would all have one cause
public sealed class MessageRejectedException(string message, Exception? innerException = null)
    : Exception(message, innerException)
{
    internal string Code { get; init; } = "MESSAGE_REJECTED";
}
