namespace Trilha;

/// <summary>Throw it when a service that every tenant needs cannot be reached. After five in a row the relay only probes, which uses no attempts.</summary>
public sealed class DestinationUnavailableException(string message, Exception? innerException = null)
    : Exception(message, innerException)
{
    /// <summary>Holds the whole destination for this long, at once.</summary>
    public TimeSpan? RetryAfter { get; init; }
}
