/* cli/newer: reports an archive that is ahead of a restored database. */
#ifndef TRILHA_CLI_ARCHIVE_NEWER_H
#define TRILHA_CLI_ARCHIVE_NEWER_H

#include "cli/core/cli_internal.h"

/* Prints the newer files and the next step, or adds the member `newer_archive_files` to the open object in `json`. An
 * archive that cannot be reached is a warning: it must not stop a restore. */
void trilha_cli_archive_report_newer(trilha_cli *cli, trilha *log, bool restoring, trilha_buffer *json);
/* Prints the next step if the archive belongs to another copy of the database. */
void trilha_cli_archive_report_owner(trilha_cli *cli, trilha *log);

#endif
