using Microsoft.EntityFrameworkCore.Metadata;

namespace Trilha;

/// <summary>The entity types whose rows ExecuteUpdate or ExecuteDelete has changed since a context's last save.</summary>
internal sealed class BulkWrites
{
    // The earliest write of a type stands for the later ones, because a rollback of it undoes them too.
    private readonly Dictionary<Type, TransactionSpan?> spans = [];

    public bool Any => spans.Values.Any(IsIntact);

    /// <summary>Adds a write. Its type is null if the query has a projection, which may update any table.</summary>
    public void Add(IEntityType? type, TransactionSpan? span)
    {
        var root = type?.GetRootType().ClrType ?? typeof(object);
        if (!Has(root))
            spans[root] = span;
    }

    public bool Includes(IEntityType type) => Has(type.GetRootType().ClrType) || Has(typeof(object));

    public void Clear() => spans.Clear();

    private static bool IsIntact(TransactionSpan? span) => span is null or { Outcome: SpanOutcome.Intact };

    private bool Has(Type root) => spans.TryGetValue(root, out var span) && IsIntact(span);
}
