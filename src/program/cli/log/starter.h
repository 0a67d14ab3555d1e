/* cli/starter: `trilha init --nestjs-outbox` and `--nestjs`. */
#ifndef TRILHA_CLI_LOG_STARTER_H
#define TRILHA_CLI_LOG_STARTER_H

#include "cli/core/cli_internal.h"

/* Writes the files that are missing in the current folder, and opens no store. Returns the exit status. */
int trilha_cli_write_starter(trilha_cli *cli, const trilha_cli_args *args);

#endif
