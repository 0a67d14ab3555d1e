/* sources/archive_settings: see archive_settings.h. */
#include "sources/archive_settings.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/error.h"

const trilha_config_node *trilha_archive_section(const trilha_config *config) {
  return config == NULL ? NULL : trilha_config_section(config, "archive");
}

trilha_status trilha_archive_apply_settings(trilha *handle, const trilha_config *config, const char *location,
                                            trilha_error *error) {
  const trilha_config_node *archive = trilha_archive_section(config), *s3 = trilha_node_member(archive, "s3");
  const char *endpoint = trilha_node_text(s3, "endpoint"), *region = trilha_node_text(s3, "region");
  char amazon[128];
  snprintf(amazon, sizeof amazon, "https://s3.%s.amazonaws.com", region == NULL ? "" : region);
  const trilha_proxy proxy = trilha_config_proxy(config, endpoint != NULL ? endpoint : amazon);
  const trilha_archive_options options = {.location = location != NULL ? location : trilha_node_text(archive, "to"),
                                          .endpoint = endpoint,
                                          .region = region,
                                          .access_key_id = trilha_node_text(s3, "access_key_id"),
                                          .secret_access_key = trilha_node_text(s3, "secret_access_key"),
                                          .session_token = trilha_node_text(s3, "session_token"),
                                          .ca_file = trilha_node_text(s3, "ca_file"),
                                          .secret_access_key_file = trilha_node_text(s3, "secret_access_key_file"),
                                          .credentials_file = trilha_node_text(s3, "credentials_file"),
                                          .credential_process = trilha_node_words(s3, "credential_process", NULL),
                                          .proxy = proxy.url,
                                          .proxy_ca_file = proxy.ca_file};
  return trilha_archive_configure(handle, &options, error);
}

trilha_status trilha_archive_check_sequences(int64_t sequences_ms, const trilha_config *config, trilha_error *error) {
  size_t count = 0;
  const trilha_config_source *sources = sequences_ms == 0 ? NULL : trilha_config_outboxes(config, &count);
  for (size_t i = 0; i < count; i++)
    if (sequences_ms < sources[i].restore_days * 86400000)
      return trilha_error_set(error, TRILHA_USAGE, "ARCHIVE_SETTING_INVALID",
                              "archive.sequences_days must be at least restore_days of the source %s (%lld), or 0; "
                              "otherwise a restored outbox could reuse a sequence unnoticed",
                              sources[i].name.data, (long long)sources[i].restore_days);
  return TRILHA_OK;
}

trilha_archive_job trilha_archive_configured_job(const trilha_config *config, char before[TRILHA_TIMESTAMP_SIZE]) {
  const trilha_config_node *archive = trilha_archive_section(config);
  trilha_timestamp_format(trilha_clock_wall_us(), before);
  const long month = strtol(before, NULL, 10) * 12 + strtol(before + strlen("YYYY-"), NULL, 10) - 1 -
                     (long)trilha_node_number(archive, "keep_months");
  snprintf(before, TRILHA_TIMESTAMP_SIZE, "%04d-%02d-01T00:00:00Z", (int)(month / 12 % 10000), (int)(month % 12 + 1));
  return (trilha_archive_job){.before = before,
                              .part_bytes = trilha_node_number(archive, "file_mib") << 20,
                              .ids_ms = trilha_node_number(archive, "ids_days") * 86400000,
                              .sequences_ms = trilha_node_number(archive, "sequences_days") * 86400000};
}
