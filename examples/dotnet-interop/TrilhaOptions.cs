namespace Invoices;

/// <summary>The configuration section "Trilha".</summary>
internal sealed class TrilhaOptions
{
    /// <summary>Npgsql's or Microsoft.Data.Sqlite's. Empty: no relay runs, and libtrilha is not loaded.</summary>
    public string ConnectionString { get; set; } = "";

    public string Schema { get; set; } = "billing";

    /// <summary>A file with the database's current password or token.</summary>
    public string PasswordFile { get; set; } = "";

    /// <summary>The whsec_ secret that signs the webhooks. Empty: none are accepted.</summary>
    public string WebhookSecret { get; set; } = "";

    /// <summary>The time limit of one delivery. It keeps running while a debugger pauses the handler.</summary>
    public uint TimeoutMs { get; set; } = 10_000;

    /// <summary>How long a shutdown waits for running handlers. Keep it below the host's ShutdownTimeout.</summary>
    public uint DrainMs { get; set; } = 5_000;
}
