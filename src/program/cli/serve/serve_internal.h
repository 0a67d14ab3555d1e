/* cli/serve_internal: what the verbs of the operators' side share. Room: cli. */
#ifndef TRILHA_CLI_SERVE_SERVE_INTERNAL_H
#define TRILHA_CLI_SERVE_SERVE_INTERNAL_H

#include "cli/core/config_file.h"

#define CONFIG_OPTION                                                                                                    \
  {                                                                                                                      \
    "config", 'c', TRILHA_CLI_FILE, false, 0, "FILE", {                                                                  \
      "the configuration file; default: trilha.yaml, if it exists", "a configuração; padrão: trilha.yaml, se existir" \
    }                                                                                                                    \
  }

/* A service has read what it is told and waits: the reader of YAML, and what the start left free, go back to the
 * system.
 */
void trilha_cli_come_to_rest(void);

/* The table of `trilha errors list`; the exit status. */
int trilha_cli_show_error_codes(trilha_cli *cli);

/* `trilha serve --reload`. Returns the exit status. */
int trilha_cli_reload_service(trilha_cli *cli, const trilha_cli_args *args);

#endif
