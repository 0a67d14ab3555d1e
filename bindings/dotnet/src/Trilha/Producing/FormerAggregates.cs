using System.Collections.Concurrent;

namespace Trilha;

/// <summary>Refuses a message that would overtake those which its entity wrote before <c>UseSharedSchema</c>, or under another name of its module.</summary>
/// <remarks>A start cannot be refused for them, because an <see cref="AggregateKey"/> may rightly have a table's name.</remarks>
internal sealed class FormerAggregates
{
    // The former types of those that had waiting messages at the start. Only their saves ask the database.
    private readonly ConcurrentDictionary<(string Database, string Tenant, AggregateKey Current), string> waiting =
        new();

    /// <summary>Finds the aggregates of the former type that have waiting messages.</summary>
    public async Task FindAsync(Session session, ModuleDefinition module, string former, string current)
    {
        foreach (var row in await session.QueryAsync(Sql(session, module), former).ConfigureAwait(false))
            waiting[(session.Connection.Database, (string)row[0], new(current, (string)row[1]))] = former;
    }

    public Task RequireDeliveredAsync(Session session, ModuleDefinition module, List<OutgoingMessage> messages) =>
        waiting.IsEmpty ? Task.CompletedTask : CheckAsync(session, module, messages);

    private static string Sql(Session session, ModuleDefinition module) =>
        $"""
            SELECT tenant_id, aggregate_key FROM {session.Dialect.Prefix(module.Schema)}outbox_aggregate a
            WHERE aggregate_type = @p0 AND EXISTS (SELECT 1 FROM {session.Dialect.Prefix(
                module.Schema
            )}outbox_lane l WHERE l.aggregate_id = a.aggregate_id)
            """;

    private async Task CheckAsync(Session session, ModuleDefinition module, List<OutgoingMessage> messages)
    {
        foreach (var (_, definition, aggregate, headers, _) in messages)
        {
            var key = (session.Connection.Database, headers.TenantId, aggregate);
            if (!waiting.TryGetValue(key, out var former))
                continue;
            var sql = $"{Sql(session, module)} AND tenant_id = @p1 AND aggregate_key = @p2";
            if (await session.QueryAsync(sql, former, headers.TenantId, aggregate.Key).ConfigureAwait(false) is not [])
            {
                throw new InvalidOperationException(
                    $"{definition.Type.Name} would overtake messages that wait in {module.Schema} under the aggregate type {former}, because its entity now writes {aggregate.Type}. "
                        + $"Save again when they are delivered or discarded (see `{ToolCommand.Of($"outbox lanes --schema {module.Schema}")}`). "
                        + "If an AggregateKey means that entity, give it the new type."
                );
            }
            waiting.TryRemove(key, out _);
        }
    }
}
