using System.Data;
using System.Data.Common;
using System.Runtime.CompilerServices;

namespace Trilha;

internal enum TransactionStatus
{
    Open,

    /// <summary>Work that had joined failed or rolled back, so the transaction can only roll back.</summary>
    Doomed,

    Committed,
    RolledBack,

    /// <summary>It ended where Trilha could not see the result.</summary>
    Unknown,
}

/// <summary>What Trilha knows of one physical transaction. All contexts that share the transaction share its record.</summary>
/// <remarks>
/// A save with events stores a new number, the mark, where ROLLBACK TO restores it, and remembers the previous one. The mark at the commit thus leads to
/// exactly the saves that survived, whoever made the savepoints. Marks are unique in the process, so one that an earlier transaction left leads nowhere.
/// </remarks>
internal sealed class TransactionRecord
{
    // By connection, because Npgsql gives one transaction object to every user of a pooled session.
    private static readonly ConditionalWeakTable<DbConnection, TransactionRecord> Records = [];
    private static long lastMark;

    private readonly Dialect dialect;
    private readonly DbConnection connection;
    private readonly Dictionary<long, MarkedSave> marked = [];
    private readonly List<PostCommitEvent> unmarked = [];
    private readonly HashSet<Producer> enqueuers = [];
    private readonly List<TransactionSpan> spans = [new()];
    private string? schema; // null while Trilha has done nothing in the transaction
    private TransactionState? state;
    private FinalWrite? finalWrite;
    private LateInboxRow? lateRow;
    private int sharers;

    private TransactionRecord(Dialect dialect, DbConnection connection, DbTransaction transaction, bool adopted)
    {
        this.dialect = dialect;
        this.connection = connection;
        IsAdopted = adopted;
        Transaction = transaction;
        Records.AddOrUpdate(connection, this);
    }

    /// <summary>Raised at a savepoint and at a rollback, while <see cref="Span"/> is still the span that ends.</summary>
    public event Action? SpanEnding;

    /// <summary>The current span, or null after the transaction's end.</summary>
    public TransactionSpan? Span => IsActive ? spans[^1] : null;

    public Dialect Dialect => dialect;
    public DbTransaction Transaction { get; }

    /// <summary>Whether code without Trilha began it, and so may commit it unseen.</summary>
    public bool IsAdopted { get; }
    public TransactionStatus Status { get; private set; }
    public bool IsActive => Status is TransactionStatus.Open or TransactionStatus.Doomed;

    /// <summary>Whether a delivery or ExecuteInTransactionAsync is running in it. The application's own transactions then join.</summary>
    public bool IsManaged
    {
        get => field && IsActive;
        set;
    }

    /// <summary>Whether all its statements see the database as of the first.</summary>
    public bool HasSnapshot =>
        dialect == Dialect.Postgres
        && Transaction.IsolationLevel
            is IsolationLevel.RepeatableRead
                or IsolationLevel.Snapshot
                or IsolationLevel.Serializable;

    /// <summary>Set while handlers run in such a transaction, until its last save.</summary>
    public HandlerSnapshot? Snapshot
    {
        get => IsActive ? field : null;
        set;
    }

    public bool HasEnqueued => enqueuers.Count > 0;

    /// <summary>The application's transactions that have joined and not ended, outermost first.</summary>
    public List<object> Joined { get; } = [];

    public int? TimeoutSeconds { get; set; }

    /// <summary>Whether an interceptor of the application takes part in its commit.</summary>
    public bool HasInterceptor { get; set; }

    /// <summary>Whether the application had created or taken its context's connection when it began.</summary>
    public bool SharesConnection { get; set; }

    /// <summary>Whether it is known that no code of the application can use its connection unseen.</summary>
    public bool IsPrivate { get; set; }

    /// <summary>Whether its connection was broken when it rolled back.</summary>
    public bool HasLostConnection { get; private set; }

    public static TransactionRecord Begin(Dialect dialect, DbConnection connection, DbTransaction transaction) =>
        new(dialect, connection, transaction, adopted: false);

    /// <summary>Returns the record of a transaction that other code began. Call <see cref="Leave"/> afterwards.</summary>
    public static TransactionRecord Share(Dialect dialect, DbConnection connection, DbTransaction transaction)
    {
        var record = Find(connection, transaction) ?? new(dialect, connection, transaction, adopted: true);
        record.sharers++;
        return record;
    }

    public static TransactionRecord? Find(DbConnection connection, DbTransaction transaction) =>
        Records.TryGetValue(connection, out var record) && record.IsActive && record.Transaction == transaction
            ? record
            : null;

