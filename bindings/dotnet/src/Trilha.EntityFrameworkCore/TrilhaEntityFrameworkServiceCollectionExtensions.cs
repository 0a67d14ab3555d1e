using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata.Conventions.Infrastructure;
using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Trilha;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Registers Trilha for a <see cref="DbContext"/>.</summary>
public static class TrilhaEntityFrameworkServiceCollectionExtensions
{
    /// <summary>Gives a context an outbox and an inbox. Call it before or after <c>AddDbContext</c>, a pool or a factory. A second call adds to the same module.</summary>
    /// <param name="services">The application's services.</param>
    /// <param name="module">The module's name: lower-case letters, digits and hyphens. It is stored, so do not change it later.</param>
    /// <param name="configure">Declares the module's messages and handlers.</param>
    public static IServiceCollection AddTrilha<TContext>(
        this IServiceCollection services,
        string module,
        Action<TrilhaBuilder<TContext>> configure
    )
        where TContext : DbContext
    {
        services.AddModule(module, new ContextDatabase<TContext>(), configure);
        // As an open generic it survives the usual test set-up, which removes the context's own configuration to change its provider.
        services.TryAddEnumerable(
            ServiceDescriptor.Singleton(typeof(IDbContextOptionsConfiguration<>), typeof(OptionsConfiguration<>))
        );
        return services;
    }

    /// <summary>Adds Trilha's services to EF Core's internal ones. Call it after the provider's, and only if you use <c>UseInternalServiceProvider</c>.</summary>
    public static IServiceCollection AddEntityFrameworkTrilha(this IServiceCollection services)
    {
        ArgumentNullException.ThrowIfNull(services);
        if (services.Any(service => service.ServiceType == typeof(ContextLink)))
            return services;
        services.AddSingleton<ServiceFacts>().AddScoped<ContextLink>();
        services.Decorate<IInterceptors>(
            (inner, provider) => new SaveInterceptor(new LockInterceptor.AddedLast(inner, provider), Link(provider))
        );
        // First, so that it still sees the entities of a context that returns to its pool.
        services.Insert(0, ServiceDescriptor.Scoped<IResettableService>(Link));
        services.Decorate<IDatabase>(
            (inner, provider) => new OutboxDatabase(inner, Link(provider)),
            provider => new LazyQueryCompilation(provider)
        );
        OutboxChangeTracker.Register(services);
        if (!services.Any(service => service.ServiceType == typeof(IRelationalConnection)))
        {
            // The InMemory provider's creator casts the database to its own class.
            return services.Decorate<IDatabaseCreator>(
                (inner, provider) =>
                    provider.GetService<IDatabase>() is OutboxDatabase database
                        ? (IDatabaseCreator)ActivatorUtilities.CreateInstance(provider, inner.GetType(), database.Inner)
                        : inner
            );
        }

        services.AddScoped<IInterceptor, CommandInterceptor>();
        services.Decorate<IRelationalDatabaseFacadeDependencies>(
            (inner, provider) => new WatchedFacade(inner, Link(provider))
        );
        if (services.Any(service => service.ServiceType.Assembly.GetName().Name == ContextLink.Sqlite))
            services.AddSingleton<IInterceptor, SqliteConnectionSetup>();
        services.Replace(ServiceDescriptor.Singleton<IRelationalTransactionFactory, OutboxTransactionFactory>());
        services.Decorate<IDbContextTransactionManager>(
            (inner, provider) => new JoiningTransactionManager((IRelationalTransactionManager)inner, Link(provider))
        );
        services.AddScoped<IConventionSetPlugin, SchemaConvention>();
        services.Decorate<IModelCacheKeyFactory>((inner, _) => new SchemaCacheKeyFactory(inner));
        services.Decorate<IMigrationsModelDiffer>((inner, provider) => new SchemaDiffer(inner, Link(provider)));
        services.Decorate<IMigrationCommandExecutor>((inner, _) => new InstallCommandExecutor(inner));
        services.Decorate<IMigrator>(
            (inner, provider) => new ScriptMigrator(inner, provider.GetRequiredService<ICurrentDbContext>().Context)
        );
        return services;

        static ContextLink Link(IServiceProvider provider) => provider.GetRequiredService<ContextLink>();
    }

    private static IServiceCollection Decorate<TService>(
        this IServiceCollection services,
        Func<TService, IServiceProvider, TService> wrap,
        Func<IServiceProvider, IServiceProvider>? servicesOfInner = null
    )
        where TService : class
    {
        var inner = services.LastOrDefault(service => service.ServiceType == typeof(TService))
            ?? throw new InvalidOperationException(
                "Call AddEntityFrameworkTrilha() after AddEntityFrameworkNpgsql() or AddEntityFrameworkSqlite()."
            );
        var construct = inner.ImplementationType is { } type ? ActivatorUtilities.CreateFactory(type, []) : null;
        services[services.IndexOf(inner)] = new(
            typeof(TService),
            provider =>
                wrap(
                    (TService)(
                        inner.ImplementationInstance
                        ?? construct?.Invoke(servicesOfInner?.Invoke(provider) ?? provider, null)
                        ?? inner.ImplementationFactory!(provider)
                    ),
                    provider
                ),
            inner.Lifetime
        );
        return services;
    }
}
