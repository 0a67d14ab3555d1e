using System.Collections.Concurrent;
using System.Globalization;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.DependencyInjection;

namespace Trilha;

/// <summary>The kinds of code that run outside a request, on behalf of a tenant.</summary>
internal enum TenantWork
{
    Handler,
    Transport,
    AfterCommit,
}

/// <summary>What a context's class, options and model show of tenants.</summary>
/// <param name="IsPooled">It may still have the tenant of its previous user.</param>
/// <param name="HasFilter">A query filter compares rows with a value of the context.</param>
/// <param name="NamesTenant">Such a filter, or else a field of the context, has "tenant" in its name.</param>
/// <param name="Keys">Reads the values that the filters with that name take from the context.</param>
internal readonly record struct TenantTraits(
    bool IsPooled,
    bool HasFilter,
    bool NamesTenant,
    IEnumerable<object?>? Keys
);

/// <summary>Refuses work for one tenant in a context that nobody has given that tenant.</summary>
/// <remarks>
/// A query or a new row that shows the wrong tenant is refused at once, before the code sees or stores anything. Any other use of the context is judged
/// when the handlers return, because they may yet set the tenant, or read it to use it explicitly. Without TenantFrom, query filters show a context's tenant.
/// </remarks>
internal sealed class TenantCheck(TrilhaHost host, TenantWork work, string subject, string tenant, string? company)
{
    private static readonly AsyncLocal<TenantCheck?> Ambient = new();
    private static readonly ConditionalWeakTable<ModuleDefinition, Lazy<string?>> Fallbacks = [];

    // TenantFrom may itself query, and those queries are not checked.
    [ThreadStatic]
    private static bool isAsking;

    private readonly Lock gate = new();
    private readonly HashSet<object> restored = new(ReferenceEqualityComparer.Instance);
    private readonly Dictionary<object, string?> firstTenants = new(ReferenceEqualityComparer.Instance);
    private readonly Dictionary<object, ModuleDefinition> doubted = new(ReferenceEqualityComparer.Instance);

    // A context that is judged when the handlers return may be disposed by then.
    private readonly ConcurrentDictionary<object, TenantTraits> knownTraits = new(ReferenceEqualityComparer.Instance);
    private bool wasRead;
    private bool wasReadByHandler;
    private bool haveHandlersReturned;
    private bool hasEnded;

    /// <summary>Null outside such work, and for the default tenant.</summary>
    public static TenantCheck? Current => Ambient.Value is { hasEnded: false } running && !isAsking ? running : null;

    /// <summary>Gets each refusal, which the application may catch.</summary>
    public Action<Exception>? OnRefusal { get; init; }

    /// <summary>Checks the rest of the calling asynchronous method, until <see cref="End"/>.</summary>
    public void Begin() => Ambient.Value = tenant == MessageHeaders.DefaultTenant ? null : this;

    /// <summary>Whether the work has a context with its tenant.</summary>
    public bool IsRestored => restored.Count > 0;

    public void End() => hasEnded = true;

    public void NoteRead() => wasRead = wasReadByHandler = true;

    /// <summary>Middleware that only logs the tenant reads it too, so earlier reads are no explicit use.</summary>
    public void BeginHandlers(ModuleDefinition module, object? context)
    {
        wasReadByHandler = false;
        if (context is not null && module.Tenant is not null)
            HasTenant(module, context, out _);
    }

    public void EndHandlers()
    {
        haveHandlersReturned = true;
        List<KeyValuePair<object, ModuleDefinition>> used;
        lock (gate)
            used = [.. doubted];
        foreach (var (context, module) in used)
            Use(module, context);
    }

    /// <summary>The context runs a statement or saves.</summary>
    public void Use(ModuleDefinition module, object context)
    {
        if (HasTenant(module, context, out var own))
            return;
        var traits = TraitsOf(module, context);
        var isInDoubt = module.Tenant is null
            ? traits is { NamesTenant: true, HasFilter: false } && !wasRead
            : !wasReadByHandler;
        if (!isInDoubt)
            return;
        if (work == TenantWork.Handler && !haveHandlersReturned)
        {
            lock (gate)
                doubted[context] = module;
        }
        // No rollback follows for the others, so a refusal needs a context that has another tenant and no filter that would show its use.
        else if (work == TenantWork.Handler || (own is not null && !traits.HasFilter))
            throw Refusal(module, context);
    }

    /// <summary>The context runs a query whose filters take these values from it.</summary>
    public void Filter(ModuleDefinition module, object context, IEnumerable<object?> values)
    {
        var texts = values.Select(TextOf).ToList();
        if (texts.Count == 0 || HasTenant(module, context, out var own))
            return;
        if (module.Tenant is null && texts.Exists(IsOfMessage))
        {
            lock (gate)
                restored.Add(context);
        }
        else if (
            module.Tenant is null ? ShowsNoTenant(module, context, texts, isRow: false)
            : own is null ? !wasReadByHandler
            : !wasReadByHandler || texts.Contains(own)
        )
            throw Refusal(module, context);
    }

