using System.Data.Common;
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha.Simulation.Tests;

/// <summary>One random unit of work. It records which writes a commit must store, and what its call reported.</summary>
public sealed class Operation(string name, BankDb db, Dice dice, Action<Note> record)
{
    private const int DepthMax = 2;

    private readonly List<Write> writes = [];
    private readonly List<string> steps = [];
    private int tokens;

    public async Task RunAsync()
    {
        var error = await Record.ExceptionAsync(() =>
            dice.Next(3) switch
            {
                // SQLite reuses the keys of a rolled-back save, which breaks EF Core's retry of the same entities. So the whole operation is repeated.
                0 when db.Database.IsSqlite() => db.Database.CreateExecutionStrategy().ExecuteAsync(PlainSaveAsync),
                0 => PlainSaveAsync(),
                1 => db.Database.CreateExecutionStrategy().ExecuteAsync(ExplicitTransactionAsync),
                _ => db.ExecuteInTransactionAsync(_ => ManagedWorkAsync()),
            }
        );
        var outcome = error switch
        {
            null => Fact.Committed,
            TrilhaException { Code: "COMMIT_UNKNOWN" } => Fact.Unknown,
            _ => IsExplained(error) ? Fact.Failed : Fact.UnexpectedError,
        };
        record(
            new(
                outcome,
                name,
                $"[{string.Join(", ", steps)}] {(outcome == Fact.UnexpectedError ? error : error?.Message)}"
            )
        );
    }

    private static bool IsExplained(Exception? error) =>
        error is not null
        && (
            error
                is PlannedFailure
                    or DbUpdateConcurrencyException
                    or DbException { IsTransient: true }
                    or DbException { SqlState: "25P02" }
                    or SqliteException { SqliteErrorCode: SQLitePCL.raw.SQLITE_BUSY }
                    or TrilhaException { Code: "TRANSACTION_DOOMED" or "TRANSACTION_ENDED" }
            || IsExplained(error.InnerException)
        );

    private void BeginAttempt(string kind)
    {
        steps.Add(kind);
        writes.Clear();
    }

    private void Committing() => record(new(Fact.Committing, name, Writes: [.. writes]));

    private Task SaveAsync() => dice.Either(() => db.SaveChanges(), () => db.SaveChangesAsync());

    private async Task PlainSaveAsync()
    {
        BeginAttempt("SaveChanges");
        db.ChangeTracker.Clear();
        await ChangeAsync();
        Committing();
        await SaveAsync();
    }

    private async Task ExplicitTransactionAsync()
    {
        BeginAttempt("BeginTransaction");
        db.ChangeTracker.Clear();
        await using var transaction = dice.OneIn(2)
            ? db.Database.BeginTransaction()
            : await db.Database.BeginTransactionAsync();
        await StepsAsync(transaction, 0);
        if (dice.OneIn(6))
        {
            if (dice.OneIn(2))
                await dice.Either(transaction.Rollback, () => transaction.RollbackAsync());
            throw new PlannedFailure();
        }
        Committing();
        await dice.Either(transaction.Commit, () => transaction.CommitAsync());
    }

    private async Task ManagedWorkAsync()
    {
        BeginAttempt("ExecuteInTransactionAsync");
        await using var inner = dice.OneIn(3) ? await db.Database.BeginTransactionAsync() : null;
        await StepsAsync(inner ?? db.Database.CurrentTransaction!, 0);
        if (dice.OneIn(2))
            await ChangeAsync(); // Trilha saves these
        if (dice.OneIn(6))
            throw dice.OneIn(2) ? new PlannedFailure() : new TransientFailure();
        if (inner is not null && dice.OneIn(5))
            writes.Clear(); // without the inner commit, nothing may be stored
        else
            inner?.Commit();
        Committing();
    }

