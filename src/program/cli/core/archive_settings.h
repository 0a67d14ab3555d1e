/* cli/archive_settings: the section `archive` of trilha.yaml. */
#ifndef TRILHA_CLI_CORE_ARCHIVE_SETTINGS_H
#define TRILHA_CLI_CORE_ARCHIVE_SETTINGS_H

#include "cli/core/cli_internal.h"
#include "sources/archive_settings.h"

/* Loads only this section; *ret_config stays NULL without a file. */
trilha_status trilha_cli_archive_load(const trilha_cli *cli, trilha_config **ret_config,
                                      trilha_error *error) TRILHA_MUST_USE;
/* Checks the section's period for sequences against the file's sources. */
trilha_status trilha_cli_archive_check_sequences(const trilha_cli *cli, int64_t sequences_ms,
                                                 trilha_error *error) TRILHA_MUST_USE;
/* Loads and applies it for a command that may never read the archive. A fault is left to the read that needs it. */
void trilha_cli_archive_offer(const trilha_cli *cli, trilha *handle);

/* "12.3 MiB"; `out` is returned. */
enum { TRILHA_CLI_BYTES_SIZE = 32 };
const char *trilha_cli_format_bytes(int64_t bytes, char out[TRILHA_CLI_BYTES_SIZE]);

/* Takes an indent, the time of storage of the last event whose id has expired, and its number. */
/* clang-format off */
#define TRILHA_CLI_SAY_IDS_KNOWN \
  "%sa repeated id is recognised if its event was stored after %s (event %lld); an older one only with its timestamp or as a version 7 UUID\n", \
  "%sum id repetido é reconhecido se seu evento foi gravado depois de %s (evento %lld); um mais antigo, só com seu timestamp ou como UUID versão 7\n"
/* clang-format on */

#endif
