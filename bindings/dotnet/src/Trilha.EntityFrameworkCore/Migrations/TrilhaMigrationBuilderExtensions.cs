using Microsoft.EntityFrameworkCore.Migrations.Operations;
using Trilha;

namespace Microsoft.EntityFrameworkCore.Migrations;

/// <summary>The operations that <c>dotnet ef migrations add</c> writes for Trilha. The SQL of a given call never changes.</summary>
public static class TrilhaMigrationBuilderExtensions
{
    /// <summary>Installs an outbox and inbox as of a release, or adds what an existing one lacks.</summary>
    /// <param name="migrationBuilder">The migration's builder.</param>
    /// <param name="schema">The schema, or on SQLite the table prefix.</param>
    /// <param name="release">Trilha's version.</param>
    /// <param name="fromRelease">The version that an earlier migration installed. PostgreSQL upgrades in a transaction of its own, which gives way to the application.</param>
    public static void InstallTrilha(
        this MigrationBuilder migrationBuilder,
        string schema,
        string release,
        string? fromRelease = null
    ) =>
        AddInstallation(
            migrationBuilder,
            $"{nameof(InstallTrilha)}(schema: \"{schema}\", ",
            Names.Schema(schema),
            release,
            fromRelease
        );

    /// <summary>Installs or upgrades the audit trail, with the empty event log that holds it, in the schema <c>core</c>.</summary>
    /// <param name="migrationBuilder">The migration's builder.</param>
    /// <param name="release">Trilha's version, from 0.5.0.</param>
    /// <param name="fromRelease">The version that an earlier migration installed.</param>
    public static void InstallTrilhaAudit(
        this MigrationBuilder migrationBuilder,
        string release,
        string? fromRelease = null
    ) => AddInstallation(migrationBuilder, $"{nameof(InstallTrilhaAudit)}(", OutboxSchema.Log, release, fromRelease);

    /// <summary>Sends new messages of this name to a destination.</summary>
    public static void AddTrilhaRoute(
        this MigrationBuilder migrationBuilder,
        string schema,
        string message,
        string destination
    ) => AddRouteChange(migrationBuilder, nameof(AddTrilhaRoute), "outbox_route_add", schema, message, destination);

    /// <summary>Stops sending new messages of this name to a destination. Stored messages keep their destinations.</summary>
    public static void RemoveTrilhaRoute(
        this MigrationBuilder migrationBuilder,
        string schema,
        string message,
        string destination
    ) =>
        AddRouteChange(
            migrationBuilder,
            nameof(RemoveTrilhaRoute),
            "outbox_route_remove",
            schema,
            message,
            destination
        ).IsDestructiveChange = true;

    private static Dialect DialectOf(MigrationBuilder migrationBuilder)
    {
        ArgumentNullException.ThrowIfNull(migrationBuilder);
        return ContextLink.DialectOf(migrationBuilder.ActiveProvider);
    }

    private static void AddInstallation(
        MigrationBuilder builder,
        string callStart,
        string schema,
        string release,
        string? fromRelease
    )
    {
        var dialect = DialectOf(builder);
        var sql =
            InstallCommandExecutor.Heading(schema, release)
            + OutboxSchema.Script(dialect, schema, release, fromRelease);
        var from = fromRelease is null ? "" : $", fromRelease: \"{fromRelease}\"";
        Add(builder, sql, $"{callStart}release: \"{release}\"{from})").SuppressTransaction =
            fromRelease is not null && dialect == Dialect.Postgres;
    }

    private static SqlOperation AddRouteChange(
        MigrationBuilder builder,
        string method,
        string routine,
        string schema,
        string message,
        string destination
    )
    {
        var sql = DialectOf(builder)
            .RouteSql(
                Names.Schema(schema),
                routine,
                new(Names.Message(message), Names.Destination(destination, nameof(destination)))
            );
        return Add(
            builder,
            sql,
            $"{method}(schema: \"{schema}\", message: \"{message}\", destination: \"{destination}\")"
        );
    }

    private static SqlOperation Add(MigrationBuilder builder, string sql, string call)
    {
        SqlOperation operation = new() { Sql = sql, [DesignTimeServices.CallAnnotation] = call };
        builder.Operations.Add(operation);
        return operation;
    }
}
