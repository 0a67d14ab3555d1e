namespace Trilha;

/// <summary>Checks that each module could store a message, on the application's own connections. The texts name no host or login.</summary>
internal static class Availability
{
    public static async Task<IReadOnlyList<string>> FindFaultsAsync(TrilhaHost host)
    {
        // A module with a database for each tenant has none to check, and one tenant's outage must not stop the others.
        var modules = (await host.AddressesAsync().ConfigureAwait(false))
            .Where(each => !string.IsNullOrEmpty(each.Value.ConnectionString))
            .Select(each => each.Key);
        using CancellationTokenSource limit = new(SharedCheck.Timeout);
        List<string> faults = [];
        foreach (var module in modules)
        {
            if (await FindFaultAsync(host, module, limit.Token).ConfigureAwait(false) is { } fault)
                faults.Add($"{module.Name}: {fault}");
        }
        return faults;
    }

    private static async Task<string?> FindFaultAsync(TrilhaHost host, ModuleDefinition module, CancellationToken limit)
    {
        try
        {
            return await host.ConnectAsync(
                    module,
                    session => session.QueryAsync(session.Dialect.AvailabilitySql(module)),
                    limit
                )
                .ConfigureAwait(false) switch
            {
                [] =>
                    $"the database lacks its outbox{(module.InstallsAudit ? " or the audit trail" : "")}. {DatabaseErrors.Migrate}",
                [[false, _]] => "the database is read-only. Connect to its primary.",
                [[_, false]] =>
                    $"the login may not use the outbox. Grant it the duty {(module.Routes.Count > 0 ? "producer" : "consumer")}.",
                _ => null,
            };
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            host.Logger.ModuleUnavailable(module.Name, error.GetBaseException().Message);
            return "the database cannot be reached. The log has the cause.";
        }
    }
}
