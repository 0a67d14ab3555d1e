/* cli/archive/settings: see settings.h. */
#include "cli/archive/settings.h"

#include <stdio.h>
#include <stdlib.h>

enum { FILE_MAX = 1 << 20, SECRET_MAX = 4096 };

static const trilha_config_node *section_of(const trilha_config *config) {
  return config == NULL ? NULL : trilha_config_section(config, "archive");
}

trilha_status trilha_cli_archive_load(const trilha_cli *cli, trilha_config **ret_config, trilha_error *error) {
  if (cli->config_path == NULL || cli->config_ignored) return TRILHA_OK;
  TRILHA_BUFFER_SCOPED yaml = {0};
  trilha_status status = trilha_cli_read_file(cli->config_path, FILE_MAX, &yaml, error);
  const trilha_config_sources sources = {
      .yaml = trilha_buffer_text(&yaml), .path = cli->config_path, .environment = getenv, .part = "archive"};
  if (status != TRILHA_OK || strstr(sources.yaml.data, "archive") == NULL) return status;
  return trilha_config_load(&sources, ret_config, error);
}

trilha_status trilha_cli_archive_apply(trilha *handle, const trilha_config *config, const char *location,
                                       trilha_error *error) {
  const trilha_config_node *archive = section_of(config), *s3 = trilha_node_member(archive, "s3");
  const char *secret_file = trilha_node_text(s3, "secret_access_key_file");
  TRILHA_BUFFER_SCOPED secret = {0};
  if (archive == NULL && location == NULL) return TRILHA_OK;
  trilha_status status =
      secret_file == NULL ? TRILHA_OK : trilha_cli_read_file(secret_file, SECRET_MAX, &secret, error);
  if (secret.size > 0) secret.data[strcspn(secret.data, "\r\n")] = '\0';
  const trilha_archive_options options = {
      .size = sizeof options,
      .location = location != NULL ? location : trilha_node_text(archive, "to"),
      .endpoint = trilha_node_text(s3, "endpoint"),
      .region = trilha_node_text(s3, "region"),
      .access_key_id = trilha_node_text(s3, "access_key_id"),
      .secret_access_key = secret_file != NULL ? secret.data : trilha_node_text(s3, "secret_access_key"),
      .session_token = trilha_node_text(s3, "session_token"),
      .ca_file = trilha_node_text(s3, "ca_file")};
  if (status == TRILHA_OK) status = trilha_archive_configure(handle, &options, error);
  if (secret.size > 0) explicit_bzero(secret.data, secret.size);
  return status;
}

void trilha_cli_archive_offer(const trilha_cli *cli, trilha *handle) {
  trilha_config *config = NULL;
  trilha_status status = trilha_cli_archive_load(cli, &config, NULL);
  if (status == TRILHA_OK) status = trilha_cli_archive_apply(handle, config, NULL, NULL);
  (void)status;
  trilha_config_free(config);
}

trilha_archive_job trilha_cli_archive_job(const trilha_config *config, char before[TRILHA_TIMESTAMP_SIZE]) {
  const trilha_config_node *archive = section_of(config);
  trilha_timestamp_format(trilha_clock_wall_us(), before);
  const long month = strtol(before, NULL, 10) * 12 + strtol(before + strlen("YYYY-"), NULL, 10) - 1 -
                     (long)trilha_node_number(archive, "keep_months");
  snprintf(before, TRILHA_TIMESTAMP_SIZE, "%04d-%02d-01T00:00:00Z", (int)(month / 12 % 10000), (int)(month % 12 + 1));
  return (trilha_archive_job){.size = sizeof(trilha_archive_job),
                              .before = before,
                              .part_bytes = trilha_node_number(archive, "file_mib") << 20};
}

const char *trilha_cli_format_bytes(int64_t bytes, char out[TRILHA_CLI_BYTES_SIZE]) {
  static const char *const units[] = {"KiB", "MiB", "GiB", "TiB"};
  size_t unit = 0;
  int64_t tenths = bytes * 10 / 1024;
  for (; tenths >= 10240 && unit + 1 < sizeof units / sizeof *units; unit++) tenths /= 1024;
  snprintf(out, TRILHA_CLI_BYTES_SIZE, "%lld.%d %s", (long long)(tenths / 10), (int)(tenths % 10), units[unit]);
  return out;
}
