/* cli/partition: what the archive's commands share with `trilha log partition`. */
#ifndef TRILHA_CLI_ARCHIVE_PARTITION_H
#define TRILHA_CLI_ARCHIVE_PARTITION_H

#include "cli/core/cli_internal.h"

/* Prints an object that prevents the command, with its fix: a line, or a record under --json. */
void trilha_cli_show_obstacle(trilha_cli *cli, trilha_text text);

#endif
