/* cli/telemetry: opening a store with the program's telemetry settings. */
#ifndef TRILHA_CLI_CORE_TELEMETRY_H
#define TRILHA_CLI_CORE_TELEMETRY_H

#include "config/config.h"
#include "trilha/trilha.h"

/* As trilha_open(). Telemetry comes from TRILHA_TELEMETRY_*, then OTEL_*, then the file; it never fails the call. A
 * NULL `config` turns it off. */
trilha_status trilha_cli_open_with_telemetry(const trilha_options *options, const trilha_config *config,
                                             trilha **ret_handle, trilha_error *error) TRILHA_MUST_USE;

#endif
