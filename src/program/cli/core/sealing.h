/* cli/sealing: gives a handle the configured key database and erasure ledger. */
#ifndef TRILHA_CLI_CORE_SEALING_H
#define TRILHA_CLI_CORE_SEALING_H

#include "cli/core/cli_internal.h"
#include "config/config.h"

/* Applies the settings that a loaded configuration has. */
trilha_status trilha_cli_use_sealing(trilha *handle, const trilha_config *config, trilha_error *error) TRILHA_MUST_USE;

/* Reads them from the configuration file, for a subcommand that takes a keyring. A mistake in either is an error:
 * falling back to the default would put keys or an erasure in the wrong place. */
trilha_status trilha_cli_load_sealing(const trilha_cli *cli, trilha *handle, trilha_error *error) TRILHA_MUST_USE;

/* Appends the path or URL of the ledger that a handle would get, if any. `service` is NULL in a subcommand. */
void trilha_cli_find_ledger(const trilha_cli *cli, const trilha_config *service, const char *keyring,
                            trilha_buffer *out);

#endif
