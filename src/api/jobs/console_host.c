/* jobs/console_host: what an application gives the shared routes. Nothing stays open after a request. */
#include "jobs/console_internal.h"

enum { LOCK_TIMEOUT_MS = 5000, CONSUMER_WAIT_MS = 20000 };

static const trilha_api_route ROUTES[] = {
    {"/api/v1/overview", "GET", TRILHA_ROUTE_OVERVIEW, trilha_mounted_overview},
    {0},
};

static bool source_at(const trilha_call *call, size_t index, trilha_api_source *ret_source) {
  const trilha_mounted *mounted = call->host_state;
  if (index >= mounted->source_count) return false;
  *ret_source = mounted->sources[index].shown;
  return true;
}

static trilha_status take_outbox(trilha_call *call, trilha_text name, trilha_outbox **ret_outbox, trilha_error *err) {
  const trilha_mounted_source *source = trilha_mounted_source_named(call, name);
  if (source == NULL)
    return trilha_error_set(err, TRILHA_NOT_FOUND, "SOURCE_NOT_FOUND", "no outbox is registered by this name");
  const trilha_outbox_options where = {source->url, source->shown.schema, .lock_timeout_ms = LOCK_TIMEOUT_MS};
  trilha_error cause = {0}; /* its text may name a host or a path */
  trilha_mounted *mounted = call->host_state;
  if (trilha_spares_take(&mounted->spares, &where, ret_outbox, &cause) == TRILHA_OK) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "SOURCE_UNAVAILABLE", "the source cannot be reached: %s",
                          cause.code);
}

static void give_outbox(trilha_call *call, trilha_text name, trilha_outbox *outbox) {
  trilha_mounted *mounted = call->host_state;
  trilha_spares_give(&mounted->spares, trilha_mounted_source_named(call, name)->url, outbox);
}

static trilha_status retry_dead_letters(trilha_call *call, trilha_retry_run *run, trilha_error *err) {
  run->options.wait_ms = CONSUMER_WAIT_MS;
  return trilha_dead_letters_run(call->log, run, err);
}

static void log_view(trilha_call *call, trilha_text name, const char *action) {
  trilha_mounted_source_named(call, name)->viewed = action;
}

const trilha_api_host trilha_mounted_host = {.routes = ROUTES,
                                             .source_at = source_at,
                                             .take_outbox = take_outbox,
                                             .give_outbox = give_outbox,
                                             .retry_dead_letters = retry_dead_letters,
                                             .log_view = log_view};

static bool write_to_audit_trail(const trilha_call *call, const trilha_mounted_source *source) {
  const trilha_options where = {.store_url = source->url, .lock_timeout_ms = LOCK_TIMEOUT_MS};
  trilha *log = NULL;
  trilha_error error = {0};
  trilha_status status = trilha_open(&where, &log, &error);
  if (status == TRILHA_OK)
    status = trilha_api_write_view(log, &call->caller, source->shown.name, source->viewed, &error);
  trilha_close(log);
  return status == TRILHA_OK;
}

void trilha_mounted_record_views(const trilha_call *call, trilha_buffer *out) {
  const trilha_mounted *mounted = call->host_state;
  trilha_json_open_array(out, "views");
  for (size_t i = 0; call->answer->status == 200 && i < mounted->source_count; i++) {
    const trilha_mounted_source *source = &mounted->sources[i];
    if (source->viewed == NULL || (source->has_audit_trail && write_to_audit_trail(call, source))) continue;
    trilha_json_open(out);
    trilha_json_put_text(out, "source", source->shown.name);
    trilha_json_put_string(out, "action", source->viewed);
    trilha_json_close(out);
  }
  trilha_json_close_array(out);
}
