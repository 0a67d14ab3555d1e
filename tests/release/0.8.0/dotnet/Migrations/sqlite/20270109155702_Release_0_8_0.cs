using Microsoft.EntityFrameworkCore.Migrations;

#nullable disable

namespace Depot.Migrations.sqlite;

/// <inheritdoc />
public partial class _20270109155702_Release_0_8_0 : Migration
{
    /// <inheritdoc />
    protected override void Up(MigrationBuilder migrationBuilder)
    {
        migrationBuilder.InstallTrilha(schema: "outbox_depot", release: "0.8.0", fromRelease: "0.7.0");

        migrationBuilder.InstallTrilhaAudit(release: "0.8.0", fromRelease: "0.7.0");
    }

    /// <inheritdoc />
    protected override void Down(MigrationBuilder migrationBuilder)
    {

    }
}
