/* cli/check: validates what a configuration names, without connecting to anything. */
#ifndef TRILHA_CLI_SERVICE_CHECK_H
#define TRILHA_CLI_SERVICE_CHECK_H

#include "cli/core/cli_internal.h"
#include "cli/service/part.h"

/* `subject` is a setting, such as "destinations[0].webhook.secret_file", or a part's name. `path` is NULL for a part.
 * `problem` is NULL when nothing is wrong. All are borrowed for the call. */
typedef void (*trilha_check_visit)(void *user, const char *subject, const char *path, const trilha_error *problem);

/* Opens every file and looks up every program that the configuration names. Returns the number of problems. */
size_t trilha_check_files(const trilha_config *config, trilha_check_visit visit, void *user);
/* Visits the same files and programs without opening them. */
void trilha_list_files(const trilha_config *config, trilha_check_visit visit, void *user);
/* What `trilha serve` validates before it connects: its stores' URLs, its listeners and its access rules. */
trilha_status trilha_check_start(const trilha_plan *plan, trilha_config *config, trilha_error *error) TRILHA_MUST_USE;
/* That, and every part that `trilha serve` would run here, as a reload does. Returns the number of problems.
 * `sink` gets the parts' diagnostics, each with the part's name as its first field. */
size_t trilha_check_parts(const trilha_cli *cli, trilha_config *config, trilha_diagnostics sink,
                          trilha_check_visit visit, void *user);

#endif
