using Trilha.Tests;

namespace Tests;

public class TransactionTests : Scenario
{
    [Fact]
    public async Task An_event_follows_the_commit_of_an_implicit_transaction()
    {
        await SaveAsync(Db(), "a");
        Assert.Equal(["a saw 1"], Events);
    }

    [Fact]
    public async Task The_events_of_several_saves_follow_the_commit_of_an_explicit_transaction()
    {
        var db = Db();
        using var transaction = db.Database.BeginTransaction();
        await SaveAsync(db, "a");
        await db.ExecuteInTransactionAsync(_ => SaveAsync(db, "b"));
        Assert.Equal((0, ""), (Events.Count, Messages));
        await transaction.CommitAsync();
        Assert.Equal(["a saw 2", "b saw 2"], Events);
    }

    [Fact]
    public async Task Two_contexts_in_one_request_commit_and_roll_back_separately()
    {
        var (kept, undone) = (Db(), Db());
        using var first = kept.Database.BeginTransaction();
        using var second = undone.Database.BeginTransaction();
        await SaveAsync(undone, "undone");
        await SaveAsync(kept, "kept");
        await first.CommitAsync();
        await second.RollbackAsync();
        Assert.Equal(("kept", "kept saw 1"), (Messages, Events.Single()));
    }

    [Fact]
    public async Task A_rollback_to_a_savepoint_drops_only_its_own_events_and_messages()
    {
        var db = Db();
        using var transaction = db.Database.BeginTransaction();
        await SaveAsync(db, "kept");
        await transaction.CreateSavepointAsync("before");
        await SaveAsync(db, "undone");
        await transaction.RollbackToSavepointAsync("before");
        await transaction.CommitAsync();
        Assert.Equal(("kept", "kept saw 1"), (Messages, Events.Single()));
    }

    [Fact]
    public async Task A_cancellation_before_the_commit_leaves_nothing()
    {
        var (db, cancellation) = (Db(), Own(new CancellationTokenSource()));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
            db.ExecuteInTransactionAsync(
                async _ =>
                {
                    await SaveAsync(db, "a");
                    await cancellation.CancelAsync();
                },
                cancellation.Token
            )
        );
        Assert.Equal((0, "", 0), (Count("approval_requests"), Messages, Events.Count));
    }

    [Theory]
    [InlineData(Cut.BeforeCommit, 0)]
    [InlineData(Cut.AfterCommit, 1)]
    public async Task An_uncertain_commit_is_resolved_and_its_event_follows_the_result(Cut cut, int stored)
    {
        var proxy = Own(new PostgresProxy(Database.ConnectionString));
        Database = Database.With(proxy.Settings);
        proxy.CutNext(cut);
        var error = await Record.ExceptionAsync(() => SaveAsync(Db(), "a"));
        Assert.True(proxy.HasCut);
        Assert.Equal(
            (stored == 1, stored, stored, stored),
            (error is null, Count("approval_requests"), Count("outbox_purchasing.outbox_message"), Events.Count)
        );
    }
}
