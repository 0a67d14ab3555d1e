using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha;

/// <summary>Skips the rest of a migration that another replica has applied meanwhile.</summary>
/// <remarks>
/// On PostgreSQL, EF Core's migration lock ends with each transaction, as it does before an upgrade of Trilha's. EF Core takes the lock again, but keeps its
/// list of pending migrations. So the history is read again wherever a transaction may have begun. The upgrade itself has its own lock, and can be repeated.
/// </remarks>
internal sealed class ReplicaGuard(IHistoryRepository history, string migrationId)
{
    private bool isApplied;

    public static List<MigrationCommand> Wrap(List<MigrationCommand> commands, DbContext context, string? migrationId)
    {
        if (migrationId is null || context.Database.ProviderName == ContextLink.Sqlite)
            return commands;
        var history = context.GetService<IHistoryRepository>();
        var revert = history.GetDeleteScript(migrationId).Trim();
        if (commands.Exists(command => command.CommandText.Contains(revert, StringComparison.Ordinal)))
            return commands;

        ReplicaGuard guard = new(history, migrationId);
        var builder = context.GetService<IRawSqlCommandBuilder>();
        return
        [
            .. commands.Select(
                (command, index) =>
                    new GuardedCommand(
                        guard,
                        command,
                        builder.Build(command.CommandText),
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
        isApplied = applied.Any(row => row.MigrationId == migrationId);
    }

    private sealed class GuardedCommand(
        ReplicaGuard guard,
        MigrationCommand inner,
        IRelationalCommand text,
        bool readsHistory
    ) : MigrationCommand(text, null, inner.CommandLogger, inner.TransactionSuppressed)
    {
        public override int ExecuteNonQuery(
            IRelationalConnection connection,
            IReadOnlyDictionary<string, object?>? parameterValues = null
        )
        {
            if (readsHistory)
                Session.Completed(guard.ReadHistoryAsync(async: false, CancellationToken.None));
            return guard.isApplied ? 0 : inner.ExecuteNonQuery(connection, parameterValues);
        }

        public override async Task<int> ExecuteNonQueryAsync(
            IRelationalConnection connection,
            IReadOnlyDictionary<string, object?>? parameterValues = null,
            CancellationToken cancellationToken = default
        )
        {
            if (readsHistory)
                await guard.ReadHistoryAsync(async: true, cancellationToken).ConfigureAwait(false);
            return guard.isApplied
                ? 0
                : await inner
                    .ExecuteNonQueryAsync(connection, parameterValues, cancellationToken)
                    .ConfigureAwait(false);
        }
    }
}