    public static long NewMark() => Interlocked.Increment(ref lastMark);

    /// <summary>ADO.NET has no such property: Microsoft.Data.Sqlite forgets the connection, and Npgsql refuses to give the isolation level.</summary>
    public static bool HasEnded(DbTransaction transaction)
    {
        try
        {
            _ = transaction.IsolationLevel;
            return transaction.Connection is null;
        }
        catch (InvalidOperationException)
        {
            return true;
        }
    }

    public static TrilhaException EndedEarly() =>
        new(
            "TRANSACTION_ENDED",
            "The transaction ended before its work did: its connection broke and the error was caught, or code committed or rolled it back directly. "
                + "Let such errors propagate, and leave the commit to Trilha."
        );

    public Session Session(bool async, CancellationToken cancellationToken) =>
        new(dialect, connection, Transaction, async, cancellationToken) { TimeoutSeconds = TimeoutSeconds };

    /// <summary>From now on the commit is verified.</summary>
    public void Involve(Producer producer, bool enqueues)
    {
        schema ??= producer.Module.Schema;
        if (enqueues)
            enqueuers.Add(producer);
    }

    /// <summary>Takes the state that a statement returned, and the events of the mark that it set. Events without a mark end only with the whole transaction.</summary>
    public void Wrote(TransactionState returned, long? mark, IReadOnlyList<PostCommitEvent> events)
    {
        state = returned;
        if (mark is { } number)
            marked[number] = new(returned.Mark, events, spans[^1]);
        else
            unmarked.AddRange(events);
    }

    /// <summary>Takes a write that <see cref="CommitAsync"/> will send. No other code may get the chance to commit.</summary>
    public void WriteAtCommit(FinalWrite write, IReadOnlyList<PostCommitEvent> events)
    {
        finalWrite = write;
        Wrote(write.Report.State, mark: null, events);
    }

    /// <summary>Takes the inbox's row, which <see cref="CommitAsync"/> will send. Call it before the transaction's first statement.</summary>
    public void WriteAtCommit(LateInboxRow row)
    {
        lateRow = row;
        state = new(Mark: 0, Id: null, row.Backend.ServerStart);
    }

    public void Doom()
    {
        if (IsActive)
            Status = TransactionStatus.Doomed;
    }

    /// <summary>Commits, and returns the events that are due. Once COMMIT is sent, only a final write can be cancelled.</summary>
    public async Task<IReadOnlyList<PostCommitEvent>> CommitAsync(bool async, CancellationToken cancellationToken)
    {
        if (Status == TransactionStatus.Doomed || Joined.Count > 0)
        {
            throw new TrilhaException(
                "TRANSACTION_DOOMED",
                "An enqueue failed, or an inner transaction failed or was never committed, so the whole transaction rolls back. Use a savepoint for work that may fail."
            );
        }
        if (schema is null || !IsActive || HasEnded(Transaction))
        {
            if ((IsManaged && schema is not null) || finalWrite is not null)
                throw EndedEarly();
            if (async)
                await Transaction.CommitAsync(cancellationToken).ConfigureAwait(false);
            else
                Transaction.Commit();
            Status = TransactionStatus.Committed;
            return [];
        }

        cancellationToken.ThrowIfCancellationRequested();
        var session = Session(async, CancellationToken.None);
        // The owner of an adopted transaction may have begun another one on the same object.
        if (state is null || IsAdopted || marked.Count > 0)
            state = await dialect.ReadStateAsync(session).ConfigureAwait(false);
        var due = SurvivingEvents(state.Mark);
        try
        {
            await (
                lateRow is null && finalWrite is null
                    ? dialect.CommitAsync(session, schema, state)
                    : PostgresCommit.RunAsync(session, schema, state, finalWrite, lateRow, hasEvents: due.Count > 0)
            ).ConfigureAwait(false);
            Status = TransactionStatus.Committed;
        }
        catch (TrilhaException error) when (error.Code == "COMMIT_UNKNOWN")
        {
            EndUnseen();
            ForgetEvents();
            throw;
        }
        catch when (HasEnded(Transaction))
        {
            RolledBack();
            throw;
        }
        finally
        {
            finalWrite?.Leases?.End(Status == TransactionStatus.Committed);
        }
        foreach (var producer in enqueuers)
        {
            producer.Host.UsedDatabases.Note(producer.Module.Schema, connection);
            if (enqueuers.Count > 1 || finalWrite?.Leases?.CoverAll != true)
                producer.Host.Relay?.Wake(producer.Module, connection);
        }
        finalWrite?.Committed();
        return due;
    }

