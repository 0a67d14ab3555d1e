using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.EntityFrameworkCore.Update;

namespace Trilha;

/// <summary>Passes the commands of a handler's saves through its <see cref="RowComparisons"/>. The model stays as it is, and so do the migrations.</summary>
internal sealed class ComparingBatchFactory(IModificationCommandBatchFactory inner, ContextLink link)
    : IModificationCommandBatchFactory
{
    private readonly ContextLink link = link.Decorating<IModificationCommandBatchFactory>();

    public ModificationCommandBatch Create() =>
        link.GuardedDelivery is { Guard.HasSnapshot: false } delivery
            ? new Batch(inner.Create(), link, link.Outbox!.Record!, delivery)
            : inner.Create();

    private sealed class Batch(
        ModificationCommandBatch inner,
        ContextLink link,
        TransactionRecord record,
        Delivery delivery
    ) : ModificationCommandBatch
    {
        private bool hasUncomparedWrite;

        public override IReadOnlyList<IReadOnlyModificationCommand> ModificationCommands => inner.ModificationCommands;
        public override bool RequiresTransaction => inner.RequiresTransaction;
        public override bool AreMoreBatchesExpected => inner.AreMoreBatchesExpected;

        public override bool TryAddCommand(IReadOnlyModificationCommand modificationCommand)
        {
            hasUncomparedWrite |= !link.Comparisons.AddTo(modificationCommand, !delivery.Guard.DistrustsOriginals);
            return inner.TryAddCommand(modificationCommand);
        }

        public override void Complete(bool moreBatchesExpected) => inner.Complete(moreBatchesExpected);

        public override void Execute(IRelationalConnection connection)
        {
            Session.Completed(CheckAsync(async: false, CancellationToken.None));
            inner.Execute(connection);
        }

        public override async Task ExecuteAsync(
            IRelationalConnection connection,
            CancellationToken cancellationToken = default
        )
        {
            await CheckAsync(async: true, cancellationToken).ConfigureAwait(false);
            await inner.ExecuteAsync(connection, cancellationToken).ConfigureAwait(false);
        }

        private async Task CheckAsync(bool async, CancellationToken cancellationToken)
        {
            if (!hasUncomparedWrite)
                return;
            var session = record.Session(async, cancellationToken);
            if (!await delivery.Guard.RequireSnapshotAsync(session).ConfigureAwait(false))
            {
                if (!delivery.Guard.CannotLockRows)
                    await new RereadCheck(link, delivery, session).RunAsync(ModificationCommands).ConfigureAwait(false);
                return;
            }
            // EF Core logs any other exception of a save as an error.
            DbUpdateConcurrencyException conflict = new(
                "This save cannot tell whether its rows have changed since they were read, so the handler runs again at REPEATABLE READ."
            );
            delivery.Repeat(conflict);
            throw conflict;
        }
    }
}
