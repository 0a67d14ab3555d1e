using System.Diagnostics.CodeAnalysis;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.DependencyInjection;

namespace Trilha;

/// <summary>Builds the query translators when a context first compiles a query. EF Core would build them for every context, although most only use cached queries.</summary>
/// <remarks>Only the constructor of the provider's IDatabase gets it, as its services. Other libraries cast the factory to the provider's class.</remarks>
internal sealed class LazyQueryCompilation(IServiceProvider services)
    : IQueryCompilationContextFactory,
        IServiceProvider
{
    private static readonly ObjectFactory Dependencies = ActivatorUtilities.CreateFactory(
        typeof(DatabaseDependencies),
        [typeof(LazyQueryCompilation)]
    );

    private IQueryCompilationContextFactory Inner => services.GetRequiredService<IQueryCompilationContextFactory>();

    public object? GetService(Type serviceType) =>
        serviceType == typeof(DatabaseDependencies) ? Dependencies(services, [this]) : services.GetService(serviceType);

    public QueryCompilationContext Create(bool async) => Inner.Create(async);

    [Experimental("EF9100")]
    public QueryCompilationContext CreatePrecompiled(bool async) => Inner.CreatePrecompiled(async);
}
