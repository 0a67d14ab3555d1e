/* cli/registry_review: the warnings of `registry apply`. */
#ifndef TRILHA_CLI_LOG_REGISTRY_REVIEW_H
#define TRILHA_CLI_LOG_REGISTRY_REVIEW_H

#include "cli/log/registry_files.h"

/* Prints warnings about the new versions to standard error. Returns the exit status: with `strict`, a warning fails. */
int trilha_cli_warn_of_types(trilha_cli *cli, trilha *handle, const trilha_type_files *files, bool strict);

#endif
