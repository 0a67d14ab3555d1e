/* serve: the second listener. /livez says that the process answers and /readyz that the store does, both without detail
 * and open; /metrics and /statusz are for the allowlist. What integration lags behind is told in /statusz and never
 * makes the process look dead. */
#include "base/clock.h"
#include "serve/serve_internal.h"
#include "view/log.h"

static void plain(trilha_http_answer *answer, unsigned status, const char *text) {
  answer->status = status;
  answer->content_type = "text/plain; charset=utf-8";
  trilha_buffer_add_string(&answer->body, text);
}

static void write_consumers(const trilha_consumer_states *states, trilha_buffer *out) {
  trilha_json_open_array(out, "consumers");
  for (size_t i = 0; states != NULL && i < states->count; i++) {
    const trilha_consumer_state *state = &states->items[i];
    trilha_json_open(out);
    trilha_json_put_string(out, "colonia", state->colonia);
    trilha_json_put_string(out, "grupo", state->grupo);
    trilha_json_put_string(out, "tipo", state->tipo);
    trilha_json_put_string(out, "state", state->state);
    trilha_json_put_sequence(out, "last_sequence", state->last_sequence);
    trilha_json_put_optional(out, "lag_events", state->lag_events, 0);
    trilha_json_put_optional(out, "lag_seconds", state->lag_seconds, 0);
    trilha_json_close(out);
  }
  trilha_json_close_array(out);
}

/* Without an event log, the outboxes are the store. */
static bool is_ready(trilha_serve *serve) {
  const trilha_outboxes_standing outboxes = trilha_outboxes_stand(serve->outboxes);
  pthread_mutex_lock(&serve->sample.mutex);
  bool ready = serve->handle == NULL ? outboxes.any_reachable : trilha_sample_is_ready(&serve->sample);
  pthread_mutex_unlock(&serve->sample.mutex);
  return ready && !outboxes.restoring && !outboxes.outdated;
}

void trilha_statusz_write(trilha_serve *serve, trilha_buffer *out) {
  trilha_sample *sample = &serve->sample;
  char started[TRILHA_TIMESTAMP_SIZE];
  trilha_timestamp_format(serve->started_us / 1000000 * 1000000, started);
  const bool ready = is_ready(serve);
  pthread_mutex_lock(&sample->mutex);
  bool up = trilha_sample_is_up(sample);
  trilha_buffer_add_char(out, '{');
  trilha_json_put_string(out, "version", trilha_version());
  trilha_json_put_string(out, "started", started);
  trilha_json_put_bool(out, "ready", ready);
  trilha_json_put_string(out, "store_error", sample->up || sample->error.code[0] == '\0' ? NULL : sample->error.code);
  trilha_json_put_string(out, "audit_error", sample->trail_code[0] == '\0' ? NULL : sample->trail_code);
  if (up) {
    trilha_json_put_sequence(out, "last_sequence", sample->last_sequence);
    trilha_json_put_name(out, "dead_letters");
    trilha_json_open(out);
    trilha_json_put_number(out, "total_pendentes", sample->pending_total);
    trilha_json_put_bool(out, "alert", sample->pending_total >= serve->alert_at);
    trilha_json_put_name(out, "pendentes_por_colonia");
    trilha_json_open(out);
    for (size_t i = 0; i < sample->colony_count; i++) {
      trilha_json_put_item(out, trilha_text_of(sample->colonies[i].name));
      trilha_buffer_add_format(out, ":%lld", (long long)sample->colonies[i].pending);
    }
    trilha_buffer_add_string(out, "}}");
    write_consumers(sample->consumers, out);
    trilha_serve_restore_write_status(&sample->restore, out);
  }
  pthread_mutex_unlock(&sample->mutex);
  trilha_outboxes_write_status(serve->outboxes, out);
  trilha_health_write_status(serve->monitor, out);
  if (serve->extra.write_status != NULL) serve->extra.write_status(serve->extra.user, out);
  trilha_buffer_add_string(out, "}\n");
}

static void for_the_allowed(trilha_serve *serve, const trilha_http_request *request, trilha_http_answer *answer) {
  if (!trilha_gate_check_status(&serve->gate, request)) {
    trilha_answer_problem(answer, 403, NULL, NULL);
    return;
  }
  answer->status = 200;
  if (trilha_text_is(request->path, "/metrics")) {
    answer->content_type = "text/plain; version=0.0.4; charset=utf-8";
    trilha_metrics_write(serve, &answer->body);
  } else {
    answer->content_type = "application/json";
    trilha_statusz_write(serve, &answer->body);
  }
}

void trilha_serve_status_handle(void *user, const trilha_http_request *request, trilha_http_answer *answer) {
  trilha_serve *serve = user;
  trilha_text path = request->path;
  if (!trilha_text_is(request->method, "GET") && !trilha_text_is(request->method, "HEAD")) {
    trilha_answer_problem(answer, 405, NULL, NULL);
    trilha_http_answer_header_add(answer, "Allow", "GET, HEAD");
  } else if (trilha_text_is(path, "/livez")) {
    plain(answer, 200, "ok\n");
  } else if (trilha_text_is(path, "/readyz")) {
    bool ready = is_ready(serve);
    plain(answer, ready ? 200 : 503, ready ? "ok\n" : "not ready\n");
  } else if (trilha_text_is(path, "/metrics") || trilha_text_is(path, "/statusz")) {
    for_the_allowed(serve, request, answer);
  } else {
    trilha_answer_problem(answer, 404, NULL, NULL);
  }
  trilha_answer_as_data(answer);
}
