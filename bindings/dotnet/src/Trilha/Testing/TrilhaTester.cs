using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Text.Json;

namespace Trilha;

/// <summary>Lets an application's tests see and deliver messages. Get it from the services after <c>AddTrilhaTesting()</c>.</summary>
[SuppressMessage("Design", "CA1001", Justification = "A semaphore needs no disposal unless its wait handle is used.")]
public sealed class TrilhaTester
{
    private const int RoundsMax = 100;
    private static readonly TimeSpan RelayTimeout = TimeSpan.FromSeconds(30),
        RelayPause = TimeSpan.FromMilliseconds(20);

    private readonly TrilhaHost host;
    private readonly MessageRecorder recorder;
    private readonly SemaphoreSlim delivering = new(1);

    internal TrilhaTester(TrilhaHost host, MessageRecorder recorder)
    {
        this.host = host;
        this.recorder = recorder;
    }

    /// <summary>Returns the messages of a type that this host has committed, in order, as a handler would read them. Delayed and delivered ones count too.</summary>
    public async Task<IReadOnlyList<TMessage>> GetMessagesAsync<TMessage>(
        CancellationToken cancellationToken = default
    ) =>
        [
            .. (await CommittedAsync(cancellationToken).ConfigureAwait(false))
                .Where(each => each.Message.Definition.Type.IsAssignableTo(typeof(TMessage)))
                .Select(each =>
                    (TMessage)
                        JsonSerializer.Deserialize(
                            each.Message.Payload,
                            each.Message.Definition.Type,
                            each.Module.Json
                        )!
                ),
        ];

    /// <summary>Runs the handlers of the committed messages, and of those that they produce. A handler's exception ends the call, and the next call tries that message again.</summary>
    /// <remarks>Parallel calls run one after another. With <c>keepRelay</c> it waits up to 30 seconds for the relay to do so, and throws when a message has failed.</remarks>
    /// <param name="dueBy">Delayed messages are delivered if they are due by this time; by default, now. The relay knows only the real time.</param>
    /// <param name="cancellationToken">Passed to the handlers.</param>
    public async Task DeliverAsync(DateTimeOffset? dueBy = null, CancellationToken cancellationToken = default)
    {
        if (Delivery.Current is { } running && running.Host == host)
            throw new InvalidOperationException(
                $"The handler of {running.Context.Name} calls DeliverAsync(), and would wait for itself. Call it from the test: it also delivers what handlers produce."
            );
        if (recorder.KeepsRelay)
        {
            if (dueBy is not null)
                throw new ArgumentException(
                    "The relay follows the database's clock. Call AddTrilhaTesting() without keepRelay.",
                    nameof(dueBy)
                );
            await WaitForRelayAsync(cancellationToken).ConfigureAwait(false);
            return;
        }
        await delivering.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            await DeliverDueAsync(dueBy, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            delivering.Release();
        }
    }

