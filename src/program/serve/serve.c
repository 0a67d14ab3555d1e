/* serve: putting the server together, reloading what may change, and ending it. */
#include "serve/serve.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/diagnostics.h"
#include "base/error.h"
#include "config/node.h"
#include "serve/serve_internal.h"
#include "trilha/archive.h"
#include "trilha/audit.h"

enum { LOCAL_REQUESTS_PER_MINUTE = 60000 };

static trilha_status local_rules(const trilha_serve_local *local, trilha_gate_rules *rules, trilha_error *err) {
  trilha_status status = trilha_networks_new(&TRILHA_TEXT("127.0.0.1"), 1, &rules->allow, err);
  if (status == TRILHA_OK) status = trilha_networks_new(NULL, 0, &rules->trusted, err);
  if (status == TRILHA_OK) status = trilha_keys_new(&rules->keys, err);
  return status == TRILHA_OK ? trilha_console_new_local(local->user, local->read_only, &rules->console, err) : status;
}

/* *ret_rules is the caller's on failure too. */
static trilha_status rules_new(trilha_serve *serve, trilha_config *config, trilha_gate_rules **ret_rules,
                               trilha_error *err) {
  bool full = !serve->without_api && serve->local == NULL;
  trilha_status status = full ? trilha_gate_rules_new(config, ret_rules, err) : TRILHA_OK;
  if (status != TRILHA_OK) return status;
  if (!full) *ret_rules = calloc(1, sizeof **ret_rules);
  trilha_gate_rules *rules = *ret_rules;
  if (rules == NULL) return trilha_error_no_memory(err);
  rules->config = trilha_config_retain(config);
  if (full) {
    status = trilha_console_new(config, &rules->token, &serve->diagnostics, &rules->console, err);
    trilha_console_share(rules->console, trilha_serve_logins(serve));
    return status;
  }
  if (serve->local != NULL) return local_rules(serve->local, rules, err);
  size_t count = 0;
  const trilha_text *networks = trilha_config_list(config, TRILHA_SETTING_STATUS_ALLOW, &count);
  return trilha_networks_new(networks, count, &rules->status_allow, err);
}

static trilha_status gate_start(trilha_serve *serve, trilha_config *config, trilha_error *err) {
  pthread_rwlock_init(&serve->gate.lock, NULL);
  trilha_status status = rules_new(serve, config, &serve->gate.rules, err);
  if (status == TRILHA_OK && serve->local != NULL)
    status = trilha_rate_new(LOCAL_REQUESTS_PER_MINUTE, LOCAL_REQUESTS_PER_MINUTE, &serve->gate.requests, err);
  else if (status == TRILHA_OK)
    status = trilha_rate_new(trilha_config_number(config, TRILHA_SETTING_API_REQUESTS_PER_MINUTE),
                             trilha_config_number(config, TRILHA_SETTING_API_BURST), &serve->gate.requests, err);
  if (status == TRILHA_OK) status = trilha_rate_new(1, 1, &serve->gate.reprocesses, err);
  trilha_text url = trilha_config_text(config, TRILHA_SETTING_ACCESS_JWKS_URL);
  if (status == TRILHA_OK && url.data != NULL && !serve->without_api && serve->local == NULL)
    status = trilha_jwks_start(url, trilha_config_text(config, TRILHA_SETTING_ACCESS_JWKS_CA),
                               trilha_config_proxy(config, url.data), serve->gate.rules->token.algorithms,
                               &serve->diagnostics, &serve->gate.jwks, err);
  return status;
}

