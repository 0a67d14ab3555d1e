using System.Data.Common;

namespace Trilha;

/// <summary>Where a module stores its data. The dialect is null for Entity Framework's InMemory provider, and after a fault in creating the context.</summary>
internal sealed record DatabaseAddress(Dialect? Dialect, string? ConnectionString, Exception? Fault = null)
{
    public bool IsInMemory { get; init; }

    /// <summary>Creates the module's connections, if that is known. It may hold a password that the string lacks.</summary>
    public DbDataSource? DataSource { get; init; }
}

/// <summary>How a module reaches its database: through a DbContext, or through plain connections.</summary>
internal interface IModuleDatabase
{
    /// <summary>Checks the module's set-up, without connecting.</summary>
    DatabaseAddress Check(ModuleDefinition module, IServiceProvider scope);

    /// <summary>Whether the application allows its data in logs. Null if the database has no such setting. It does not throw.</summary>
    bool? LogsSensitiveData(IServiceProvider scope) => null;

    TenantTraits TraitsOf(object context) => default;

    /// <summary>Runs work on an open connection, outside any delivery.</summary>
    Task<T> ConnectAsync<T>(IServiceProvider scope, Func<Session, Task<T>> work, CancellationToken cancellationToken);

    /// <summary>Runs work once in a new transaction, then saves and commits. The record is null for the InMemory provider.</summary>
    Task InTransactionAsync(
        IServiceProvider scope,
        Func<TransactionRecord?, Task> work,
        CancellationToken cancellationToken
    );
}
