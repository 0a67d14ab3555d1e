using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>The transaction of a delivery or of ExecuteInTransactionAsync: Trilha begins it, saves at its end, and commits it.</summary>
internal static class ManagedTransaction
{
    private const int FinalSavesMax = 8;

    /// <param name="outbox">The context's outbox.</param>
    /// <param name="retry">Whether the context's execution strategy applies. A delivery is retried by the relay, in a new scope.</param>
    /// <param name="work">Gets the transaction's record, if it has one.</param>
    /// <param name="cancellationToken">Cancels everything before the commit.</param>
    public static async Task RunAsync(
        ContextOutbox outbox,
        bool retry,
        Func<TransactionRecord?, Task> work,
        CancellationToken cancellationToken
    )
    {
        outbox.CheckWrite();
        var isNested = outbox.Record is not null || outbox.AmbientTransaction is not null;
        if (isNested && !retry)
        {
            throw new InvalidOperationException(
                "The context already has a transaction when its delivery begins. Register it as scoped, and begin no transaction in middleware."
            );
        }
        if (isNested || outbox.Connection is null)
        {
            await JoinAsync(outbox, work, cancellationToken).ConfigureAwait(false);
            return;
        }

        // The facade would build the services of migrations too.
        var strategy = outbox.Context.GetService<IExecutionStrategyFactory>().Create();
        var checkpoint = retry && strategy.RetriesOnFailure ? new TrackerCheckpoint(outbox) : null;
        var due = await (
            retry
                ? strategy.ExecuteAsync(token => AttemptAsync(outbox, null, checkpoint, work, token), cancellationToken)
                : AttemptAsync(outbox, new(outbox.Context, strategy.RetriesOnFailure), null, work, cancellationToken)
        ).ConfigureAwait(false);
        await PostCommitEvent.RunAsync(due, async: true).ConfigureAwait(false);
    }

    private static async Task<IReadOnlyList<PostCommitEvent>> AttemptAsync(
        ContextOutbox outbox,
        SingleAttempt? ofDelivery,
        TrackerCheckpoint? checkpoint,
        Func<TransactionRecord?, Task> work,
        CancellationToken cancellationToken
    )
    {
        cancellationToken.ThrowIfCancellationRequested();
        var isDelivery = ofDelivery is not null;
        var level = isDelivery ? Delivery.Current!.Level : outbox.Module.IsolationLevel;
        ofDelivery?.Begin();
        checkpoint?.BeginAttempt();
        OutboxTransaction transaction;
        using (var writer = outbox.JoinWriters())
        {
            if (isDelivery && writer is not null)
                await writer.WaitForEarlierAsync(cancellationToken).ConfigureAwait(false);
            transaction = (OutboxTransaction)
                await outbox.Connection!.BeginTransactionAsync(level, cancellationToken).ConfigureAwait(false);
        }
        await using var ending = transaction.ConfigureAwait(false);
        transaction.Record.IsManaged = true;
        transaction.Record.SharesConnection = ContextLink.Of(outbox.Context).SharesConnection;
        // An interceptor has got the transaction, and may have set a role in it.
        transaction.Record.IsPrivate =
            isDelivery && !transaction.Record.HasInterceptor && !transaction.Record.SharesConnection;
        transaction.Record.Involve(outbox.Pending.Producer, enqueues: false);
        try
        {
            await work(transaction.Record).ConfigureAwait(false);
            outbox.IsFinalSave = true;
            await SaveAsync(outbox, cancellationToken).ConfigureAwait(false);
            transaction.Record.Snapshot?.Finish();
            transaction.Record.Snapshot = null;
            checkpoint?.CheckAttempt();
            return await transaction.CommitAndReleaseAsync(async: true, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            checkpoint?.Failure = error;
            outbox.Pending.Tracker.ManagedWorkFailed();
            throw;
        }
        finally
        {
            outbox.IsFinalSave = false;
            transaction.Record.IsManaged = false;
        }
    }

    private static async Task JoinAsync(
        ContextOutbox outbox,
        Func<TransactionRecord?, Task> work,
        CancellationToken cancellationToken
    )
    {
        var record = outbox.Record;
        var wasManaged = record?.IsManaged == true;
        record?.IsManaged = true;
        try
        {
            await work(record).ConfigureAwait(false);
            await SaveAsync(outbox, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            outbox.Doom(error);
            outbox.Pending.Tracker.ManagedWorkFailed();
            throw;
        }
        finally
        {
            record?.IsManaged = wasManaged;
        }
    }

    private static async Task SaveAsync(ContextOutbox outbox, CancellationToken cancellationToken)
    {
        var (context, pending) = (outbox.Context, outbox.Pending);
        context.SavedChanges += NoteAcceptance;
        try
        {
            // A dispatcher that runs after a save may add or change rows, and add messages.
            HashSet<IUpdateEntry> leftBefore = [];
            for (var saves = 0; saves < FinalSavesMax; saves++)
            {
                var written = await context.SaveChangesAsync(cancellationToken).ConfigureAwait(false);
                // An override that accepts changes only after the commit has written its rows, and must not repeat them.
                if (pending.AwaitsAcceptance || !context.ChangeTracker.HasChanges())
                    return;
                HashSet<IUpdateEntry> left = [.. pending.Entities.All.Where(EntityChange.IsWritten)];
                // Code that changes the same entities after every save, as to decrypt them, would never finish.
                if (written > 0 && left.Count > 0 && left.SetEquals(leftBefore) && !pending.HasWork())
                {
                    pending.Producer.Host.Logger.ChangedAfterEverySave(left.First().EntityType.ClrType.Name);
                    return;
                }
                leftBefore = left;
            }
        }
        finally
        {
            context.SavedChanges -= NoteAcceptance;
        }
        if (pending.Entities.All.FirstOrDefault(EntityChange.IsWritten) is { } unsaved)
        {
            throw new InvalidOperationException(
                $"SaveChangesAsync left a {unsaved.EntityType.ClrType.Name} unsaved, so the transaction cannot commit. "
                    + "Check for an override or interceptor that suppresses the save, or that adds entities after every save."
            );
        }

        void NoteAcceptance(object? sender, SavedChangesEventArgs save) =>
            pending.AwaitsAcceptance = !save.AcceptAllChangesOnSuccess;
    }

    /// <summary>While it runs, EF Core suspends the context's own strategy, which would refuse a transaction that it did not begin.</summary>
    private sealed class SingleAttempt(DbContext context, bool buffersQueries)
        : ExecutionStrategy(context, 0, TimeSpan.Zero)
    {
        // EF Core buffers results for a strategy that retries, and code that runs one query inside another depends on that.
        public override bool RetriesOnFailure => buffersQueries;

        /// <summary>It runs for the rest of the calling asynchronous method.</summary>
        public void Begin() => Current ??= this;

        protected override bool ShouldRetryOn(Exception exception) => false;
    }
}
