/* cli/source_option: gives --source to every subcommand that works on one outbox. */
#ifndef TRILHA_CLI_OUTBOX_SOURCE_OPTION_H
#define TRILHA_CLI_OUTBOX_SOURCE_OPTION_H

#include "cli/core/cli_internal.h"

/* Replaces the store and adds --schema for the source that --source names, or for the configuration's only source when
 * the command line names no outbox. Subcommands that take several sources only get that default. Call it after the
 * configuration's `store` was applied. Returns the exit status. */
int trilha_cli_apply_source(trilha_cli *cli, trilha_cli_args *args);
/* Adds --schema if the command would be refused without it, and its database has exactly one outbox. */
void trilha_cli_apply_only_outbox(trilha_cli *cli, trilha_cli_args *args);

#endif
