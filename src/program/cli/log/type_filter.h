/* cli/type_filter: explains a --type filter that can match nothing. */
#ifndef TRILHA_CLI_LOG_TYPE_FILTER_H
#define TRILHA_CLI_LOG_TYPE_FILTER_H

#include "cli/core/cli_internal.h"

/* Warns on standard error of each --type that is not registered, and suggests registered types. The exit status is not
 * affected, because the type may be registered later. */
void trilha_cli_warn_of_unknown_types(trilha_cli *cli, trilha *handle, const trilha_cli_args *args);

#endif
