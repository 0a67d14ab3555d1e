/* cli/manual: writes the manual pages, in mdoc, from the subcommands' tables. */
#ifndef TRILHA_CLI_CORE_MANUAL_H
#define TRILHA_CLI_CORE_MANUAL_H

#include "cli/core/cli_internal.h"

/* trilha(1). */
void trilha_cli_manual_overview(trilha_cli_output *to);
/* trilha-WORD(1), for the commands that begin with this word. At least one must. */
void trilha_cli_manual_page(trilha_cli_output *to, const char *word);

#endif
