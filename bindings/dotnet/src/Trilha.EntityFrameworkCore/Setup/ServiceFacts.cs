using System.Collections.Concurrent;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha;

/// <summary>What holds for all contexts of one of EF Core's internal service providers.</summary>
internal sealed class ServiceFacts(IEnumerable<IDatabaseProvider> providers)
{
    /// <summary>The value of Database.ProviderName, which EF Core would parse from an assembly's name at each call.</summary>
    public string? Provider { get; } = providers.FirstOrDefault()?.Name;

    /// <summary>The services for which one of Trilha's decorators was built, so that it is in use even if another library wraps it.</summary>
    public ConcurrentDictionary<Type, bool> Decorated { get; } = [];
}