    private async Task StepsAsync(IDbContextTransaction transaction, int depth)
    {
        for (var left = 1 + dice.Next(depth == 0 ? 3 : 2); left > 0; left--)
        {
            await (
                dice.Next(20) switch
                {
                    0 => Step("swallowed error", SwallowErrorAsync),
                    1 or 2 => Step("failed save", FailSaveAsync),
                    3 or 4 => Step("EnqueueNowAsync", EnqueueAtOnceAsync),
                    5 => Step("nested work", () => db.ExecuteInTransactionAsync(_ => ChangeAsync())),
                    < 12 when depth < DepthMax => Step("savepoint", () => SavepointAsync(transaction, depth)),
                    _ => Step("save", ChangeAndSaveAsync),
                }
            );
        }

        Task Step(string kind, Func<Task> run)
        {
            steps.Add(kind);
            return run();
        }
    }

    private async Task SavepointAsync(IDbContextTransaction transaction, int depth)
    {
        var (point, kept) = ($"point{depth}", writes.Count);
        await Call($"SAVEPOINT {point}", transaction.CreateSavepoint, transaction.CreateSavepointAsync);
        await StepsAsync(transaction, depth + 1);
        if (dice.OneIn(2))
        {
            steps.Add($"back to {point}");
            await Call(
                $"ROLLBACK TO SAVEPOINT {point}",
                transaction.RollbackToSavepoint,
                transaction.RollbackToSavepointAsync
            );
            Undo(kept, Fact.SavepointUndone);
        }
        if (dice.OneIn(2))
            await Call($"RELEASE SAVEPOINT {point}", transaction.ReleaseSavepoint, transaction.ReleaseSavepointAsync);

        Task Call(string sql, Action<string> sync, Func<string, CancellationToken, Task> async) =>
            dice.OneIn(2)
                ? db.Database.ExecuteSqlRawAsync(sql)
                : dice.Either(() => sync(point), () => async(point, default));
    }

    // PostgreSQL aborts the transaction, unless a savepoint is rolled back next.
    private async Task SwallowErrorAsync()
    {
        try
        {
            await db.Database.ExecuteSqlRawAsync("SELECT no_such_column");
        }
        catch (DbException error) when (!error.IsTransient) { }
    }

    private async Task FailSaveAsync()
    {
        var kept = writes.Count;
        await ChangeAsync();
        (await PickAccountAsync()).Events.Add(new Unmappable());
        db.Database.AutoSavepointsEnabled = dice.OneIn(2);
        try
        {
            await SaveAsync();
            Assert.Fail("A save succeeded although its mapper throws.");
        }
        catch (PlannedFailure)
        {
            Undo(kept, Fact.SaveFailed);
        }
    }

    private async Task EnqueueAtOnceAsync()
    {
        var account = await PickAccountAsync();
        var posted = Post(account, hasEvent: false);
        await SaveAsync();
        await db.EnqueueNowAsync(posted, account);
    }

    private async Task ChangeAndSaveAsync()
    {
        await ChangeAsync();
        await SaveAsync();
    }

    private async Task ChangeAsync()
    {
        var account = await PickAccountAsync();
        if (dice.OneIn(4))
            db.Enqueue(Post(account, hasEvent: false), account);
        else
            account.Events.Add(Post(account, hasEvent: true));
        if (dice.OneIn(4))
            await ChangeAsync();
    }

    private async Task<Account> PickAccountAsync()
    {
        if (dice.OneIn(3) && db.Accounts.Local.FirstOrDefault() is { } again)
            return again;
        return dice.OneIn(6)
            ? db.Add(new Account()).Entity
            : (await db.Accounts.FindAsync(1 + dice.Next(BankDb.SharedAccounts)))!;
    }

    private Posted Post(Account account, bool hasEvent)
    {
        var token = $"{name}/{++tokens}";
        db.Add(
            new Entry
            {
                Account = account,
                Version = ++account.Version,
                Token = token,
            }
        );
        writes.Add(new(token, hasEvent));
        return new(token);
    }

    private void Undo(int kept, Fact why)
    {
        writes.RemoveRange(kept, writes.Count - kept);
        db.ChangeTracker.Clear();
        record(new(why, name));
    }
}