    /// <summary>The context inserts a row.</summary>
    /// <param name="module">The context's module.</param>
    /// <param name="context">The context.</param>
    /// <param name="owners">The row's values that may be its tenant.</param>
    /// <param name="values">All its values.</param>
    public void Insert(
        ModuleDefinition module,
        object context,
        IEnumerable<object?> owners,
        IEnumerable<object?> values
    )
    {
        var texts = owners.Select(TextOf).ToList();
        if (texts.Count == 0 || HasTenant(module, context, out var own) || values.Select(TextOf).Any(IsOfMessage))
            return;
        if (
            module.Tenant is null ? ShowsNoTenant(module, context, texts, isRow: true)
            : own is null ? texts.TrueForAll(text => text is null)
            : texts.Contains(own) || texts.TrueForAll(text => text is null)
        )
            throw Refusal(module, context);
    }

    /// <summary>Returns the work's tenant if the context only has a fallback, which its messages must not get.</summary>
    public string? TenantOfMessages(ModuleDefinition module, object context) =>
        HasTenant(module, context, out _) ? null : tenant;

    /// <summary>Whether the context has had the work's tenant, or has another one that the application chose for it.</summary>
    private bool HasTenant(ModuleDefinition module, object context, out string? own)
    {
        own = null;
        lock (gate)
        {
            if (restored.Contains(context))
                return true;
        }
        own = TenantOf(module, context);
        string? first;
        lock (gate)
        {
            if (own == tenant)
            {
                restored.Add(context);
                return true;
            }
            firstTenants.TryAdd(context, own);
            first = firstTenants[context];
            if (own is null || (!IsRestored && !wasRead))
                return false;
        }
        return own != (TraitsOf(module, context).IsPooled ? first : FallbackOf(module, context));
    }

    private static string? TextOf(object? value) =>
        value is 0 or 0L
        || Guid.Empty.Equals(value)
        || Convert.ToString(value, CultureInfo.InvariantCulture) is not { } text
        || string.IsNullOrWhiteSpace(text)
            ? null
            : text;

    private static string? TenantOf(ModuleDefinition module, object context)
    {
        isAsking = true;
        try
        {
            return module.Tenant?.Invoke(context) is { } own && !string.IsNullOrWhiteSpace(own) ? own : null;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return null; // it needs a request
        }
        finally
        {
            isAsking = false;
        }
    }

    private TenantTraits TraitsOf(ModuleDefinition module, object context) =>
        knownTraits.GetOrAdd(context, module.Database.TraitsOf);

    private bool IsOfMessage(string? text) =>
        text is not null && (text == company || text.Equals(tenant, StringComparison.OrdinalIgnoreCase));

    // Without TenantFrom, a filter may be about something else, and middleware may have turned the tenant into another key.
    private bool ShowsNoTenant(ModuleDefinition module, object context, List<string?> texts, bool isRow)
    {
        var traits = TraitsOf(module, context);
        var isEmpty = texts.TrueForAll(text => text is null);
        if (host.Modules.Any(other => FallbackOf(other, context) is { } fallback && texts.Contains(fallback)))
            return true;
        // If the context has a key, the empty value is that of a shared row or of another filter.
        if (wasRead)
            return isEmpty
                && traits.NamesTenant
                && (isRow || !wasReadByHandler)
                && traits.Keys!.All(key => TextOf(key) is null);
        return traits.NamesTenant || (isEmpty && traits.HasFilter);
    }

    /// <summary>The tenant of a context for which nobody has set one.</summary>
    private string? FallbackOf(ModuleDefinition module, object context)
    {
        return module.Tenant is null ? null : Fallbacks.GetValue(module, _ => new(FindOnNewThread)).Value;

        // That thread sees no AsyncLocal of the caller.
        string? FindOnNewThread()
        {
            string? found = null;
            Thread thread = new(() => found = Find());
            thread.UnsafeStart();
            thread.Join();
            return found;
        }

        string? Find()
        {
            try
            {
                var scope = host.Scopes.CreateAsyncScope();
                var found = TenantOf(module, scope.ServiceProvider.GetService(module.ContextType) ?? context);
                scope.DisposeAsync().AsTask().GetAwaiter().GetResult();
                return found;
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                return null; // the context cannot be created without a tenant
            }
        }
    }

    private InvalidOperationException Refusal(ModuleDefinition module, object context)
    {
        var name = context.GetType().Name;
        var advice =
            work == TenantWork.AfterCommit
                ? "Middleware does not run for AfterCommit, so begin its delegate with a line such as `context.Services.GetRequiredService<CurrentTenant>().Id = context.TenantId;`."
            : IsRestored
                ? $"Another context has it, so inject the {name} of the scope, or set this one's tenant from MessageContext.TenantId."
            : "Add `t.Use<RestoreTenant>()` to AddTrilha of the module that handles it, with an IMessageMiddleware that sets your current tenant from MessageContext.TenantId"
                + (module.Tenant is null ? "." : ", so that TenantFrom returns it.");
        InvalidOperationException error = new(
            $"The {(work == TenantWork.Transport ? "transport" : "handler")} of {subject} uses a {name} that lacks its tenant, so it could reach another tenant's data. {advice}"
        );
        OnRefusal?.Invoke(error);
        return error;
    }
}
