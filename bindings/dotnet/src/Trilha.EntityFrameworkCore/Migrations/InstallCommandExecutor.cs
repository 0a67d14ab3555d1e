using System.Data;
using System.Text.RegularExpressions;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.EntityFrameworkCore.Storage;

namespace Trilha;

/// <summary>Runs an installation without EF Core's command timeout, and without a megabyte of SQL in the log. On SQLite it skips what the file has, which a script cannot.</summary>
internal sealed partial class InstallCommandExecutor(IMigrationCommandExecutor inner) : IMigrationCommandExecutor
{
    /// <summary>The first line of an installation. A command keeps only the text of its operation.</summary>
    public static string Heading(string schema, string release) =>
        $"-- Trilha {release}: the {(schema == OutboxSchema.Log ? "audit trail and log" : "outbox and inbox")} {schema}\n";

    public void ExecuteNonQuery(IEnumerable<MigrationCommand> migrationCommands, IRelationalConnection connection) =>
        inner.ExecuteNonQuery(Replace(migrationCommands, connection), connection);

    public Task ExecuteNonQueryAsync(
        IEnumerable<MigrationCommand> migrationCommands,
        IRelationalConnection connection,
        CancellationToken cancellationToken = default
    ) => inner.ExecuteNonQueryAsync(Replace(migrationCommands, connection), connection, cancellationToken);

    public int ExecuteNonQuery(
        IReadOnlyList<MigrationCommand> migrationCommands,
        IRelationalConnection connection,
        MigrationExecutionState executionState,
        bool commitTransaction,
        IsolationLevel? isolationLevel = null
    ) =>
        inner.ExecuteNonQuery(
            ReplicaGuard.Wrap(
                Replace(migrationCommands, connection),
                connection.Context,
                executionState.CurrentMigrationId
            ),
            connection,
            executionState,
            commitTransaction,
            isolationLevel
        );

    public Task<int> ExecuteNonQueryAsync(
        IReadOnlyList<MigrationCommand> migrationCommands,
        IRelationalConnection connection,
        MigrationExecutionState executionState,
        bool commitTransaction,
        IsolationLevel? isolationLevel = null,
        CancellationToken cancellationToken = default
    ) =>
        inner.ExecuteNonQueryAsync(
            ReplicaGuard.Wrap(
                Replace(migrationCommands, connection),
                connection.Context,
                executionState.CurrentMigrationId
            ),
            connection,
            executionState,
            commitTransaction,
            isolationLevel,
            cancellationToken
        );

    private static List<MigrationCommand> Replace(
        IEnumerable<MigrationCommand> commands,
        IRelationalConnection connection
    ) =>
        [
            .. commands.Select(command =>
                HeadingForm().Match(command.CommandText) is { Success: true } heading
                    ? new InstallCommand(
                        command,
                        connection.Context.GetService<IRawSqlCommandBuilder>().Build(heading.Value),
                        heading.Groups["schema"].Value,
                        heading.Groups["release"].Value
                    )
                    : command
            ),
        ];

    [GeneratedRegex(@"\A-- Trilha (?<release>[0-9.]+): the (outbox and inbox|audit trail and log) (?<schema>\w+)")]
    private static partial Regex HeadingForm();

    private sealed class InstallCommand(
        MigrationCommand original,
        IRelationalCommand heading,
        string schema,
        string release
    ) : MigrationCommand(heading, null, original.CommandLogger, original.TransactionSuppressed)
    {
        public override int ExecuteNonQuery(
            IRelationalConnection connection,
            IReadOnlyDictionary<string, object?>? parameterValues = null
        ) => Session.Completed(RunAsync(connection, async: false, CancellationToken.None));

        public override Task<int> ExecuteNonQueryAsync(
            IRelationalConnection connection,
            IReadOnlyDictionary<string, object?>? parameterValues = null,
            CancellationToken cancellationToken = default
        ) => RunAsync(connection, async: true, cancellationToken);

        private async Task<int> RunAsync(
            IRelationalConnection connection,
            bool async,
            CancellationToken cancellationToken
        )
        {
            Session session = new(
                ContextLink.DialectOf(connection.Context.Database.ProviderName),
                connection.DbConnection,
                connection.CurrentTransaction?.GetDbTransaction(),
                async,
                cancellationToken
            );
            await OutboxSchema.InstallAsync(session, schema, release).ConfigureAwait(false);
            return -1;
        }
    }
}
