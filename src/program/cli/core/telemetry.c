/* cli/core/telemetry: the configuration's telemetry settings, and OpenTelemetry's variables over them. */
#include "cli/core/telemetry.h"

#include <fnmatch.h>
#include <stdlib.h>

/* The library lets OpenTelemetry's variables override the options. Our own variables rank higher, so each hides the
 * ones that would replace it. An inherited protocol belongs to the inherited endpoint. */
static const char *lookup(void *user, const char *name) {
  static const struct {
    const char *pattern;
    trilha_setting setting;
  } hidden[] = {{"OTEL_EXPORTER_OTLP_*ENDPOINT", TRILHA_SETTING_OTLP_ENDPOINT},
                {"OTEL_EXPORTER_OTLP_*PROTOCOL", TRILHA_SETTING_OTLP_ENDPOINT},
                {"OTEL_EXPORTER_OTLP_*HEADERS", TRILHA_SETTING_OTLP_HEADERS},
                {"OTEL_EXPORTER_OTLP_CERTIFICATE", TRILHA_SETTING_OTLP_CERTIFICATE},
                {"OTEL_EXPORTER_OTLP_*S_CERTIFICATE", TRILHA_SETTING_OTLP_CERTIFICATE},
                {"OTEL_EXPORTER_OTLP_*TIMEOUT", TRILHA_SETTING_OTLP_TIMEOUT_MS},
                {"OTEL_BSP_SCHEDULE_DELAY", TRILHA_SETTING_OTLP_INTERVAL_MS},
                {"OTEL_METRIC_EXPORT_INTERVAL", TRILHA_SETTING_OTLP_INTERVAL_MS},
                {"OTEL_BSP_MAX_QUEUE_SIZE", TRILHA_SETTING_OTLP_QUEUE_MAX}};
  const trilha_config *const *config = user;
  for (trilha_setting s = TRILHA_SETTING_PROXY_URL; s <= TRILHA_SETTING_PROXY_EXCEPT; s++)
    if (strcmp(name, trilha_setting_variable(s)) == 0) return trilha_config_text(*config, s).data;
  const char *own = getenv(trilha_setting_variable(TRILHA_SETTING_TELEMETRY_SERVICE_NAME));
  if (strcmp(name, "OTEL_SERVICE_NAME") == 0 && own != NULL && own[0] != '\0') return own;
  const char *value = getenv(name);
  for (size_t i = 0; value != NULL && i < sizeof hidden / sizeof hidden[0]; i++) {
    own = getenv(trilha_setting_variable(hidden[i].setting));
    if (own != NULL && own[0] != '\0' && fnmatch(hidden[i].pattern, name, 0) == 0) return NULL;
  }
  return value;
}

trilha_status trilha_cli_open_with_telemetry(const trilha_options *options, const trilha_config *config,
                                             trilha **ret_handle, trilha_error *error) {
  if (config == NULL) return trilha_open(options, ret_handle, error);
  trilha_options all = *options;
  all.otlp =
      (trilha_otlp_options){.endpoint = trilha_config_text(config, TRILHA_SETTING_OTLP_ENDPOINT).data,
                            .headers = trilha_config_text(config, TRILHA_SETTING_OTLP_HEADERS).data,
                            .ca_file = trilha_config_text(config, TRILHA_SETTING_OTLP_CERTIFICATE).data,
                            .service_name = trilha_config_text(config, TRILHA_SETTING_TELEMETRY_SERVICE_NAME).data,
                            .interval_ms = (unsigned)trilha_config_number(config, TRILHA_SETTING_OTLP_INTERVAL_MS),
                            .timeout_ms = (unsigned)trilha_config_number(config, TRILHA_SETTING_OTLP_TIMEOUT_MS),
                            .queue_max = (unsigned)trilha_config_number(config, TRILHA_SETTING_OTLP_QUEUE_MAX),
                            .flush_ms = (unsigned)trilha_config_number(config, TRILHA_SETTING_OTLP_FLUSH_MS)};
  all.lookup = lookup;
  all.lookup_user = &config;
  return trilha_open(&all, ret_handle, error);
}
