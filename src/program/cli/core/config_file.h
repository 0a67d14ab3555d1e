/* cli/config_file: finds and loads trilha.yaml. */
#ifndef TRILHA_CLI_CORE_CONFIG_FILE_H
#define TRILHA_CLI_CORE_CONFIG_FILE_H

#include "cli/core/cli_internal.h"
#include "config/config.h"

/* Takes the store and the keyring from the configuration file, unless a flag or variable gave them.
 * Returns the exit status. */
int trilha_cli_apply_config(trilha_cli *cli, const trilha_cli_args *args);
/* The file that --config names (default: what TRILHA_CONFIG names, else trilha.yaml, if it is there), the environment
 * and --store; without TRILHA_CLI_WHOLE_CONFIG only `sources`. On failure every problem was reported; the exit status
 * is then 3, or 1 for a file that cannot be read. */
int trilha_cli_load_config(trilha_cli *cli, const trilha_cli_args *args, trilha_config **ret_config);
/* The same for a running service: it prints nothing, and `error` has the first problem with its line. */
trilha_status trilha_cli_reload_config(const trilha_cli *cli, const trilha_cli_args *args, trilha_config **ret_config,
                                       trilha_error *error);
/* Loads one top-level section. Fails likewise. */
int trilha_cli_load_section(trilha_cli *cli, const char *name, trilha_config **ret_config);
/* Sets cli->store_url from the file's `store`, unless a flag or variable gave one. Fails likewise. */
int trilha_cli_apply_store(trilha_cli *cli);
/* Only the section `telemetry`, of the same file and of the environment. Faults are reported and never fail it;
 * *ret_config may stay NULL. */
int trilha_cli_load_telemetry(trilha_cli *cli, trilha_config **ret_config);
/* Loads a section that a command can do without. A fault in a file that nobody named is a warning, because the command
 * may have nothing to do with the service that the file configures. */
int trilha_cli_load_optional(trilha_cli *cli, const char *part, trilha_config **ret_config);
/* Loads the entries of `destinations` or `consumers` that have this name or colony. *ret_config may stay NULL. If the
 * command line is `complete` without them, a fault in the file is only a warning. */
int trilha_cli_load_entries(trilha_cli *cli, const char *section, const char *name, bool complete,
                            trilha_config **ret_config);

/* Reports one problem of the configuration on standard error, and with --json also on standard output. */
void trilha_cli_config_problem(trilha_cli *cli, const trilha_config_problem *problem);

#endif
