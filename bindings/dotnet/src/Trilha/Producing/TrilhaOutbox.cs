using System.Data.Common;

namespace Trilha;

/// <summary>Enqueues in a transaction of ADO.NET or Dapper. It is a singleton service, and thread-safe.</summary>
public sealed class TrilhaOutbox
{
    private readonly TrilhaHost host;

    internal TrilhaOutbox(TrilhaHost host) => this.host = host;

    /// <summary>Writes a message to the outbox of the module that declares its type. It is delivered if the transaction commits. If this throws, roll back.</summary>
    public async Task EnqueueAsync(
        DbTransaction transaction,
        object message,
        AggregateKey aggregate,
        EnqueueOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(message);
        ArgumentNullException.ThrowIfNull(aggregate);
        var module = ModuleOf(message.GetType(), module => module.IsDurable(message));
        var session = await SessionAsync(module, transaction, cancellationToken).ConfigureAwait(false);
        List<OutgoingMessage> messages =
        [
            .. OutgoingMessage.From(
                module,
                message,
                aggregate,
                MessageHeaders.Capture(module, session.Connection, options)
            ),
        ];
        await new Producer(host, module)
            .WriteAsync(
                session,
                TransactionRecord.Find(session.Connection, transaction),
                new(messages, []),
                [],
                WriteEnd.Open
            )
            .ConfigureAwait(false);
    }

    /// <summary>Cancels the delayed message with this key, in the outbox of the module that declares <typeparamref name="TMessage"/>.</summary>
    /// <returns>Whether it was still waiting. If so, it is never delivered once the transaction commits.</returns>
    public async Task<bool> CancelDelayedAsync<TMessage>(
        DbTransaction transaction,
        string delayKey,
        string? tenantId = null,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentException.ThrowIfNullOrEmpty(delayKey);
        var module = ModuleOf(typeof(TMessage), module => module.Messages.ContainsKey(typeof(TMessage)));
        var session = await SessionAsync(module, transaction, cancellationToken).ConfigureAwait(false);
        return await session
            .Dialect.CancelDelayedAsync(
                session,
                module.Schema,
                MessageHeaders.RequireTenant(module, session.Connection, tenantId),
                module.Qualify(delayKey)
            )
            .ConfigureAwait(false);
    }

    /// <summary>Installs or upgrades every module's outbox, inbox and audit trail, and adds its routes, for an application without EF Core's migrations.</summary>
    /// <remarks>It can be repeated, also by several processes at once. It needs the rights of the schema's owner, and removes no route.</remarks>
    public async Task InstallAsync(CancellationToken cancellationToken = default)
    {
        foreach (var (module, address) in await host.AddressesAsync().ConfigureAwait(false))
        {
            if (address.Fault is { } fault)
                host.Logger.NotInstalled(fault, module.Name);
            if (address.Dialect is null)
                continue;
            await host.ConnectAsync(
                    module,
                    async outside =>
                    {
                        if (module.InstallsAudit)
                            await InstallAsync(outside, OutboxSchema.Log, []).ConfigureAwait(false);
                        await InstallAsync(outside, module.Schema, module.Routes).ConfigureAwait(false);
                        return true;
                    },
                    cancellationToken
                )
                .ConfigureAwait(false);
        }
    }

    // A transaction for each schema, because an upgrade must hold no lock while it waits for others.
    private static async Task InstallAsync(Session outside, string schema, IEnumerable<Route> routes)
    {
        var transaction = await outside
            .Connection.BeginTransactionAsync(outside.CancellationToken)
            .ConfigureAwait(false);
        await using var ending = transaction.ConfigureAwait(false);
        var session = outside with { Transaction = transaction };
        await OutboxSchema.InstallAsync(session, schema, OutboxSchema.CurrentRelease).ConfigureAwait(false);
        foreach (var route in routes)
            await session.QueryAsync(session.Dialect.RouteSql(schema, "outbox_route_add", route)).ConfigureAwait(false);
        await transaction.CommitAsync(outside.CancellationToken).ConfigureAwait(false);
    }

    private ModuleDefinition ModuleOf(Type message, Func<ModuleDefinition, bool> declares) =>
        host.Modules.Where(declares).ToList() switch
        {
            [var only] => only,
            [] => throw new InvalidOperationException(
                $"No module declares {message.Name}. Add Message<{message.Name}>(name) to AddTrilha."
            ),
            _ => throw new InvalidOperationException(
                $"Several modules declare {message.Name}. Give each its own type, or enqueue through the module's DbContext."
            ),
        };

    internal async Task<Session> SessionAsync(
        ModuleDefinition module,
        DbTransaction transaction,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(transaction);
        // Npgsql would run the statement by itself, and commit it.
        if (TransactionRecord.HasEnded(transaction))
            throw new InvalidOperationException("The transaction has ended. Enqueue before its commit.");
        Delivery.RequireOwnTransaction(transaction);
        var address = (await host.AddressesAsync().ConfigureAwait(false))[module];
        return new(
            address.Dialect ?? Dialect.Of(transaction.Connection!),
            transaction.Connection!,
            transaction,
            Async: true,
            cancellationToken
        );
    }
}
