using System.Data;
using System.Data.Common;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Writes one context's messages. A save stores its rows and messages together or not at all: in a transaction of its own, or in a savepoint of the caller's.</summary>
internal sealed class ContextOutbox(DbContext context, PendingMessages pending, Dialect? dialect)
{
    private readonly Producer producer = pending.Producer;

    // Set between the write of a save and its end: the events that are due then.
    private IReadOnlyList<PostCommitEvent>? dueEvents;

    public DbContext Context => context;
    public ModuleDefinition Module => producer.Module;
    public PendingMessages Pending => pending;
    public bool AllowsSeparateTransaction { get; set; }

    /// <summary>Set during the save that Trilha makes just before its commit.</summary>
    public bool IsFinalSave { get; set; }

    /// <summary>Set during a save whose messages may be sent with COMMIT.</summary>
    public ReportRequest? ReportRequest { get; private set; }

    /// <summary>Null for the InMemory provider.</summary>
    public IRelationalConnection? Connection { get; } =
        dialect is null ? null : context.GetService<IRelationalConnection>();

    public TransactionRecord? Record => (Connection?.CurrentTransaction as OutboxTransaction)?.Record;

    public System.Transactions.Transaction? AmbientTransaction =>
        Connection is ITransactionEnlistmentManager manager
            ? manager.EnlistedTransaction ?? manager.CurrentAmbientTransaction
            : null;

    public void Enqueue(object message, object aggregate, EnqueueOptions? options) =>
        Pending.Add(message, aggregate, options, CurrentSpan());

    public void Audit(AuditEntry entry) => Pending.Add(entry, CurrentSpan());

    /// <summary>Call it before an ExecuteUpdate or ExecuteDelete on this type, and pass the number of changed rows to its result.</summary>
    public Action<int> BeginBulkWrite(Type element)
    {
        CheckWrite();
        Pending.Undo.BulkWriting();
        var (type, span) = (context.Model.FindEntityType(element), CurrentSpan());
        return rows =>
        {
            if (rows != 0)
                Pending.Dropped.WrittenInBulk(type, span);
        };
    }

    public void BeginSave(bool hasInterceptors)
    {
        dueEvents = null;
        Pending.Tracker.IsSaving = false;
        if (!hasInterceptors)
            return;
        // This may be a save inside an interceptor, or follow one that an interceptor has suppressed.
        Pending.Tracker.LeftInterceptors();
        Pending.Expect();
        Pending.Tracker.HandedToInterceptors();
    }

    public async Task<int> SaveAsync(
        IList<IUpdateEntry> entries,
        Func<Task<int>> saveRows,
        bool async,
        CancellationToken cancellationToken
    )
    {
        CheckWrite();
        ContextTenancy.CheckSave(context, entries);
        SaveBatch? batch = null;
        try
        {
            await BeginStatementAsync(async).ConfigureAwait(false);
            await Pending.Undo.ReadResetRowsAsync(async, cancellationToken).ConfigureAwait(false);
            var collected = Pending.Collect(entries);
            if (collected.Events is [var raised, ..] && (Record?.IsAdopted ?? AmbientTransaction is not null))
                throw SaveRefusals.UnseenCommit(raised);
            batch = collected;
            Pending.Tracker.IsSaving = true;
            return await SaveBatchAsync(new(batch, saveRows, async, cancellationToken)).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            Pending.Tracker.IsSaving = false;
            Pending.Tracker.SaveFailed(wasRefused: batch is null);
            Record?.Snapshot?.Failed(error);
            if (SqliteLockAdvice.AddTo(error) is { } advised)
                throw advised;
            throw;
        }
    }

    private async Task<int> SaveBatchAsync(Save save)
    {
        var (batch, saveRows, async, cancellationToken) = save;
        using var writer = Record is null ? JoinWriters() : null;
        if (Connection is null || (batch.IsEmpty && !IsFinalSave))
        {
            var rows = await SaveRowsAloneAsync(saveRows).ConfigureAwait(false);
            if (Connection is null)
                RecordInMemory(Map(batch.Durable, batch.Rows));
            Pending.Saved(batch, null);
            dueEvents = batch.Events;
            return rows;
        }

        if (async)
            await Connection.OpenAsync(cancellationToken).ConfigureAwait(false);
        else
            Connection.Open();
        // Trilha's transaction or savepoint covers the rows too, and EF Core's would cost two round trips.
        var savepoints = context.Database.AutoSavepointsEnabled;
        context.Database.AutoSavepointsEnabled = false;
        try
        {
            return await (
                Record is null && AmbientTransaction is null
                    ? SaveInNewTransactionAsync(save)
                    : SaveInSavepointAsync(save)
            ).ConfigureAwait(false);
        }
        finally
        {
            context.Database.AutoSavepointsEnabled = savepoints;
            if (async)
                await Connection.CloseAsync().ConfigureAwait(false);
            else
                Connection.Close();
        }
    }