    /// <summary>Releases the locks of a transaction whose handler hangs. That handler can write nothing more.</summary>
    public Task AbortAsync(Task handler)
    {
        Doom();
        return dialect.AbortAsync(
            Session(async: true, CancellationToken.None),
            state! with
            {
                Backend = lateRow?.Backend,
            },
            handler
        );
    }

    public void RolledBack()
    {
        if (!IsActive)
            return;
        foreach (var span in spans)
            span.Outcome = SpanOutcome.RolledBack;
        SpanEnding?.Invoke();
        Status = TransactionStatus.RolledBack;
        HasLostConnection = connection.State != ConnectionState.Open;
    }

    public void SavepointCreated(string name)
    {
        SpanEnding?.Invoke();
        spans.Add(new() { Savepoint = name });
    }

    public void RolledBackTo(string savepoint)
    {
        var undone = SpansSince(savepoint);
        foreach (var span in undone)
        {
            span.Outcome = SpanOutcome.RolledBackToSavepoint;
            span.Savepoint = null;
        }
        // The savepoint outlives a rollback to it. One that was created unseen stays unknown, because it may be replaced unseen.
        if (undone.Count > 0)
            SavepointCreated(savepoint);
    }

    public void SavepointReleased(string name)
    {
        foreach (var span in SpansSince(name))
            span.Savepoint = null;
    }

    public void ForgetSavepoints(string name)
    {
        foreach (var span in spans.Where(span => BeginsAt(span, name)))
            span.Savepoint = null;
    }

    /// <summary>Call it before disposing the transaction, which rolls back unless someone has ended it directly.</summary>
    public void End()
    {
        if (IsActive && connection.State == ConnectionState.Open && HasEnded(Transaction))
            EndUnseen();
        RolledBack();
    }

    public void Leave()
    {
        if (--sharers == 0 && IsAdopted)
            EndUnseen();
    }

    public void EndUnseen()
    {
        if (IsActive)
            Status = TransactionStatus.Unknown;
    }

    /// <summary>After other code has ended the transaction, asks the database whether that was a commit, and returns the events that are due, once.</summary>
    public async Task<IReadOnlyList<PostCommitEvent>> TakeEventsOfUnseenCommitAsync(bool async)
    {
        if (Status != TransactionStatus.Unknown || marked.Count + unmarked.Count == 0 || !HasEnded(Transaction))
            return [];
        try
        {
            var outside = Session(async, CancellationToken.None) with { Transaction = null };
            // SQLite's mark outlives a commit. PostgreSQL's ends with it, so there only the savepoints that Trilha saw count.
            if (dialect == Dialect.Sqlite)
                return SurvivingEvents((await dialect.ReadStateAsync(outside).ConfigureAwait(false)).Mark);
            var last = marked.Where(save => save.Value.Span.Outcome == SpanOutcome.Intact).Max(save => (long?)save.Key);
            return await PostgresCommit.HasCommittedAsync(outside, state!).ConfigureAwait(false)
                ? SurvivingEvents(last ?? 0)
                : [];
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // This runs in Dispose, which must not throw.
            marked
                .Values.SelectMany(save => save.Events)
                .Concat(unmarked)
                .First()
                .Producer.Host.Logger.OutcomeUnknown(error);
            return [];
        }
        finally
        {
            ForgetEvents();
        }
    }

    private void ForgetEvents()
    {
        marked.Clear();
        unmarked.Clear();
    }

    private List<PostCommitEvent> SurvivingEvents(long mark)
    {
        Stack<IReadOnlyList<PostCommitEvent>> saves = [];
        for (; marked.TryGetValue(mark, out var save); mark = save.Previous)
            saves.Push(save.Events);
        return [.. saves.SelectMany(events => events), .. unmarked];
    }

    // SQLite ignores case even in a quoted name.
    private bool BeginsAt(TransactionSpan span, string savepoint) =>
        savepoint.Equals(
            span.Savepoint,
            dialect == Dialect.Sqlite ? StringComparison.OrdinalIgnoreCase : StringComparison.Ordinal
        );

    // Empty for a savepoint that Trilha did not see.
    private List<TransactionSpan> SpansSince(string savepoint)
    {
        var first = spans.FindLastIndex(span => BeginsAt(span, savepoint));
        return first < 0 ? [] : spans[first..];
    }

    private sealed record MarkedSave(long Previous, IReadOnlyList<PostCommitEvent> Events, TransactionSpan Span);
}
