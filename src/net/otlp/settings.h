/* otlp/settings: what an exporter does, from trilha_otlp_options and OpenTelemetry's variables. */
#ifndef TRILHA_OTLP_SETTINGS_H
#define TRILHA_OTLP_SETTINGS_H

#include "telemetry/telemetry.h"
#include "trilha/trilha.h"

enum { TRILHA_OTLP_HEADERS_MAX = 32 /* of one signal */ };

/* Where traces, or metrics, go. It owns its strings. */
typedef struct trilha_otlp_signal {
  char *url; /* NULL: this signal is not exported */
  char *ca_file, *client_certificate, *client_key, *proxy, *proxy_ca_file;
  char *headers[TRILHA_OTLP_HEADERS_MAX];
  size_t header_count;
  int64_t interval_ms, timeout_ms;
  bool protobuf;
} trilha_otlp_signal;

typedef struct trilha_otlp_resource {
  char *service_name;
  char instance_id[37]; /* empty when `attributes` has one */
  char *attributes;     /* the user's, as JSON key-value objects with a comma before each; NULL: none */
  int64_t started_us;
} trilha_otlp_resource;

typedef struct trilha_otlp_settings {
  trilha_otlp_signal traces, metrics;
  trilha_otlp_resource resource;
  trilha_sampler sampler;
  size_t queue_max;
  int64_t flush_ms;
} trilha_otlp_settings;

/* Reads the options, and over them the variables of `lookup` (may be NULL). Call trilha_otlp_settings_done()
 * afterwards, also on failure.
 *
 * Without `lookup` an invalid option is USAGE (OTLP_ENDPOINT, OTLP_HEADERS, OTLP_QUEUE, OTLP_SERVICE_NAME). With it,
 * every invalid value is reported as a warning and ignored. */
trilha_status trilha_otlp_settings_read(const trilha_otlp_options *options, trilha_variable_lookup lookup, void *user,
                                        const trilha_diagnostics *diagnostics, trilha_otlp_settings *ret_settings,
                                        trilha_error *err) TRILHA_MUST_USE;
void trilha_otlp_settings_done(trilha_otlp_settings *settings);

#endif
