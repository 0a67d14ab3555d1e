/* cli/causes: `trilha dlq list --by-cause`. */
#ifndef TRILHA_CLI_CONSUMER_CAUSES_H
#define TRILHA_CLI_CONSUMER_CAUSES_H

#include "cli/core/cli_internal.h"

/* Returns the exit status. */
int trilha_cli_list_dead_letter_causes(trilha_cli *cli, const trilha_cli_args *args);

#endif
