using System.Data.Common;
using System.Reflection;

namespace Trilha;

/// <summary>Gives the C library a password that is not in a connection string: that of PasswordProvider, or else of a module's NpgsqlDataSource.</summary>
internal static class Passwords
{
    private delegate ValueTask<string?> GetPassword(bool async, CancellationToken cancellationToken);

    /// <summary>Returns whether there was one. Otherwise the string, PGPASSWORD or a password file applies.</summary>
    public static async Task<bool> PushAsync(
        TrilhaHost host,
        RelayOptions options,
        RelaySource source,
        CancellationToken cancellationToken
    )
    {
        string? password;
        if (options.PasswordProvider is { } provider)
        {
            password = await provider(source, cancellationToken).ConfigureAwait(false);
        }
        else
        {
            password = await AskDataSourceAsync(host, source.ConnectionString, cancellationToken).ConfigureAwait(false);
            if (string.IsNullOrEmpty(password))
                return false;
        }
        // An answer that comes after its time limit must not replace a newer one.
        cancellationToken.ThrowIfCancellationRequested();
        RelayHandle.SetPassword(RelayPlan.UrlOf(source), password);
        return true;
    }

    private static async Task<string?> AskDataSourceAsync(
        TrilhaHost host,
        string connectionString,
        CancellationToken cancellationToken
    )
    {
        var addresses = await host.AddressesAsync().ConfigureAwait(false);
        var dataSource = addresses
            .Values.FirstOrDefault(address =>
                address.DataSource is not null && address.ConnectionString == connectionString
            )
            ?.DataSource;
        return
            dataSource is not null && RelayPlan.LacksPassword(connectionString) && Bind(dataSource) is { } getPassword
            ? await getPassword(async: true, cancellationToken).ConfigureAwait(false)
            : null;
    }

    // An internal method of Npgsql, which also calls the data source's password provider. If a version lacks it, the relay's log names PasswordProvider.
    private static GetPassword? Bind(DbDataSource dataSource) =>
        dataSource
            .GetType()
            .GetMethod(
                nameof(GetPassword),
                BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic,
                [typeof(bool), typeof(CancellationToken)]
            )
            is { } method
            ? (GetPassword?)Delegate.CreateDelegate(typeof(GetPassword), dataSource, method, throwOnBindFailure: false)
            : null;
}
