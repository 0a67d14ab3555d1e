using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.DependencyInjection;

namespace Trilha;

/// <summary>The database of a module that has a DbContext.</summary>
internal sealed class ContextDatabase<TContext> : IModuleDatabase
    where TContext : DbContext
{
    public DatabaseAddress Check(ModuleDefinition module, IServiceProvider scope)
    {
        var context = ResolveOutsideDelivery(scope, out var standIn, out var fault);
        using var disposing = standIn;
        if (context is null)
            return new(null, null, fault);
        var link = ContextLink.Of(context);
        if (standIn is null)
        {
            _ = link.Outbox;
            CheckCollectors(module, context);
            if (module.Handlers.Count > 0 && scope.GetRequiredService<TContext>() != context)
            {
                throw new InvalidOperationException(
                    $"{typeof(TContext).Name} is transient, so Trilha would not save the instance that a handler changes. Call AddDbContext with ServiceLifetime.Scoped."
                );
            }
        }
        if (!context.Database.IsRelational())
            return CheckInMemory(link, scope.GetRequiredService<TrilhaHost>(), isStandIn: standIn is not null);
        link.RequireDecorated<IMigrationsModelDiffer>();
        if (
            link.Provider == ContextLink.Postgres
            && RelationalOptionsExtension.Extract(context.GetService<IDbContextOptions>())
                is { Connection: not null, IsConnectionOwned: false }
        )
            HandlerLevels.RequireNamed(module, $"{typeof(TContext).Name} shares a connection that it does not own");
        if (standIn is null)
        {
            CheckMigrations(module, context);
            TableNames.NoteAtStart(link.Host, module, context);
        }
        return ContextAddress.Of(context);
    }

    // Only the context knows what OnConfiguring has set. The failure in question may be that it cannot be created.
    public bool? LogsSensitiveData(IServiceProvider scope)
    {
        var options = Try(() => scope.GetRequiredService<TContext>().GetService<IDbContextOptions>(), out _)
            ?? Try(scope.GetService<DbContextOptions<TContext>>, out _);
        return options?.FindExtension<CoreOptionsExtension>()?.IsSensitiveDataLoggingEnabled == true;
    }

    public async Task<T> ConnectAsync<T>(
        IServiceProvider scope,
        Func<Session, Task<T>> work,
        CancellationToken cancellationToken
    )
    {
        var database = ResolveOutsideDelivery(scope, out var standIn, out _)!.Database;
        using var disposing = standIn;
        var close = await OpenAsync(database, cancellationToken).ConfigureAwait(false);
        try
        {
            return await work(
                    new(
                        ContextLink.DialectOf(database.ProviderName),
                        database.GetService<IRelationalConnection>().DbConnection,
                        null,
                        Async: true,
                        cancellationToken
                    )
                )
                .ConfigureAwait(false);
        }
        finally
        {
            await close().ConfigureAwait(false);
        }
    }

    public Task InTransactionAsync(
        IServiceProvider scope,
        Func<TransactionRecord?, Task> work,
        CancellationToken cancellationToken
    ) =>
        ManagedTransaction.RunAsync(
            ContextLink.OutboxOf(scope.GetRequiredService<TContext>()),
            retry: false,
            work,
            cancellationToken
        );

    public TenantTraits TraitsOf(object context) => context is DbContext own ? ContextTenancy.TraitsOf(own) : default;

    /// <summary>Opens the connection outside a request, and returns the call that closes it.</summary>
    /// <remarks>The application's interceptors run first, because one may supply the password. One that needs a tenant fails here, and Trilha's SQL can do without it.</remarks>
    private static async Task<Func<Task>> OpenAsync(DatabaseFacade database, CancellationToken cancellationToken)
    {
        try
        {
            await database.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
            return database.CloseConnectionAsync;
        }
        catch (Exception error)
            when (error is not OperationCanceledException
                && !DatabaseErrors.IsUnavailable(error)
                && !string.IsNullOrEmpty(database.GetConnectionString())
            )
        {
            var connection = database.GetService<IRelationalConnection>().DbConnection;
            if (connection.State != System.Data.ConnectionState.Open)
                await connection.OpenAsync(cancellationToken).ConfigureAwait(false);
            return connection.CloseAsync;
        }
    }

    /// <summary>A context may need a tenant to be created. A bare one with its options then stands in; if the options need a tenant too, the result is null.</summary>
    private static DbContext? ResolveOutsideDelivery(
        IServiceProvider scope,
        out DbContext? standIn,
        out Exception? fault
    )
    {
        standIn = null;
        var name = typeof(TContext).Name;
        if (scope.GetService<IServiceProviderIsService>()?.IsService(typeof(TContext)) == false)
        {
            throw new InvalidOperationException(
                $"AddTrilha<{name}> needs {name} as a scoped service. Call AddDbContext<{name}>."
            );
        }
        if (
            Try(
                () =>
                    scope.GetRequiredService<TContext>() is { Database.ProviderName: not null } configured
                        ? configured
                        : null,
                out fault
            ) is
            { } context
        )
        {
            return context;
        }
        var extensions = Try(scope.GetService<DbContextOptions<TContext>>, out _)
            ?.Extensions.ToDictionary(extension => extension.GetType());
        return standIn =
            extensions?.Values.Any(extension => extension.Info.IsDatabaseProvider) == true
                ? new DbContext(new DbContextOptions<DbContext>(extensions))
                : null;
    }

    private static T? Try<T>(Func<T?> get, out Exception? fault)
        where T : class
    {
        fault = null;
        try
        {
            return get();
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            fault = error;
            return null;
        }
    }

    // A context with options of its own looks like a unit test's, so it would save messages that this application never gets.
    private static DatabaseAddress CheckInMemory(ContextLink link, TrilhaHost host, bool isStandIn)
    {
        var provider = link.Context.Database.ProviderName;
        if (provider == ContextLink.InMemory && host.InMemoryOutbox is not null && link.Host == host)
            return new(null, null) { IsInMemory = true };
        var refusal = ContextLink.Unsupported(provider);
        if (!isStandIn)
            throw refusal;
        // The options may choose another provider once there is a tenant.
        host.Logger.UnsupportedWithoutTenant(link.Module!.Name, refusal.Message);
        return new(null, null);
    }

    private static void CheckCollectors(ModuleDefinition module, DbContext context)
    {
        if (module.Listeners.Count > 0 && module.Collectors.Count == 0)
        {
            throw new InvalidOperationException(
                $"AfterCommit of the module \"{module.Name}\" would never run. Call CollectFrom, to say where entities keep their events."
            );
        }
        if (
            module.Collectors.Count > 0
            && !context
                .Model.GetEntityTypes()
                .Any(entity => module.Collectors.Exists(collector => collector.Entity.IsAssignableFrom(entity.ClrType)))
        )
        {
            throw new InvalidOperationException(
                $"CollectFrom<{module.Collectors[0].Entity.Name}> matches no entity of {typeof(TContext).Name}. Name a class or interface of its entities."
            );
        }
    }

    // Finds a forgotten migration on the developer's machine. Readiness and the save check that it was applied.
    private static void CheckMigrations(ModuleDefinition module, DbContext context)
    {
        // The assembly with the migrations need not be deployed with the application.
        if (Try(() => context.GetService<IMigrationsAssembly>().ModelSnapshot, out _) is not { } snapshot)
            return;
        var migrated = SchemaState.Of(snapshot.Model);
        if (SchemaState.Of(module).MissingFrom(migrated) is not { } missing)
            return;
        var route = migrated?.Schema == module.Schema ? module.Routes.Except(migrated.Routes).FirstOrDefault() : null;
        var name = context.GetType().Name;
        throw new InvalidOperationException(
            $"The migrations of {name} lack {missing}. Run `dotnet ef migrations add NAME --context {name}`, and apply it. "
                + "If that migration is empty, call UseTrilha in the context's IDesignTimeDbContextFactory."
                + (route is null ? "" : module.Routing.AdviceFor(route))
        );
    }
}