    /// <summary>Runs after the changes are accepted and the connection is released.</summary>
    public async Task EndSaveAsync(bool async, CancellationToken cancellationToken)
    {
        // EF Core skips the database when no row has changed. If rows are still unsaved, an interceptor has suppressed the save.
        if (dueEvents is null && !Pending.Entities.HasUnsavedRows && (Pending.HasWork() || !Pending.Tracker.IsEmpty))
        {
            var strategy = context.Database.CreateExecutionStrategy();
            if (async)
                await strategy.ExecuteAsync(SaveMessages, cancellationToken).ConfigureAwait(false);
            else
                strategy.Execute(() => Session.Completed(SaveMessages(cancellationToken)));
        }
        Pending.Tracker.IsSaving = false;
        Pending.Tracker.LeftInterceptors();
        var due = dueEvents ?? [];
        dueEvents = null;
        await PostCommitEvent.RunAsync(due, async).ConfigureAwait(false);

        Task<int> SaveMessages(CancellationToken token) => SaveAsync([], () => Task.FromResult(0), async, token);
    }

    public async Task EnqueueNowAsync(
        object message,
        object aggregate,
        EnqueueOptions? options,
        CancellationToken cancellationToken
    )
    {
        try
        {
            var described = Pending.Describe(message, aggregate, options, isImmediate: true);
            var messages = MapAndLock([described], []);
            if (Pending.FindEarlier(described) is { } earlier)
            {
                throw new InvalidOperationException(
                    $"{message.GetType().Name} would overtake the unsaved {earlier.GetType().Name} of its aggregate. Save first, or call Enqueue."
                );
            }
            if (Connection is null)
                RecordInMemory(messages);
            else
                await InOpenTransactionAsync(
                        "EnqueueNowAsync",
                        session => producer.WriteAsync(session, Record, messages, [], WriteEnd.Open),
                        cancellationToken
                    )
                    .ConfigureAwait(false);
            Pending.Dropped.ReplaceWith([described]);
        }
        catch (Exception error)
        {
            // The rows that the message describes may be written already.
            Doom(error);
            throw;
        }
    }

    public async Task<bool> CancelDelayedAsync(string delayKey, string? tenantId, CancellationToken cancellationToken)
    {
        ArgumentException.ThrowIfNullOrEmpty(delayKey);
        delayKey = Module.Qualify(delayKey);
        var tenant = MessageHeaders.RequireTenant(Module, context, tenantId);
        var wasStored = Connection is null && producer.Host.InMemoryOutbox!.CancelDelayed(Module, tenant, delayKey);
        if (Connection is not null)
        {
            await InOpenTransactionAsync(
                    "CancelDelayedAsync",
                    async session =>
                    {
                        Record?.Involve(producer, enqueues: false);
                        wasStored = await session
                            .Dialect.CancelDelayedAsync(session, Module.Schema, tenant, delayKey)
                            .ConfigureAwait(false);
                    },
                    cancellationToken
                )
                .ConfigureAwait(false);
        }
        return Pending.RemoveDelayed(tenant, delayKey) || wasStored;
    }

    /// <summary>Refuses a write that would commit apart from the handler or the unit of work that it belongs to.</summary>
    public void CheckWrite()
    {
        if (Record is { IsManaged: true } record && TransactionRecord.HasEnded(record.Transaction))
            throw TransactionRecord.EndedEarly();
        RefuseInnerScope();
        if (!AllowsSeparateTransaction)
            Delivery.RequireOwnTransaction(Record?.Transaction);
        else if (Delivery.Current?.Snapshot is { } snapshot && snapshot != Record?.Snapshot)
            snapshot.WritingSeparately();
    }

    /// <summary>EF Core would try to enlist the connection, and get an error that names no cause.</summary>
    public void RefuseInnerScope()
    {
        if (Record is not { IsManaged: true } || ScopeWatcher.Current is null)
            return;
        InvalidOperationException refusal = new(
            "A TransactionScope cannot join the transaction of a handler or of ExecuteInTransactionAsync. Call BeginTransaction on the context instead, which joins it."
        );
        Delivery.Current?.Fail(refusal);
        throw refusal;
    }

    /// <summary>On SQLite, later handlers wait until the result is disposed of.</summary>
    public SqliteWriter? JoinWriters() =>
        dialect == Dialect.Sqlite ? SqliteWriter.Join(Connection!.DbConnection) : null;

