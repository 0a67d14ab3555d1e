using System.Data;
using System.Data.Common;
using System.Text.RegularExpressions;
using Microsoft.EntityFrameworkCore.Diagnostics;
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
            Prepare(migrationCommands, connection, executionState.CurrentMigrationId),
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
            Prepare(migrationCommands, connection, executionState.CurrentMigrationId),
            connection,
            executionState,
            commitTransaction,
            isolationLevel,
            cancellationToken
        );

    // SQLite's lock lasts until the last migration has ended, and its upgrades suppress no transaction.
    private static List<MigrationCommand> Prepare(
        IEnumerable<MigrationCommand> commands,
        IRelationalConnection connection,
        string? migrationId
    ) =>
        migrationId is null || connection.Context.Database.ProviderName == ContextLink.Sqlite
            ? Replace(commands, connection)
            : ReplicaGuard.Wrap(UpgradesFirst(Replace(commands, connection)), connection.Context, migrationId);

    /// <summary>Keeps an upgrade's own transaction from splitting the application's. An upgrade has its own lock, and can be repeated.</summary>
    /// <remarks>One that fails without the operations before it, such as the removal of a view that is in its way, runs in its place, in their transaction.</remarks>
    private static List<MigrationCommand> UpgradesFirst(List<MigrationCommand> commands)
    {
        List<MigrationCommand> first = [],
            rest = [];
        foreach (var command in commands)
        {
            if (command is not InstallCommand { TransactionSuppressed: true } upgrade)
                rest.Add(command);
            else if (rest.Count == 0)
                first.Add(upgrade);
            else
            {
                first.Add(new InstallCommand(upgrade.Installation, transactionSuppressed: true, mayFail: true));
                rest.Add(new InstallCommand(upgrade.Installation, transactionSuppressed: false));
            }
        }
        return [.. first, .. rest];
    }

    private static List<MigrationCommand> Replace(
        IEnumerable<MigrationCommand> commands,
        IRelationalConnection connection
    ) =>
        [
            .. commands.Select(command =>
                HeadingForm().Match(command.CommandText) is { Success: true } heading
                    ? new InstallCommand(
                        new(
                            connection.Context.GetService<IRawSqlCommandBuilder>().Build(heading.Value),
                            command.CommandLogger,
                            heading.Groups["schema"].Value,
                            heading.Groups["release"].Value
                        ),
                        command.TransactionSuppressed
                    )
                    : command
            ),
        ];

    [GeneratedRegex(@"\A-- Trilha (?<release>[0-9.]+): the (outbox and inbox|audit trail and log) (?<schema>\w+)")]
    private static partial Regex HeadingForm();

    private sealed record Installation(
        IRelationalCommand Heading,
        IRelationalCommandDiagnosticsLogger Logger,
        string Schema,
        string Release
    )
    {
        public bool HasRun { get; set; }
    }

    private sealed class InstallCommand(Installation installation, bool transactionSuppressed, bool mayFail = false)
        : MigrationCommand(installation.Heading, null, installation.Logger, transactionSuppressed)
    {
        public Installation Installation => installation;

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
            if (installation.HasRun)
                return -1;
            Session session = new(
                ContextLink.DialectOf(connection.Context.Database.ProviderName),
                connection.DbConnection,
                connection.CurrentTransaction?.GetDbTransaction(),
                async,
                cancellationToken
            );
            try
            {
                await OutboxSchema
                    .InstallAsync(session, installation.Schema, installation.Release)
                    .ConfigureAwait(false);
                // A transaction may still roll back, and EF Core then repeats the command.
                installation.HasRun = TransactionSuppressed;
            }
            catch (Exception error) when (mayFail && error is TrilhaException or DbException { IsTransient: false })
            {
                // The second run reports it, if the operations between have not removed its cause.
            }
            return -1;
        }
    }
}
