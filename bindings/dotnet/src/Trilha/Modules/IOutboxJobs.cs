namespace Trilha;

/// <summary>What the package Trilha.Relay does for packages that have no native code.</summary>
internal interface IOutboxJobs
{
    /// <summary>Describes each thing that delays messages or keeps them from being checked.</summary>
    Task<IReadOnlyList<string>> FindDelaysAsync();

    /// <summary>Returns a function that stores a destination's callback, and returns whether it was new.</summary>
    Func<Receipt, CancellationToken, Task<bool>> CallbacksOf(string module, string destination);
}
