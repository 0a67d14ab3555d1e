/* cli/sqlite_warning: the warning about SQLite's WAL-reset bug. */
#ifndef TRILHA_CLI_CORE_SQLITE_WARNING_H
#define TRILHA_CLI_CORE_SQLITE_WARNING_H

#include "cli/core/cli_internal.h"

/* Prints it on standard error if the store is SQLite and the loaded library lacks the fix. */
void trilha_cli_warn_of_sqlite_bug(trilha_cli *cli);

#endif
