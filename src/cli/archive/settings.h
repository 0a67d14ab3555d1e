/* cli/settings: the section `archive` of trilha.yaml. Room: cli. */
#ifndef TRILHA_CLI_ARCHIVE_SETTINGS_H
#define TRILHA_CLI_ARCHIVE_SETTINGS_H

#include "cli/core/cli_internal.h"
#include "config/node.h"
#include "trilha/archive.h"

/* Loads only this section; *ret_config stays NULL without a file. */
trilha_status trilha_cli_archive_load(const trilha_cli *cli, trilha_config **ret_config,
                                      trilha_error *error) TRILHA_MUST_USE;
/* Gives the handle the section's location and credentials. `config` and `location`, which overrides `to`, may be NULL.
 */
trilha_status trilha_cli_archive_apply(trilha *handle, const trilha_config *config, const char *location,
                                       trilha_error *error) TRILHA_MUST_USE;
/* Both of these, for a command that may never read the archive: a fault is left to the read that needs the settings. */
void trilha_cli_archive_offer(const trilha_cli *cli, trilha *handle);
/* The configured run. `before` holds the text of the job's member of that name. */
trilha_archive_job trilha_cli_archive_job(const trilha_config *config, char before[TRILHA_TIMESTAMP_SIZE]);

/* "12.3 MiB"; `out` is returned. */
enum { TRILHA_CLI_BYTES_SIZE = 32 };
const char *trilha_cli_format_bytes(int64_t bytes, char out[TRILHA_CLI_BYTES_SIZE]);

#endif
