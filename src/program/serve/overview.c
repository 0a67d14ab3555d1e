/* serve/overview: the routes that answer from the server's memory, and so also while a database is unreachable. */
#include "base/clock.h"
#include "base/diagnostics.h"
#include "serve/console_routes.h"
#include "view/object.h"

static void write_caller(trilha_buffer *out, const trilha_token_identity *identity, trilha_sources *sources) {
  trilha_view_string(out, "subject", identity->subject);
  trilha_view_string(out, "role", identity->read_only ? "viewer" : "operator");
  trilha_view_bool(out, "all_tenants", identity->all_tenants);
  trilha_view_open_array(out, "tenants");
  const char *tenant = identity->tenants;
  for (size_t i = 0; !identity->all_tenants && i < identity->tenant_count; i++, tenant += strlen(tenant) + 1)
    trilha_view_item(out, trilha_text_of(tenant));
  trilha_view_close_array(out);
  trilha_view_bool(out, "lists_sources", identity->lists_sources);
  trilha_view_open_array(out, "sources");
  const trilha_config_source *source;
  for (size_t i = 0; (source = trilha_sources_at(sources, i)) != NULL; i++) trilha_view_item(out, source->name);
  trilha_view_close_array(out);
  trilha_view_string(out, "version", trilha_version());
}

void trilha_api_me(trilha_call *call) {
  if (!trilha_api_no_parameters(call)) return;
  TRILHA_VIEW_OBJECT(&call->answer->body, write_caller, &call->caller.identity, call->serve->sources);
  trilha_answer_json(call);
}

/* Returns 0 after answering 400. */
static size_t points_of(trilha_call *call) {
  enum { POINTS_DEFAULT = 120 };
  trilha_parameter points = {.name = "points", .is_number = true, .least = 1};
  TRILHA_BUFFER_SCOPED memory;
  trilha_buffer_init(&memory, 0);
  if (!trilha_api_parameters(call, &points, 1, &memory)) return 0;
  return points.given ? (size_t)points.number : POINTS_DEFAULT;
}

static void write_log_gauges(trilha_buffer *out, trilha_serve *serve, size_t points) {
  trilha_sample *sample = &serve->sample;
  char started[TRILHA_TIMESTAMP_SIZE];
  trilha_timestamp_format(serve->started_us / 1000000 * 1000000, started);
  trilha_view_string(out, "started", started);
  trilha_view_number(out, "requests", trilha_count_from(&serve->counters, 0));
  trilha_view_number(out, "server_errors", trilha_count_from(&serve->counters, 500));
  pthread_mutex_lock(&sample->mutex);
  trilha_view_bool(out, "up", trilha_sample_is_up(sample));
  trilha_view_string(out, "error", sample->up || sample->error.code[0] == '\0' ? NULL : sample->error.code);
  trilha_view_string(out, "audit_error", sample->trail_code[0] == '\0' ? NULL : sample->trail_code);
  trilha_history_write(&sample->history, points, out);
  pthread_mutex_unlock(&sample->mutex);
}

void trilha_api_gauges(trilha_call *call) {
  const size_t points = points_of(call);
  if (points == 0) return;
  TRILHA_VIEW_OBJECT(&call->answer->body, write_log_gauges, call->serve, points);
  trilha_answer_json(call);
}

void trilha_api_outbox_gauges(trilha_call *call) {
  const size_t points = points_of(call);
  if (points == 0 || !trilha_api_all_tenants(call)) return;
  if (trilha_outboxes_write_history(call->serve->outboxes, call->operands[0], points, &call->answer->body))
    trilha_answer_json(call);
  else
    trilha_answer_problem(call->answer, 404, "SOURCE_NOT_FOUND", "no outbox is registered by this name");
}

/* --- the overview --------------------------------------------------------------------------------------------- */

