namespace Trilha;

/// <summary>What a user may do in the console.</summary>
public enum ConsoleRole
{
    /// <summary>Sees states and error codes, and changes nothing.</summary>
    Viewer,

    /// <summary>Also repairs messages, and reveals their payloads and errors.</summary>
    Operator,
}

/// <summary>A user's role and tenants in the console.</summary>
public sealed class ConsoleAccess
{
    private ConsoleAccess(ConsoleRole role, IReadOnlyList<string>? tenants, string? user) =>
        (Role, Tenants, User) = (role, tenants, user);

    internal ConsoleRole Role { get; }

    /// <summary>Null means all.</summary>
    internal IReadOnlyList<string>? Tenants { get; }
    internal string? User { get; }

    /// <summary>Shows everything. Use it also in an application without tenants.</summary>
    /// <param name="role">What the user may do.</param>
    /// <param name="user">The name in the audit trail. The default is the identity's name, or else its identifier.</param>
    public static ConsoleAccess ForAllTenants(ConsoleRole role, string? user = null) => new(role, null, user);

    /// <summary>Shows only these tenants' messages.</summary>
    /// <param name="role">What the user may do.</param>
    /// <param name="tenants">From claims or another verified source. A null item is skipped, and a user without a tenant is refused.</param>
    /// <param name="user">The name in the audit trail. The default is the identity's name, or else its identifier.</param>
    public static ConsoleAccess ForTenants(ConsoleRole role, IEnumerable<string?> tenants, string? user = null) =>
        new(role, [.. tenants.OfType<string>()], user);
}