static trilha_http_options listener(trilha_serve *serve, const trilha_config *config) {
  return (trilha_http_options){
      .workers = (unsigned)trilha_config_number(config, TRILHA_SETTING_LIMITS_WORKERS),
      .connections_max = (unsigned)trilha_config_number(config, TRILHA_SETTING_LIMITS_CONNECTIONS),
      .header_bytes_max = (size_t)trilha_config_number(config, TRILHA_SETTING_LIMITS_HEADER_BYTES),
      .body_bytes_max = (size_t)trilha_config_number(config, TRILHA_SETTING_LIMITS_BODY_BYTES),
      .request_ms = trilha_config_number(config, TRILHA_SETTING_LIMITS_REQUEST_MS),
      .response_ms = trilha_config_number(config, TRILHA_SETTING_LIMITS_RESPONSE_MS),
      .user = serve,
      .diagnostics = &serve->diagnostics};
}

/* Starts a listener, or only validates its options. */
typedef trilha_status (*listening)(const trilha_http_options *options, trilha_http_server **ret_server,
                                   trilha_error *err);

static trilha_status start_api(trilha_serve *serve, const trilha_config *config, trilha_http_options *api,
                               listening start, trilha_error *err) {
  trilha_certificate_files files;
  trilha_status status = trilha_certificate_read(config, &files, err);
  api->certificate = files.pair;
  if (status == TRILHA_OK) status = start(api, &serve->api, err);
  trilha_certificate_done(&files);
  return status;
}

static bool overlap(const trilha_http_options *a, const trilha_http_options *b) {
  const bool any = trilha_text_is(a->address, "0.0.0.0") || trilha_text_is(b->address, "0.0.0.0");
  const bool both_v4 = trilha_text_find(a->address, ':') == NULL && trilha_text_find(b->address, ':') == NULL;
  return a->port != 0 && a->port == b->port && (trilha_text_equal(a->address, b->address) || (any && both_v4));
}

static trilha_status listen_on(trilha_serve *serve, const trilha_config *config, listening start, trilha_error *err) {
  trilha_http_options api = listener(serve, config), second = api;
  api.name = "api";
  api.address = trilha_config_text(config, TRILHA_SETTING_API_ADDRESS);
  api.port = (unsigned)trilha_config_number(config, TRILHA_SETTING_API_PORT);
  api.handler = trilha_serve_api_handle;
  if (serve->local != NULL) {
    api.address = TRILHA_TEXT("127.0.0.1");
    api.port = serve->local->port;
    return start(&api, &serve->api, err);
  }
  second.name = "status";
  second.address = trilha_config_text(config, TRILHA_SETTING_STATUS_ADDRESS);
  second.port = (unsigned)trilha_config_number(config, TRILHA_SETTING_STATUS_PORT);
  second.handler = trilha_serve_status_handle;
  second.workers = 2; /* nothing there waits for the store */
  if (!serve->without_api && overlap(&api, &second))
    return trilha_error_set(err, TRILHA_IO, "LISTEN_FAILED",
                            "serve.api.port and serve.status.port are both %u: change one", api.port);
  trilha_status status = serve->without_api ? TRILHA_OK : start_api(serve, config, &api, start, err);
  return status == TRILHA_OK ? start(&second, &serve->status, err) : status;
}

static trilha_status validate_listener(const trilha_http_options *options, trilha_http_server **ret_server,
                                       trilha_error *err) {
  return trilha_http_validate(options, err);
}

trilha_status trilha_serve_validate(trilha_config *config, bool without_api, trilha_error *err) {
  trilha_serve *serve = calloc(1, sizeof *serve);
  if (serve == NULL) return trilha_error_no_memory(err);
  serve->without_api = without_api;
  trilha_status status = rules_new(serve, config, &serve->gate.rules, err);
  if (status == TRILHA_OK) status = listen_on(serve, config, validate_listener, err);
  trilha_gate_rules_free(serve->gate.rules);
  free(serve);
  return status;
}

static void say_started(trilha_serve *serve) {
  trilha_fields fields = {0};
  if (!serve->without_api) trilha_fields_i64(&fields, "api_port", trilha_http_port(serve->api));
  trilha_fields_i64(&fields, "status_port", trilha_http_port(serve->status));
  if (!serve->without_api) trilha_fields_i64(&fields, "keys", (int64_t)trilha_keys_count(serve->gate.rules->keys));
  trilha_emit(&serve->diagnostics, TRILHA_INFO, "serve.started", "the server is listening", &fields);
}

