using System.Text.RegularExpressions;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Migrations;

namespace Trilha;

/// <summary>Makes a script for PostgreSQL commit a migration's history row with its last operations, as <see cref="ReplicaGuard"/> does for Migrate.</summary>
/// <remarks>After an upgrade, EF Core writes the row behind the COMMIT. A kill between them would repeat the operations, and psql would record those that failed.</remarks>
internal sealed class ScriptMigrator(IMigrator inner, DbContext context) : IMigrator
{
    public void Migrate(string? targetMigration = null) => inner.Migrate(targetMigration);

    public Task MigrateAsync(string? targetMigration = null, CancellationToken cancellationToken = default) =>
        inner.MigrateAsync(targetMigration, cancellationToken);

    public bool HasPendingModelChanges() => inner.HasPendingModelChanges();

    public string GenerateScript(
        string? fromMigration = null,
        string? toMigration = null,
        MigrationsSqlGenerationOptions options = MigrationsSqlGenerationOptions.Default
    )
    {
        var script = inner.GenerateScript(fromMigration, toMigration, options);
        if (context.Database.ProviderName == ContextLink.Sqlite)
            return script;
        var firstLine = context.GetService<IHistoryRepository>().GetInsertScript(new("id", "version")).Split('\n')[0];
        var insert = $@"{Regex.Escape(firstLine.TrimEnd())}\s+VALUES .+;";
        var idempotentInsert = $@"DO \$EF\$\s+BEGIN\s+IF NOT EXISTS.+\s+{insert}\s+END IF;\s+END \$EF\$;";
        return Regex.Replace(
            script,
            $@"^COMMIT;(?<gap>\s+)(?<row>{insert}|{idempotentInsert})",
            "${row}${gap}COMMIT;",
            RegexOptions.Multiline
        );
    }
}
