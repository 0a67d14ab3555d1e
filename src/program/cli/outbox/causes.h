/* cli/causes: `trilha outbox lanes --by-cause`. */
#ifndef TRILHA_CLI_OUTBOX_CAUSES_H
#define TRILHA_CLI_OUTBOX_CAUSES_H

#include "cli/core/cli_internal.h"

/* Returns the exit status. */
int trilha_cli_list_outbox_causes(trilha_cli *cli, const trilha_cli_args *args);

#endif
