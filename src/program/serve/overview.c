/* serve/overview: the routes that answer from the server's memory, and so also while a database is unreachable. */
#include "base/clock.h"
#include "base/diagnostics.h"
#include "serve/serve_internal.h"
#include "view/object.h"

static void write_log_gauges(trilha_buffer *out, trilha_serve *serve, size_t points) {
  trilha_sample *sample = &serve->sample;
  char started[TRILHA_TIMESTAMP_SIZE];
  trilha_timestamp_format(serve->started_us / 1000000 * 1000000, started);
  trilha_json_put_string(out, "started", started);
  trilha_json_put_number(out, "requests", trilha_count_from(&serve->counters, 0));
  trilha_json_put_number(out, "server_errors", trilha_count_from(&serve->counters, 500));
  pthread_mutex_lock(&sample->mutex);
  trilha_json_put_bool(out, "up", trilha_sample_is_up(sample));
  trilha_json_put_string(out, "error", sample->up || sample->error.code[0] == '\0' ? NULL : sample->error.code);
  trilha_json_put_string(out, "audit_error", sample->trail_code[0] == '\0' ? NULL : sample->trail_code);
  trilha_history_write(&sample->history, points, out);
  pthread_mutex_unlock(&sample->mutex);
}

void trilha_api_gauges(trilha_call *call) {
  const size_t points = trilha_api_points(call);
  if (points == 0) return;
  TRILHA_JSON_PUT_OBJECT(&call->answer->body, write_log_gauges, trilha_serve_of(call), points);
  trilha_answer_json(call);
}

void trilha_api_outbox_gauges(trilha_call *call) {
  const size_t points = trilha_api_points(call);
  if (points == 0 || !trilha_api_all_tenants(call)) return;
  if (trilha_outboxes_write_history(trilha_serve_of(call)->outboxes, call->operands[0], points, &call->answer->body))
    trilha_answer_json(call);
  else
    trilha_answer_problem(call->answer, 404, "SOURCE_NOT_FOUND", "no outbox is registered by this name");
}

/* --- the overview --------------------------------------------------------------------------------------------- */

static void add_log_findings(trilha_call *call, trilha_picture *picture) {
  trilha_monitor_log_picture(trilha_serve_of(call)->monitor, picture);
}

static void add_source_findings(trilha_call *call, trilha_text source, trilha_picture *picture) {
  trilha_outboxes_picture(trilha_serve_of(call)->outboxes, source, picture);
}

static void write_destinations(trilha_call *call, trilha_text source, trilha_buffer *out) {
  trilha_outboxes_write_destinations(trilha_serve_of(call)->outboxes, source, out);
}

static void warn_of_no_tenant(trilha_call *call) {
  enum { AGAIN_S = 60 };
  trilha_serve *serve = trilha_serve_of(call);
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
  const trilha_api_health health = {add_log_findings, add_source_findings, write_destinations};
  const trilha_finding_style style = trilha_api_finding_style(call);
  if (!identity->all_tenants && identity->tenant_count == 0) warn_of_no_tenant(call);
  trilha_api_write_health(out, call, &health);
  trilha_json_put_name(out, "instances");
  trilha_instances_view(out, identity->all_tenants ? instances : NULL, style.causes);
  trilha_json_put_name(out, "log");
  if (identity->all_tenants && call->log != NULL)
    TRILHA_JSON_PUT_OBJECT(out, write_log_gauges, trilha_serve_of(call), points);
  else
    trilha_buffer_add_string(out, "null");
}

void trilha_api_overview(trilha_call *call) {
  const size_t points = trilha_api_points(call);
  trilha_instances *instances = NULL;
  trilha_error error = {0};
  if (points == 0) return;
  trilha_monitor_await(trilha_serve_of(call)->monitor);
  if (trilha_monitor_instances(trilha_serve_of(call)->monitor, &instances, &error) == TRILHA_OK) {
    TRILHA_JSON_PUT_OBJECT(&call->answer->body, write_overview, call, instances, points);
    trilha_answer_json(call);
  } else {
    trilha_answer_error(call, &error);
  }
  trilha_instances_free(instances);
}
