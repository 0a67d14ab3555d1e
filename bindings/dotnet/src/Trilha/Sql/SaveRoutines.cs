using System.Collections.Concurrent;
using System.Data.Common;

namespace Trilha;

/// <summary>What a login may do in an outbox beyond outbox_enqueue, which the previous release's schema has too.</summary>
internal enum SaveRights
{
    None,

    /// <summary>It may call outbox_save and outbox_save_all.</summary>
    Save,

    /// <summary>It has the duty relay too, so it may lease and settle lanes.</summary>
    Lease,
}

/// <summary>What a login was last seen to be allowed in an outbox.</summary>
internal sealed class SaveRoutines
{
    // No module holds them, because UseTrilha may define one for each context.
    private static readonly ConcurrentDictionary<(string ConnectionString, string Schema), SaveRoutines> Seen = new();

    public SaveRights Rights { get; set; }

    /// <summary>Whether it may ask for a <see cref="TransactionReport"/>.</summary>
    public bool OffersReport { get; set; }

    public static SaveRoutines Of(DbConnection connection, string schema) =>
        Seen.GetOrAdd((connection.ConnectionString, schema), static _ => new());

    /// <summary>Selects true if the login has at least <see cref="SaveRights.Save"/>.</summary>
    public static string ProbeSql(string schema) =>
        $"SELECT pg_catalog.has_function_privilege(pg_catalog.to_regproc('{Dialect.Postgres.Prefix(schema)}outbox_save'), 'EXECUTE')";
}
