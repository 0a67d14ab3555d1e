using System.Data.Common;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Trilha.Specification.Tests;

/// <summary>This suite never saves, so its message is written just before each commit.</summary>
public abstract class TransactionInterception<TSetup>(TransactionInterception<TSetup>.Data fixture)
    : TransactionInterceptionTestBase(fixture),
        IClassFixture<TransactionInterception<TSetup>.Data>
    where TSetup : Setup, new()
{
    private static readonly TSetup Setup = new();

    public override async Task Intercept_Commit(bool async)
    {
        var messages = ((SuiteStore)Fixture.TestStore).Messages;
        var before = messages.Committed;
        await base.Intercept_Commit(async);
        Assert.Equal(Setup.HasMessages ? 1 : 0, messages.Committed - before);
    }

    public sealed class Data : InterceptionData<TSetup>
    {
        public override DbContextOptions CreateOptions(
            IEnumerable<IInterceptor> appInterceptors,
            IEnumerable<IInterceptor> injectedInterceptors
        ) =>
            base.CreateOptions(
                Setup.HasMessages ? [.. appInterceptors, new MessageBeforeCommit()] : appInterceptors,
                injectedInterceptors
            );
    }

    private sealed class MessageBeforeCommit : DbTransactionInterceptor
    {
        public override InterceptionResult TransactionCommitting(
            DbTransaction transaction,
            TransactionEventData eventData,
            InterceptionResult result
        ) => TransactionCommittingAsync(transaction, eventData, result).AsTask().GetAwaiter().GetResult();

        public override async ValueTask<InterceptionResult> TransactionCommittingAsync(
            DbTransaction transaction,
            TransactionEventData eventData,
            InterceptionResult result,
            CancellationToken cancellationToken = default
        )
        {
            try
            {
                await eventData
                    .Context!.EnqueueNowAsync(
                        new Saved(Guid.NewGuid()),
                        new AggregateKey("commit", "1"),
                        null,
                        cancellationToken
                    )
                    .ConfigureAwait(false);
            }
            catch (InvalidOperationException refusal) when (refusal.Message.Contains("needs an open transaction"))
            {
                // The case has ended the transaction in order to see the commit itself fail.
            }
            return result;
        }
    }
}
