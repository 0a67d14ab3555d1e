using Microsoft.EntityFrameworkCore.Migrations;

#nullable disable

namespace Depot.Migrations.sqlite
{
    /// <inheritdoc />
    public partial class Release_0_7_0 : Migration
    {
        /// <inheritdoc />
        protected override void Up(MigrationBuilder migrationBuilder)
        {
            migrationBuilder.InstallTrilha(schema: "outbox_depot", release: "0.7.0", fromRelease: "0.6.0");

            migrationBuilder.InstallTrilhaAudit(release: "0.7.0", fromRelease: "0.6.0");
        }

        /// <inheritdoc />
        protected override void Down(MigrationBuilder migrationBuilder)
        {

        }
    }
}
