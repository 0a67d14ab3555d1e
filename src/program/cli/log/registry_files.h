/* cli/registry_files: reads type files for a subcommand. */
#ifndef TRILHA_CLI_LOG_REGISTRY_FILES_H
#define TRILHA_CLI_LOG_REGISTRY_FILES_H

#include "cli/core/cli_internal.h"
#include "typefile/typefile.h"

/* As trilha_type_files_read(), and names the skipped files on standard error. */
trilha_status trilha_cli_read_types(trilha_cli *cli, const char *path, trilha_type_files *files, trilha_error *error);

#endif
