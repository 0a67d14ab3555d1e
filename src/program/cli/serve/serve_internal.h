/* cli/serve_internal: what the verbs of the operators' side share. Room: cli. */
#ifndef TRILHA_CLI_SERVE_SERVE_INTERNAL_H
#define TRILHA_CLI_SERVE_SERVE_INTERNAL_H

#include "cli/core/cli_internal.h"
#include "config/config.h"

#define CONFIG_OPTION                                                                                                    \
  {                                                                                                                      \
    "config", 'c', TRILHA_CLI_FILE, false, 0, "FILE", {                                                                  \
      "the configuration file; default: trilha.yaml, if it exists", "a configuração; padrão: trilha.yaml, se existir" \
    }                                                                                                                    \
  }

/* The file that --config names (default: what TRILHA_CONFIG names, else trilha.yaml, if it is there), the environment
 * and --store; without TRILHA_CLI_WHOLE_CONFIG only `sources`. On failure every problem was told; the exit status is
 * then 3, or 1 for a file that cannot be read. */
int trilha_cli_load_config(trilha_cli *cli, const trilha_cli_args *args, trilha_config **ret_config);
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

/* A service has read what it is told and waits: the reader of YAML, and what the start left free, go back to the
 * system.
 */
void trilha_cli_come_to_rest(void);

/* The table of `trilha errors list`; the exit status. */
int trilha_cli_show_error_codes(trilha_cli *cli);

#endif
