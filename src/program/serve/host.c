/* serve/host: what the service gives the shared routes, and the routes that only it has. */
#include "base/diagnostics.h"
#include "base/error.h"
#include "serve/serve_internal.h"

#define SUBJECTS "/api/v1/subjects/"
#define OUTBOX   "/api/v1/outbox/*"

static const trilha_api_route ROUTES[] = {
    {"/api/events/dlq/reprocessar", "POST", TRILHA_ROUTE_REPROCESS, trilha_api_reprocess},
    {"/api/v1/gauges", "GET", TRILHA_ROUTE_GAUGES, trilha_api_gauges},
    {"/api/v1/overview", "GET", TRILHA_ROUTE_OVERVIEW, trilha_api_overview},
    {"/api/v1/instances/*/start", "POST", TRILHA_ROUTE_INSTANCE_START, trilha_api_instance_start},
    {"/api/v1/instances/*/reload", "POST", TRILHA_ROUTE_INSTANCE_RELOAD, trilha_api_instance_reload},
    {SUBJECTS "report", "POST", TRILHA_ROUTE_SUBJECT_REPORT, trilha_api_subject_report},
    {SUBJECTS "export", "POST", TRILHA_ROUTE_SUBJECT_EXPORT, trilha_api_subject_export},
    {SUBJECTS "erase", "POST", TRILHA_ROUTE_SUBJECT_ERASE, trilha_api_subject_erase},
    {"/api/v1/findings", "GET", TRILHA_ROUTE_FINDINGS, trilha_api_findings},
    {"/api/v1/outbox/sources", "GET", TRILHA_ROUTE_OUTBOX_SOURCES, trilha_api_outbox_sources},
    {OUTBOX "/check", "GET", TRILHA_ROUTE_OUTBOX_CHECK, trilha_api_outbox_check},
    {OUTBOX "/gauges", "GET", TRILHA_ROUTE_OUTBOX_GAUGES, trilha_api_outbox_gauges},
    {0},
};

trilha_serve *trilha_serve_of(const trilha_call *call) {
  return ((const trilha_serve_request *)call->host_state)->serve;
}

static trilha_sources *sources_of(const trilha_call *call) {
  return ((const trilha_serve_request *)call->host_state)->sources;
}

static bool source_at(const trilha_call *call, size_t index, trilha_api_source *ret_source) {
  const trilha_config_source *source = trilha_sources_at(sources_of(call), index);
  if (source == NULL) return false;
  *ret_source = (trilha_api_source){source->name, source->schema.data, trilha_config_retry_ms(source)};
  return true;
}

static trilha_status take_outbox(trilha_call *call, trilha_text source, trilha_outbox **ret_outbox, trilha_error *err) {
  return trilha_sources_take(sources_of(call), source, ret_outbox, err);
}

static void give_outbox(trilha_call *call, trilha_text source, trilha_outbox *outbox) {
  trilha_sources_give(sources_of(call), source, outbox);
}

/* A retry waits for another process, so only some of the server's threads may do it at once. */
static trilha_status retry_dead_letters(trilha_call *call, trilha_retry_run *run, trilha_error *err) {
  trilha_serve *serve = trilha_serve_of(call);
  run->options.wait_ms = serve->reprocess_wait_ms;
  const trilha_status status =
      atomic_fetch_add(&serve->reprocesses, 1) < serve->reprocess_most || run->options.dry_run
          ? trilha_dead_letters_run(call->log, run, err)
          : trilha_error_set(err, TRILHA_UNAVAILABLE, "REPROCESS_BUSY", "other retries are waiting");
  atomic_fetch_sub(&serve->reprocesses, 1);
  return status;
}

static void log_view(trilha_call *call, trilha_text source, const char *action) {
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "user", call->caller.identity.subject);
  trilha_fields_text(&fields, "source", source);
  trilha_fields_string(&fields, "action", action);
  trilha_emit(&call->diagnostics, TRILHA_INFO, "console.viewed", "a user viewed the data of all tenants", &fields);
}

static void write_failed(trilha_call *call, trilha_api_store store, const trilha_error *error) {
  if (store == TRILHA_API_LOG)
    trilha_sample_heard(&trilha_serve_of(call)->sample, error);
  else if (call->log != NULL)
    trilha_sample_heard_of_source(&trilha_serve_of(call)->sample, error);
}

static void add_keyring(trilha_call *call, trilha_buffer *keyring) {
  trilha_gate *gate = &trilha_serve_of(call)->gate;
  pthread_rwlock_rdlock(&gate->lock);
  trilha_buffer_add_text(keyring, trilha_config_text(gate->rules->config, TRILHA_SETTING_KEYRING));
  pthread_rwlock_unlock(&gate->lock);
}

/* A slow archive can hold a request for an hour, so readers of events leave one worker to the other routes. */
static void read_events(trilha_call *call, const trilha_api_route *r) {
  enum { WAIT_MS = 2000, POLL_MS = 2 };
  trilha_serve *serve = trilha_serve_of(call);
  const trilha_deadline gives_up = trilha_deadline_in_ms(WAIT_MS);
  pthread_mutex_lock(&serve->sample.mutex);
  const bool has_archive = serve->sample.log.log.archive_parts > 0;
  pthread_mutex_unlock(&serve->sample.mutex);
  while (atomic_fetch_add(&serve->readers, 1) >= serve->readers_most && has_archive) {
    atomic_fetch_sub(&serve->readers, 1);
    if (trilha_deadline_passed(gives_up)) {
      trilha_answer_problem(call->answer, 503, "ARCHIVE_UNAVAILABLE", "too many slow reads of events; retry later");
      trilha_http_answer_header_add(call->answer, "Retry-After", "5");
      return;
    }
    trilha_clock_sleep_ms(POLL_MS);
  }
  r->run(call);
  atomic_fetch_sub(&serve->readers, 1);
}

const trilha_api_host trilha_serve_host = {.is_service = true,
                                           .routes = ROUTES,
                                           .source_at = source_at,
                                           .take_outbox = take_outbox,
                                           .give_outbox = give_outbox,
                                           .retry_dead_letters = retry_dead_letters,
                                           .log_view = log_view,
                                           .write_failed = write_failed,
                                           .add_keyring = add_keyring,
                                           .read_events = read_events};