trilha_status trilha_serve_start(const trilha_serve_options *options, trilha_serve **ret_serve, trilha_error *err) {
  trilha_serve *serve = calloc(1, sizeof *serve);
  if (serve == NULL) return trilha_error_no_memory(err);
  trilha_config *config = options->config;
  unsigned workers = (unsigned)trilha_config_number(config, TRILHA_SETTING_LIMITS_WORKERS);
  serve->handle = options->handle;
  serve->diagnostics = options->diagnostics;
  serve->without_api = options->without_api;
  serve->local = options->local;
  serve->extra = options->extra;
  serve->started_us = trilha_clock_wall_us();
  serve->stop_ms = trilha_config_number(config, TRILHA_SETTING_LIMITS_STOP_MS);
  serve->alert_at = trilha_config_number(config, TRILHA_SETTING_DEAD_LETTERS_ALERT_AT);
  serve->reprocess_wait_ms = (unsigned)trilha_config_number(config, TRILHA_SETTING_API_REPROCESS_WAIT_MS);
  serve->readers_most = workers < 2 ? 1 : workers - 1;
  serve->reprocess_most = workers < 2 ? 1 : workers / 2;
  trilha_status status = gate_start(serve, config, err);
  if (status == TRILHA_OK) status = trilha_error_map_new(&serve->errors, err);
  if (status == TRILHA_OK) status = trilha_sample_start(&serve->sample, serve->handle, err);
  if (status == TRILHA_OK) status = trilha_monitor_new(serve, &serve->monitor, err);
  if (status == TRILHA_OK) status = trilha_outboxes_start(config, serve->monitor, &serve->outboxes, err);
  if (status == TRILHA_OK) status = trilha_monitor_start(serve->monitor, err);
  if (status == TRILHA_OK && serve->local == NULL)
    status = trilha_alerts_start(serve->monitor, serve->outboxes, config, &serve->diagnostics, &serve->alerts, err);
  trilha_sources *sources = NULL;
  if (status == TRILHA_OK) status = trilha_sources_new(config, workers, &sources, err);
  serve->sources = sources;
  if (status == TRILHA_OK) status = listen_on(serve, config, trilha_http_start, err);
  if (status != TRILHA_OK) {
    trilha_serve_stop(serve);
    return status;
  }
  *ret_serve = serve;
  if (serve->local != NULL) return TRILHA_OK;
  if (!serve->without_api) trilha_gate_report(&serve->gate, &serve->diagnostics);
  say_started(serve);
  return TRILHA_OK;
}

/* --- reloading -----------------------------------------------------------------------------------------------------
 */

/* What a reload brings in: all of it is ready before anything of it takes effect. */
typedef struct renewal {
  trilha_gate_rules *rules;
  trilha_sources *sources;
  trilha_http_engine *engine; /* NULL: the certificate is the same */
} renewal;

static trilha_status renewal_prepare(trilha_serve *serve, trilha_config *config, renewal *r, trilha_error *err) {
  trilha_certificate_files files;
  trilha_status status = rules_new(serve, config, &r->rules, err);
  unsigned workers = (unsigned)trilha_config_number(config, TRILHA_SETTING_LIMITS_WORKERS);
  if (status == TRILHA_OK) status = trilha_sources_new(config, workers, &r->sources, err);
  if (status != TRILHA_OK || serve->without_api) return status;
  status = trilha_certificate_read(config, &files, err);
  bool had = trilha_http_certificate_expires_s(serve->api) != 0;
  if (status == TRILHA_OK && had != (files.pair.chain != NULL))
    status = trilha_error_set(err, TRILHA_INVALID, "CERTIFICATE_SWITCHED",
                              "switching a listener between TLS and plain HTTP needs a restart");
  if (status == TRILHA_OK && had) status = trilha_http_renewal_prepare(serve->api, &files.pair, &r->engine, err);
  trilha_certificate_done(&files);
  return status;
}

