namespace Trilha;

/// <summary>What a handler of a post-commit event gets beside the event.</summary>
public sealed class AfterCommitContext
{
    /// <summary>Creates one, for a unit test.</summary>
    public AfterCommitContext(IServiceProvider services, string? tenantId)
    {
        Services = services;
        TenantId = tenantId;
    }

    /// <summary>A new scope, which is disposed when the handler returns.</summary>
    public IServiceProvider Services { get; }

    /// <summary>The tenant of the context that saved, if it had one.</summary>
    public string? TenantId
    {
        get
        {
            TenantCheck.Current?.NoteRead();
            return field;
        }
    }
}
