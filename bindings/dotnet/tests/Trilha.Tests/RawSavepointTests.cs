using System.Data.Common;
using Microsoft.EntityFrameworkCore.Diagnostics;
using static Trilha.Tests.EventStateTests;

namespace Trilha.Tests;

/// <summary>How unsaved events follow the savepoints of an application's own SQL.</summary>
public class RawSavepointTests
{
    [Theory]
    [InlineData(Store.Sqlite, "SAVEPOINT mine", "ROLLBACK TO mine", true)]
    [InlineData(Store.Sqlite, "savepoint Mine;", "-- it's undone\nrollback transaction to savepoint MINE", true)]
    [InlineData(Store.Postgres, "SELECT 1; SAVEPOINT \"A b\"", "ROLLBACK TO \"A b\"; RELEASE \"A b\";", true)]
    [InlineData(Store.Postgres, "SAVEPOINT a", "SAVEPOINT a; RELEASE a; ROLLBACK TO a", true)]
    [InlineData(Store.Postgres, "SAVEPOINT a", "SAVEPOINT a; ROLLBACK TO a", false)]
    [InlineData(Store.Postgres, "SAVEPOINT a", "SELECT $x$; ROLLBACK TO a;$x$, E'\\'; ROLLBACK TO a;'", false)]
    [InlineData(Store.Sqlite, "SAVEPOINT a", "SELECT '; ROLLBACK TO a;' /*; ROLLBACK TO a; */", false)]
    public async Task An_unsaved_event_follows_a_savepoint_in_raw_SQL(
        Store store,
        string begin,
        string end,
        bool undoes
    )
    {
        await using App app = new(store);
        var (db, order) = await StoredOrder(app);
        await using var transaction = await db.Database.BeginTransactionAsync();
        db.Database.ExecuteSqlRaw(begin);
        Approve(order);
        await db.Database.ExecuteSqlRawAsync(end);
        order.Name = "later";
        await db.SaveChangesAsync();
        await transaction.CommitAsync();
        Assert.Equal(undoes ? [] : ["approved"], app.Messages);
        Assert.False(app.Logged("Warning"));
    }

    [Theory, EveryCase]
    public async Task A_savepoint_of_failed_SQL_is_not_taken_for_an_earlier_one(Store store)
    {
        await using App app = new(store);
        var (db, order) = await StoredOrder(app);
        await using var transaction = await db.Database.BeginTransactionAsync();
        db.Database.ExecuteSqlRaw("SAVEPOINT a");
        Approve(order);
        await Assert.ThrowsAnyAsync<DbException>(() =>
            db.Database.ExecuteSqlRawAsync("SAVEPOINT a; SELECT no_such_column")
        );
        db.Database.ExecuteSqlRaw("ROLLBACK TO a");
        order.Name = "later";
        await db.SaveChangesAsync();
        await transaction.CommitAsync();
        Assert.Equal(["approved"], app.Messages);
    }

    [Theory, EveryCase]
    public async Task A_savepoint_of_cancelled_SQL_is_not_taken_for_an_earlier_one(Store store)
    {
        await using App app = new(store) { Options = options => options.AddInterceptors(new CancelsAfterRunning()) };
        var (db, order) = await StoredOrder(app);
        await using var transaction = await db.Database.BeginTransactionAsync();
        db.Database.ExecuteSqlRaw("SAVEPOINT a");
        Approve(order);
        Assert.Throws<OperationCanceledException>(() => db.Database.ExecuteSqlRaw(CancelsAfterRunning.Sql));
        db.Database.ExecuteSqlRaw("ROLLBACK TO a");
        order.Name = "later";
        await db.SaveChangesAsync();
        await transaction.CommitAsync();
        Assert.Equal(["approved"], app.Messages);
    }

    [Theory, EveryCase]
    public async Task A_failed_release_keeps_its_savepoint_known(Store store)
    {
        await using App app = new(store);
        var (db, order) = await StoredOrder(app);
        await using var transaction = await db.Database.BeginTransactionAsync();
        db.Database.ExecuteSqlRaw("SAVEPOINT a");
        Approve(order);
        Assert.ThrowsAny<DbException>(() => db.Database.ExecuteSqlRaw("SELECT no_such_column; RELEASE a"));
        db.Database.ExecuteSqlRaw("ROLLBACK TO a");
        order.Name = "failed";
        await db.SaveChangesAsync();
        await transaction.CommitAsync();
        Assert.Empty(app.Messages);
    }

    [Fact]
    public async Task SQLite_savepoint_names_ignore_case()
    {
        await using App app = new(Store.Sqlite);
        var (db, order) = await StoredOrder(app);
        await using var transaction = await db.Database.BeginTransactionAsync();
        transaction.CreateSavepoint("BeforeApproval");
        Approve(order);
        db.Database.ExecuteSqlRaw("ROLLBACK TO BeforeApproval");
        order.Name = "failed";
        await db.SaveChangesAsync();
        await transaction.CommitAsync();
        Assert.Empty(app.Messages);
    }

    [Theory, EveryCase]
    public async Task A_raw_savepoint_is_followed_in_a_joined_transaction(Store store)
    {
        await using App app = new(store);
        var (db, order) = await StoredOrder(app);
        await db.ExecuteInTransactionAsync(async token =>
        {
            await using var inner = await db.Database.BeginTransactionAsync(token);
            db.Database.ExecuteSqlRaw("SAVEPOINT a");
            Approve(order);
            db.Database.ExecuteSqlRaw("ROLLBACK TO a");
            order.Name = "failed";
            await inner.CommitAsync(token);
        });
        Assert.Equal(["failed"], app.Orders);
        Assert.Empty(app.Messages);
    }

    [Theory, EveryCase]
    public async Task An_event_from_before_a_raw_savepoint_survives_its_rollback(Store store)
    {
        await using App app = new(store);
        var (db, order) = await StoredOrder(app);
        await db.ExecuteInTransactionAsync(async token =>
        {
            Approve(order);
            await db.Database.ExecuteSqlRawAsync("SAVEPOINT a; SELECT 1; ROLLBACK TO a; RELEASE a", token);
        });
        app.AssertSaved("approved");
        Assert.False(app.Logged("Warning"));
    }

    private sealed class CancelsAfterRunning : DbCommandInterceptor
    {
        public const string Sql = "SAVEPOINT a; SELECT 1";

        public override InterceptionResult<int> NonQueryExecuting(
            DbCommand command,
            CommandEventData eventData,
            InterceptionResult<int> result
        )
        {
            if (command.CommandText != Sql)
                return result;
            command.ExecuteNonQuery();
            throw new OperationCanceledException();
        }
    }
}