static void renewal_use(trilha_serve *serve, renewal *r) {
  pthread_rwlock_wrlock(&serve->gate.lock);
  trilha_gate_rules *old = serve->gate.rules;
  trilha_console_adopt(r->rules->console, old->console);
  serve->gate.rules = r->rules;
  pthread_rwlock_unlock(&serve->gate.lock);
  r->rules = old;
  serve->sources = trilha_sources_succeed(serve->sources, r->sources);
  r->sources = NULL;
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "certificate", r->engine == NULL ? "same" : "renewed");
  trilha_http_renewal_use(serve->api, r->engine);
  r->engine = NULL;
  trilha_emit(&serve->diagnostics, TRILHA_INFO, "serve.reloaded", "the configuration was reloaded", &fields);
}

trilha_status trilha_serve_reload(trilha_serve *serve, trilha_config *config, trilha_text user, trilha_error *err) {
  renewal fresh = {0};
  trilha_error own = {0};
  if (err == NULL) err = &own;
  trilha_audit_entry entry = {.entity = TRILHA_TEXT("configuration"),
                              .entity_id = TRILHA_TEXT("serve"),
                              .change_type = TRILHA_TEXT("Updated"),
                              .action = TRILHA_TEXT("trilha.configuration.reloaded"),
                              .user = user};
  trilha_status status = renewal_prepare(serve, config, &fresh, err);
  if (status == TRILHA_OK && serve->handle != NULL) status = trilha_audit_write(serve->handle, &entry, err);
  if (status == TRILHA_OK) status = trilha_outboxes_replace(serve->outboxes, config, err);
  if (status == TRILHA_OK) {
    renewal_use(serve, &fresh);
    if (!serve->without_api) trilha_gate_report(&serve->gate, &serve->diagnostics);
    trilha_jwks_refresh(serve->gate.jwks, serve->gate.rules->token.algorithms);
  } else {
    trilha_fields fields = {0};
    trilha_sample_heard(&serve->sample, err);
    trilha_fields_error(&fields, err);
    trilha_emit(&serve->diagnostics, TRILHA_ERROR, "serve.reload_failed", "the old configuration stays", &fields);
  }
  trilha_http_renewal_abandon(fresh.engine);
  trilha_sources_free(fresh.sources);
  trilha_gate_rules_free(fresh.rules);
  return status;
}

void trilha_serve_check_again(trilha_serve *serve) {
  trilha_monitor_outdate(serve->monitor, true);
}

bool trilha_serve_new_login_code(trilha_serve *serve, char *ret_code) {
  return trilha_console_new_code(serve->gate.rules->console, ret_code);
}

unsigned trilha_serve_api_port(const trilha_serve *serve) {
  return trilha_http_port(serve->api);
}

unsigned trilha_serve_status_port(const trilha_serve *serve) {
  return trilha_http_port(serve->status);
}

void trilha_serve_stop(trilha_serve *serve) {
  if (serve == NULL) return;
  /* A query of a slow bucket could take an hour. Settings with a problem end its transfers. */
  const trilha_archive_options ended = {.problem = "the service is stopping"};
  if (!trilha_http_drain(serve->api, serve->stop_ms)) (void)!trilha_archive_configure(serve->handle, &ended, NULL);
  trilha_http_stop(serve->api, 0);
  trilha_http_stop(serve->status, 0);
  trilha_alerts_stop(serve->alerts);
  trilha_outboxes_stop(serve->outboxes);
  trilha_monitor_free(serve->monitor);
  trilha_sources_free(serve->sources);
  trilha_sample_stop(&serve->sample);
  trilha_jwks_stop(serve->gate.jwks);
  trilha_rate_free(serve->gate.requests);
  trilha_rate_free(serve->gate.reprocesses);
  trilha_gate_rules_free(serve->gate.rules);
  trilha_error_map_free(serve->errors);
  pthread_rwlock_destroy(&serve->gate.lock);
  free(serve);
}
