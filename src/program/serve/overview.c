/* serve/overview: the routes that answer from the server's memory, and so also while a database is unreachable. */
#include "base/clock.h"
#include "serve/console_routes.h"
#include "view/object.h"

static void write_caller(trilha_buffer *out, const trilha_token_identity *identity, trilha_sources *sources) {
  trilha_view_string(out, "subject", identity->subject);
  trilha_view_string(out, "role", identity->read_only ? "viewer" : "operator");
  trilha_view_bool(out, "all_tenants", identity->all_tenants);
  trilha_buffer_add_string(out, ",\"tenants\":[");
  const char *tenant = identity->tenants;
  for (size_t i = 0; !identity->all_tenants && i < identity->tenant_count; i++, tenant += strlen(tenant) + 1)
    trilha_view_item(out, trilha_text_of(tenant));
  trilha_buffer_add_char(out, ']');
  trilha_view_bool(out, "lists_sources", identity->lists_sources);
  trilha_buffer_add_string(out, ",\"sources\":[");
  const trilha_config_source *source;
  for (size_t i = 0; (source = trilha_sources_at(sources, i)) != NULL; i++) trilha_view_item(out, source->name);
  trilha_buffer_add_char(out, ']');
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
  trilha_view_string(out, "error", sample->up || sample->code[0] == '\0' ? NULL : sample->code);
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