/* The monitor does not keep findings by tenant, so this is the one case in which a database is asked. */
static void check_tenants(trilha_call *call, const trilha_config_source *source, trilha_picture *picture) {
  const trilha_token_identity *identity = &call->caller.identity;
  const trilha_doctor_options options = {.visit = trilha_picture_add, .user = picture};
  const trilha_doctor_outbox where = {.name = source->name.data, .is_declared = true};
  trilha_sources *sources = call->serve->sources;
  trilha_outbox *outbox = NULL;
  if (trilha_sources_take(sources, source->name, &outbox, NULL) != TRILHA_OK) {
    trilha_doctor_run_failure(&options, &where, NULL);
    return;
  }
  const char *tenant = identity->tenants;
  for (size_t i = 0; i < identity->tenant_count; i++, tenant += strlen(tenant) + 1)
    trilha_doctor_run_tenant(&options, &where, outbox, trilha_text_of(tenant));
  trilha_sources_give(sources, source->name, outbox);
}

/* Also adds the source's findings to `whole`. */
static void write_source(trilha_buffer *out, trilha_call *call, const trilha_config_source *source,
                         trilha_picture *whole) {
  const bool all_tenants = call->caller.identity.all_tenants;
  trilha_picture full = {0}, narrow = {0};
  trilha_outboxes_picture(call->serve->outboxes, source->name, &full);
  if (!all_tenants && trilha_picture_narrow(&narrow, &full)) check_tenants(call, source, &narrow);
  const trilha_picture *shown = all_tenants ? &full : &narrow;
  trilha_view_text(out, "source", source->name);
  trilha_tally_view(out, &shown->tally);
  if (all_tenants) trilha_outboxes_write_destinations(call->serve->outboxes, source->name, out);
  trilha_picture_merge(whole, shown);
  trilha_picture_done(&full);
  trilha_picture_done(&narrow);
}

static void warn_of_no_tenant(trilha_call *call) {
  enum { AGAIN_S = 60 };
  trilha_serve *serve = call->serve;
  const int64_t now_ns = trilha_clock_monotonic_ns(), last_ns = serve->no_tenant_logged_ns;
  if (last_ns != 0 && now_ns - last_ns < AGAIN_S * INT64_C(1000000000)) return;
  serve->no_tenant_logged_ns = now_ns;
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "user", call->caller.identity.subject);
  trilha_emit(&serve->diagnostics, TRILHA_WARNING, "serve.no_tenant",
              "a token lacks the claim of serve.access.tenant_claim, so its user sees nothing", &fields);
}

static void write_overview(trilha_buffer *out, trilha_call *call, const trilha_instances *instances, size_t points) {
  const trilha_token_identity *identity = &call->caller.identity;
  const bool has_tenants = identity->all_tenants || identity->tenant_count > 0;
  const trilha_finding_style style = trilha_api_finding_style(call);
  const trilha_sources *sources = call->serve->sources;
  const trilha_config_source *source;
  trilha_picture picture = {0};
  if (identity->all_tenants) trilha_monitor_log_picture(call->serve->monitor, &picture);
  if (!has_tenants) trilha_picture_without_tenants(&picture);
  if (!has_tenants) warn_of_no_tenant(call);
  trilha_view_open_array(out, "sources");
  for (size_t i = 0; has_tenants && (source = trilha_sources_at(sources, i)) != NULL; i++)
    TRILHA_VIEW_OBJECT(out, write_source, call, source, &picture);
  trilha_view_close_array(out);
  trilha_picture_view(out, &picture, style);
  trilha_view_name(out, "instances");
  trilha_instances_view(out, identity->all_tenants ? instances : NULL, style.causes);
  trilha_view_name(out, "log");
  if (identity->all_tenants)
    TRILHA_VIEW_OBJECT(out, write_log_gauges, call->serve, points);
  else
    trilha_buffer_add_string(out, "null");
  trilha_picture_done(&picture);
}

void trilha_api_overview(trilha_call *call) {
  const size_t points = points_of(call);
  trilha_instances *instances = NULL;
  trilha_error error = {0};
  if (points == 0) return;
  trilha_monitor_await(call->serve->monitor);
  if (trilha_monitor_instances(call->serve->monitor, &instances, &error) == TRILHA_OK) {
    TRILHA_VIEW_OBJECT(&call->answer->body, write_overview, call, instances, points);
    trilha_answer_json(call);
  } else {
    trilha_answer_error(call, &error);
  }
  trilha_instances_free(instances);
}
