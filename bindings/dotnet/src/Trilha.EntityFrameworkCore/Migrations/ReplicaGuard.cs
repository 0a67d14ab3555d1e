using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha;

/// <summary>Makes a migration on PostgreSQL take effect once, however many replicas apply or revert it.</summary>
/// <remarks>
/// EF Core's migration lock ends with each transaction. EF Core takes it again, but keeps its list of pending migrations. So the history is read again
/// wherever a transaction may have begun, and the change of the history commits with the operations before it. After a command that suppresses its
/// transaction, EF Core would commit those operations first, and another replica or the next start would repeat them.
/// </remarks>
internal sealed class ReplicaGuard(IHistoryRepository history, string migrationId, bool reverts)
{
    private bool isDone;

    /// <summary>Takes a migration's commands, of which the last changes the history.</summary>
    public static List<MigrationCommand> Wrap(List<MigrationCommand> commands, DbContext context, string migrationId)
    {
        var history = context.GetService<IHistoryRepository>();
        var revert = history.GetDeleteScript(migrationId).Trim();
        ReplicaGuard guard = new(
            history,
            migrationId,
            commands[^1].CommandText.Contains(revert, StringComparison.Ordinal)
        );
        var builder = context.GetService<IRawSqlCommandBuilder>();
        return
        [
            .. commands.Select(
                (command, index) =>
                    new GuardedCommand(
                        guard,
                        command,
                        builder.Build(command.CommandText),
                        transactionSuppressed: command.TransactionSuppressed && index < commands.Count - 1,
                        readsHistory: index == 0 || commands[index - 1].TransactionSuppressed
                    )
            ),
        ];
    }

    private async Task ReadHistoryAsync(bool async, CancellationToken cancellationToken)
    {
        var applied = async
            ? await history.GetAppliedMigrationsAsync(cancellationToken).ConfigureAwait(false)
            : history.GetAppliedMigrations();
        isDone = applied.Any(row => row.MigrationId.Equals(migrationId, StringComparison.OrdinalIgnoreCase)) != reverts;
    }

    private sealed class GuardedCommand(
        ReplicaGuard guard,
        MigrationCommand inner,
        IRelationalCommand text,
        bool transactionSuppressed,
        bool readsHistory
    ) : MigrationCommand(text, null, inner.CommandLogger, transactionSuppressed)
    {
        public override int ExecuteNonQuery(
            IRelationalConnection connection,
            IReadOnlyDictionary<string, object?>? parameterValues = null
        )
        {
            if (readsHistory)
                Session.Completed(guard.ReadHistoryAsync(async: false, CancellationToken.None));
            return guard.isDone ? 0 : inner.ExecuteNonQuery(connection, parameterValues);
        }

        public override async Task<int> ExecuteNonQueryAsync(
            IRelationalConnection connection,
            IReadOnlyDictionary<string, object?>? parameterValues = null,
            CancellationToken cancellationToken = default
        )
        {
            if (readsHistory)
                await guard.ReadHistoryAsync(async: true, cancellationToken).ConfigureAwait(false);
            return guard.isDone
                ? 0
                : await inner
                    .ExecuteNonQueryAsync(connection, parameterValues, cancellationToken)
                    .ConfigureAwait(false);
        }
    }
}
