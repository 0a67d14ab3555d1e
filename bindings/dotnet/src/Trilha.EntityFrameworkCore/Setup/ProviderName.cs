using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha;

/// <summary>The value of Database.ProviderName, which EF Core would parse from an assembly's name at each call.</summary>
internal sealed class ProviderName(IEnumerable<IDatabaseProvider> providers)
{
    public string? Value { get; } = providers.FirstOrDefault()?.Name;
}
