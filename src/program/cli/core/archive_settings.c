/* cli/core/archive_settings: see archive_settings.h. */
#include "cli/core/archive_settings.h"

#include <stdio.h>
#include <stdlib.h>

enum { FILE_MAX = 1 << 20 };

trilha_status trilha_cli_archive_load(const trilha_cli *cli, trilha_config **ret_config, trilha_error *error) {
  if (cli->config_path == NULL || cli->config_ignored) return TRILHA_OK;
  TRILHA_BUFFER_SCOPED yaml = {0};
  trilha_status status = trilha_cli_read_file(cli->config_path, FILE_MAX, &yaml, error);
  const trilha_config_sources sources = {
      .yaml = trilha_buffer_text(&yaml), .path = cli->config_path, .environment = getenv, .part = "archive"};
  if (status != TRILHA_OK || strstr(sources.yaml.data, "archive") == NULL) return status;
  return trilha_config_load(&sources, ret_config, error);
}

trilha_status trilha_cli_archive_check_sequences(const trilha_cli *cli, int64_t sequences_ms, trilha_error *error) {
  if (sequences_ms == 0) return TRILHA_OK;
  TRILHA_BUFFER_SCOPED yaml = {0};
  trilha_config *config = NULL;
  trilha_status status = trilha_cli_read_file(cli->config_path, FILE_MAX, &yaml, error);
  const trilha_text no_source = TRILHA_TEXT(""); /* none is opened, so their variables may be unset */
  const trilha_config_sources sources = {.yaml = trilha_buffer_text(&yaml),
                                         .path = cli->config_path,
                                         .environment = getenv,
                                         .part = "sources",
                                         .source_names = &no_source,
                                         .source_name_count = 1};
  if (status == TRILHA_OK) status = trilha_config_load(&sources, &config, error);
  if (status == TRILHA_OK) status = trilha_archive_check_sequences(sequences_ms, config, error);
  trilha_config_free(config);
  return status;
}

void trilha_cli_archive_offer(const trilha_cli *cli, trilha *handle) {
  trilha_config *config = NULL;
  trilha_error error = {0};
  trilha_status status = trilha_cli_archive_load(cli, &config, &error);
  if (status == TRILHA_OK && config != NULL) status = trilha_archive_apply_settings(handle, config, NULL, &error);
  const trilha_archive_options unusable = {.problem = error.text};
  if (status != TRILHA_OK) (void)!trilha_archive_configure(handle, &unusable, NULL);
  trilha_config_free(config);
}

const char *trilha_cli_format_bytes(int64_t bytes, char out[TRILHA_CLI_BYTES_SIZE]) {
  static const char *const units[] = {"KiB", "MiB", "GiB", "TiB"};
  size_t unit = 0;
  int64_t tenths = bytes * 10 / 1024;
  for (; tenths >= 10240 && unit + 1 < sizeof units / sizeof *units; unit++) tenths /= 1024;
  snprintf(out, TRILHA_CLI_BYTES_SIZE, "%lld.%d %s", (long long)(tenths / 10), (int)(tenths % 10), units[unit]);
  return out;
}