    /// <summary>Keeps the open transaction from committing, even if the application catches the error.</summary>
    public void Doom(Exception error)
    {
        if (Record is { } record && !TransactionRecord.HasEnded(record.Transaction))
            record.Doom();
        AmbientTransaction?.Rollback(error);
    }

    // EF Core only logs a failure to release or roll back its savepoint. It would then reconnect, and commit each later save by itself.
    private async Task<int> SaveRowsAloneAsync(Func<Task<int>> saveRows)
    {
        Exception? handleable = null;
        try
        {
            var rows = await saveRows().ConfigureAwait(false);
            if (!IsBroken())
                return rows;
        }
        catch (DbUpdateException error) when (error.InnerException is not DbException { IsTransient: true })
        {
            if (!IsBroken())
                throw;
            handleable = error;
        }
        throw new TrilhaException(
            "TRANSACTION_ENDED",
            "The connection broke at the end of a save, so its transaction has rolled back. Repeat the whole transaction.",
            handleable,
            isTransient: true
        );

        bool IsBroken() => Record is not null && Connection!.DbConnection.State != ConnectionState.Open;
    }

    private async Task<int> SaveInNewTransactionAsync(Save save)
    {
        if (context.Database.AutoTransactionBehavior == AutoTransactionBehavior.Never)
        {
            throw new InvalidOperationException(
                "A save with messages or events needs a transaction, but AutoTransactionBehavior is Never. Call BeginTransaction, or use WhenNeeded."
            );
        }
        using var request = ReportRequest.TryCreate(context, producer, Connection!.DbConnection);
        ReportRequest = request;
        try
        {
            return await SaveAndCommitAsync(save).ConfigureAwait(false);
        }
        catch (Exception error) when (request is not null && (request.WasRefusedWith(error) || PlanCache.IsLost(error)))
        {
            if (request.WasRefusedWith(error))
            {
                // An older backup was restored, or the role has changed. No mapper has run yet.
                SaveRoutines.Of(Connection.DbConnection, Module.Schema).OffersReport = false;
                producer.Host.Logger.SaveRepeatedWithoutReport(Module.Schema);
            }
            else
                producer.Host.Logger.SaveRepeatedUnprepared(Module.Schema);
            // Everything has rolled back, as before an execution strategy's retry.
            TrackedEntities.DiscardGeneratedValues(save.Batch.Rows);
            ReportRequest = null;
            return await SaveAndCommitAsync(save).ConfigureAwait(false);
        }
        finally
        {
            ReportRequest = null;
        }
    }

    private async Task<int> SaveAndCommitAsync(Save save)
    {
        var (batch, saveRows, async, cancellationToken) = save;
        var transaction = (OutboxTransaction)(
            async
                ? await Connection!.BeginTransactionAsync(cancellationToken).ConfigureAwait(false)
                : Connection!.BeginTransaction()
        );
        try
        {
            var rows = await saveRows().ConfigureAwait(false);
            var (session, outgoing) = (NewSession(async, cancellationToken), Map(batch.Durable, batch.Rows));
            var write =
                ReportRequest?.Report is { } report && PostgresCommit.CanSendAsSql(session.Transaction)
                    ? producer.WriteAtCommitAsync(session, transaction.Record, outgoing, batch.Events, report)
                    : producer.WriteAsync(session, transaction.Record, outgoing, batch.Events, WriteEnd.Commit);
            await write.ConfigureAwait(false);
            dueEvents = await transaction.CommitAndReleaseAsync(async, cancellationToken).ConfigureAwait(false);
            Pending.Saved(batch, transaction.Record);
            return rows;
        }
        finally
        {
            await transaction.DisposeAsync(async).ConfigureAwait(false);
        }
    }

    private async Task<int> SaveInSavepointAsync(Save save)
    {
        var (batch, saveRows, async, cancellationToken) = save;
        var (record, session) = (Record, NewSession(async, cancellationToken));
        record?.Involve(producer, enqueues: false);
        // Npgsql sends Save with the next command, but breaks the connection if the transaction is aborted. Only a managed one keeps EF Core from reconnecting then.
        if (record is { IsManaged: true, Transaction.SupportsSavepoints: true })
            record.Transaction.Save(Dialect.Savepoint);
        else
            await session.QueryAsync($"SAVEPOINT {Dialect.Savepoint}").ConfigureAwait(false);
        int rows;
        try
        {
            rows = await saveRows().ConfigureAwait(false);
            if (!batch.IsEmpty)
                await producer
                    .WriteAsync(
                        session,
                        record,
                        MapAndLock(batch.Durable, batch.Rows),
                        batch.Events,
                        WriteEnd.ReleaseSavepoint
                    )
                    .ConfigureAwait(false);
        }
        catch (Exception error)
        {
            if (DatabaseErrors.FindAborted(error) is { } aborted)
                throw aborted;
            if (session.Connection.State == ConnectionState.Open)
                await UndoAsync(session).ConfigureAwait(false);
            throw;
        }
        Pending.Saved(batch, record, CurrentSpan());
        dueEvents = [];
        return rows;
    }