    /// <summary>Enqueues an occurrence of a schedule, and then calls <see cref="DeliverAsync"/>. In a test, schedules have no other occurrences.</summary>
    /// <param name="name">The name given to <c>Schedule</c>.</param>
    /// <param name="at">Its scheduled time; by default the schedule's next one.</param>
    /// <param name="cancellationToken">Passed to the handlers.</param>
    public async Task TriggerScheduleAsync(
        string name,
        DateTimeOffset? at = null,
        CancellationToken cancellationToken = default
    )
    {
        var schedule = host.Schedules.FirstOrDefault(each => each.Name == name)
            ?? throw new ArgumentException(
                $"There is no schedule \"{name}\". The modules have: {string.Join(", ", host.Schedules.Select(each => each.Name))}.",
                nameof(name)
            );
        var time = at?.ToUniversalTime() ?? schedule.Times.Next(DateTimeOffset.UtcNow);
        if (host.Relay is { } relay)
            await relay.TriggerAsync(schedule, time).ConfigureAwait(false);
        else
            await WriteAsync(schedule.Module, schedule.MessageAt(time), cancellationToken).ConfigureAwait(false);
        await DeliverAsync(null, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Deletes all messages and inbox rows of every module, and keeps the routes and the audit trail. A relay may keep running. On PostgreSQL it needs the schema's owner.</summary>
    public async Task ResetAsync(CancellationToken cancellationToken = default)
    {
        await QueryAllAsync((dialect, schema) => dialect.ResetSql(schema), cancellationToken).ConfigureAwait(false);
        recorder.Clear();
    }

    /// <summary>Lists Trilha's tables, which a tool such as Respawn must leave alone. The schema is null on SQLite.</summary>
    public async Task<IReadOnlyList<(string? Schema, string Name)>> GetTablesAsync(
        CancellationToken cancellationToken = default
    ) =>
        [
            .. (
                await QueryAllAsync((dialect, schema) => dialect.TablesSql(schema), cancellationToken)
                    .ConfigureAwait(false)
            )
                .Select(row => (row[0] as string, (string)row[1]))
                .Distinct(),
        ];

    private async Task WriteAsync(ModuleDefinition module, OutgoingMessage message, CancellationToken cancellationToken)
    {
        if ((await host.AddressesAsync().ConfigureAwait(false))[module].Dialect is null)
        {
            recorder.Add(module, [message]);
            return;
        }
        await host.ConnectAsync(
                module,
                async outside =>
                {
                    var transaction = await outside
                        .Connection.BeginTransactionAsync(cancellationToken)
                        .ConfigureAwait(false);
                    await using var ending = transaction.ConfigureAwait(false);
                    await new Producer(host, module)
                        .WriteAsync(
                            outside with
                            {
                                Transaction = transaction,
                            },
                            null,
                            new([message], []),
                            [],
                            WriteEnd.Open
                        )
                        .ConfigureAwait(false);
                    await transaction.CommitAsync(cancellationToken).ConfigureAwait(false);
                    return true;
                },
                cancellationToken
            )
            .ConfigureAwait(false);
    }

    private async Task DeliverDueAsync(DateTimeOffset? dueBy, CancellationToken cancellationToken)
    {
        for (var round = 0; round < RoundsMax; round++)
        {
            var due = (await CommittedAsync(cancellationToken).ConfigureAwait(false))
                .Where(each => each.IsDueBy(dueBy ?? DateTimeOffset.UtcNow))
                .OrderBy(each => each.Message.Headers.DueAt)
                .SelectMany(each => each.Destinations, (each, name) => (each, Destination: name))
                .Where(pair =>
                    host.Destinations.ContainsKey(pair.Destination) && !pair.each.Delivered.Contains(pair.Destination)
                )
                .ToList();
            if (due.Count == 0)
                return;
            foreach (var (each, destination) in due)
                await DeliverOneAsync(each, host.Destinations[destination], cancellationToken).ConfigureAwait(false);
        }
        throw new TrilhaException(
            "NESTED_TOO_DEEP",
            $"Handlers produced messages for each other {RoundsMax} times in a row. Break the cycle."
        );
    }

    private async Task DeliverOneAsync(
        RecordedMessage recorded,
        Destination destination,
        CancellationToken cancellationToken
    )
    {
        var context = recorded.ToContext(destination.Name);
        if (!destination.Takes(context))
            throw new InvalidOperationException(
                $"\"{destination.Name}\" has no handler for {context.Name} {context.Version}. Add one with Handle."
            );
        await new Delivery(host, destination, context, cancellationToken).RunDetachedAsync().ConfigureAwait(false);
        recorded.Delivered.Add(destination.Name);
    }

    private async Task WaitForRelayAsync(CancellationToken cancellationToken)
    {
        for (var clock = Stopwatch.StartNew(); ; await Task.Delay(RelayPause, cancellationToken).ConfigureAwait(false))
        {
            // A handler may enqueue in an outbox that this pass has already read.
            var written = recorder.Snapshot().Count;
            var rows = await QueryAllAsync(
                    (dialect, schema) =>
                        $"SELECT destination, message_type, status, message_id FROM {dialect.Prefix(schema)}producer_outbox",
                    cancellationToken
                )
                .ConfigureAwait(false);
            var open = rows.FindAll(row =>
                (host.Destinations.ContainsKey((string)row[0]) || host.Relay?.HasWebhook((string)row[0]) == true)
                && row[2] is not ("Dispatched" or "Discarded")
            );
            if (open.Count > 0 && recorder.Refusal is { } refusal)
                throw refusal;
            if (open.Find(row => row[2] is "Failed" or "DeadLettered") is { } failed)
            {
                throw new InvalidOperationException(
                    $"\"{failed[0]}\" failed to handle {failed[1]}. The log has the exception."
                );
            }
            var seen = rows.Select(row => Guid.Parse(row[3].ToString()!)).ToHashSet();
            if (
                open.Count == 0
                && (await CommittedAsync(cancellationToken).ConfigureAwait(false)).TrueForAll(each =>
                    seen.Contains(each.Message.Id) || each.Message.Headers.DueAt > DateTimeOffset.UtcNow
                )
                && written == recorder.Snapshot().Count
            )
            {
                return;
            }
            if (clock.Elapsed > RelayTimeout)
                throw new TimeoutException(
                    $"The relay has not delivered {open.Count} messages. Check that AddTrilhaRelay() is called, that the host is started, and that each webhook answers."
                );
        }
    }

    private async Task<List<RecordedMessage>> CommittedAsync(CancellationToken cancellationToken)
    {
        var written = recorder.Snapshot();
        var addresses = await host.AddressesAsync().ConfigureAwait(false);
        var rows = await QueryAllAsync(
                (dialect, schema) =>
                    written.Exists(each => each.Module.Schema == schema)
                        ? $"SELECT message_id FROM {dialect.Prefix(schema)}outbox_message UNION ALL SELECT message_id FROM {dialect.Prefix(schema)}outbox_delayed"
                        : null,
                cancellationToken
            )
            .ConfigureAwait(false);
        var stored = rows.Select(row => Guid.Parse(row[0].ToString()!)).ToHashSet();
        return written.FindAll(each => addresses[each.Module].Dialect is null || stored.Contains(each.Message.Id));
    }

    private async Task<List<object[]>> QueryAllAsync(
        Func<Dialect, string, string?> sqlOf,
        CancellationToken cancellationToken
    )
    {
        List<object[]> rows = [];
        foreach (var (module, address) in await host.AddressesAsync().ConfigureAwait(false))
        {
            if (address.Dialect is null || sqlOf(address.Dialect, module.Schema) is not { } sql)
                continue;
            rows.AddRange(
                await host.ConnectAsync(module, session => session.QueryAsync(sql), cancellationToken)
                    .ConfigureAwait(false)
            );
        }
        return rows;
    }
}
