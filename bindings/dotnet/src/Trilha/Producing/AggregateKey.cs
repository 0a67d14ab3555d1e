namespace Trilha;

/// <summary>Names an aggregate. Within a tenant, its messages are delivered in the order in which they were committed.</summary>
/// <param name="Type">The kind of aggregate. For an entity, Trilha uses the name of its table; with <c>UseSharedSchema</c>, <c>MODULE.TABLE</c>.</param>
/// <param name="Key">Its key. For an entity, Trilha uses the stored values of its primary key, joined by <c>/</c>.</param>
public sealed record AggregateKey(string Type, string Key);