    private async Task UndoAsync(Session session)
    {
        try
        {
            await (session with { CancellationToken = default })
                .QueryAsync($"ROLLBACK TO SAVEPOINT {Dialect.Savepoint};\nRELEASE SAVEPOINT {Dialect.Savepoint}")
                .ConfigureAwait(false);
        }
        catch (Exception error)
        {
            // The caller gets the save's own exception, and cannot commit rows that lack their messages.
            Doom(error);
            // A caller that handles that exception would go on, and EF Core would reconnect and commit each later save by itself.
            if (session.Connection.State != ConnectionState.Open)
                throw;
        }
    }

    private async Task InOpenTransactionAsync(
        string call,
        Func<Session, Task> work,
        CancellationToken cancellationToken
    )
    {
        // Microsoft.Data.Sqlite ignores a TransactionScope.
        if (
            Record is { } record
                ? TransactionRecord.HasEnded(record.Transaction)
                : AmbientTransaction is null || dialect == Dialect.Sqlite
        )
        {
            throw new InvalidOperationException(
                $"{call} writes at once, so it needs an open transaction. Call it inside ExecuteInTransactionAsync."
            );
        }
        CheckWrite();
        await BeginStatementAsync(async: true).ConfigureAwait(false);
        await Connection!.OpenAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            await work(NewSession(async: true, cancellationToken)).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            Record?.Snapshot?.Failed(error);
            throw;
        }
        finally
        {
            await Connection.CloseAsync().ConfigureAwait(false);
        }
    }

    private Task BeginStatementAsync(bool async) =>
        Record?.Snapshot?.AdmitStatement().BeginAsync(async) ?? Task.CompletedTask;

    private TransactionSpan? CurrentSpan()
    {
        if (Record?.Span is { } current)
            return current;
        return dialect != Dialect.Sqlite && AmbientTransaction is { } ambient ? ScopeWatcher.SpanOf(ambient) : null;
    }

    private Session NewSession(bool async, CancellationToken cancellationToken) =>
        new(dialect!, Connection!.DbConnection, Record?.Transaction, async, cancellationToken)
        {
            TimeoutSeconds = Connection.CommandTimeout,
        };

    // For a transaction that goes on, and may yet update the roots.
    private Outgoing MapAndLock(List<PendingMessage> durable, IList<IUpdateEntry> saved)
    {
        var outgoing = Map(durable, saved);
        var needsLocks = dialect == Dialect.Postgres && !IsFinalSave && outgoing.Messages.Count > 0;
        return needsLocks
            ? outgoing with
            {
                RootRows = RootRows.ToJson(durable, saved, repeats: Record?.Snapshot is not null),
            }
            : outgoing;
    }

    private Outgoing Map(List<PendingMessage> durable, IList<IUpdateEntry> saved)
    {
        var messages = durable.FindAll(each => each.Value is not AuditEntry);
        var aggregates = messages.ConvertAll(AggregateOf);
        using GeneratedValues generated = new();
        if (durable.Count > 0)
            generated.Show(saved);
        return new(
            [
                .. messages.SelectMany(
                    (each, index) => OutgoingMessage.From(Module, each.Value, aggregates[index], each.Headers!)
                ),
            ],
            [.. durable.Select(each => (each.Value as AuditEntry)?.ToRow(each.Headers!.TenantId)).OfType<AuditRow>()]
        );
    }

    private AggregateKey AggregateOf(PendingMessage message)
    {
        var aggregate = EntityKeys.Of(message);
        if (message.Source is not { } source)
            return aggregate;
        TableNames.Note(producer.Host, Module, context, source.Entry.EntityType);
        return Module.SharesSchema ? aggregate with { Type = Module.Qualify(aggregate.Type) } : aggregate;
    }

    private void RecordInMemory(Outgoing outgoing)
    {
        foreach (var message in outgoing.Messages)
        {
            if (message.Headers.DelayKey is { } key)
                producer.Host.InMemoryOutbox!.CancelDelayed(Module, message.Headers.TenantId, key);
            producer.Host.InMemoryOutbox!.Add(Module, [message]);
        }
    }

    private sealed record Save(SaveBatch Batch, Func<Task<int>> SaveRows, bool Async, CancellationToken Token);
}
