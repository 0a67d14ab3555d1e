/* relay/live_builds: keeps the relay's build live, and does the work that a heartbeat finds (outbox/declare.h). */
#include <stdlib.h>

#include "base/error.h"
#include "json/json.h"
#include "relay/relay_internal.h"
#include "store/operator.h"

/* After an outage every worker looks silent. By then each that lives has had three heartbeats. */
enum { STEADY_MS = 3 * TRILHA_RELAY_BEAT_MS, BEAT_GAP_MS_MAX = 2 * TRILHA_RELAY_BEAT_MS };

trilha_status trilha_relay_set_build(trilha_relay *relay, trilha_text build, trilha_error *err) {
  trilha_json_document *document = NULL;
  const trilha_status status = trilha_json_parse(build, &TRILHA_JSON_LIMITS, &document, NULL, err);
  if (status != TRILHA_OK) return status;
  const trilha_text id = trilha_json_member_string(document->values, "build");
  const bool is_build = id.size == sizeof relay->build_id - 1;
  if (is_build) memcpy(relay->build_id, id.data, id.size);
  trilha_json_document_free(document);
  if (!is_build) return trilha_error_set(err, TRILHA_USAGE, "RELAY_OPTIONS", "build must be a declaration's result");
  trilha_buffer_clear(&relay->build);
  trilha_buffer_add_text(&relay->build, build);
  return trilha_buffer_check(&relay->build, err);
}

bool trilha_relay_beats_steadily(trilha_relay *relay) {
  const int64_t now_ms = trilha_clock_monotonic_ns() / 1000000;
  if (relay->last_beat_ms == 0 || now_ms - relay->last_beat_ms > BEAT_GAP_MS_MAX || atomic_load(&relay->unheard))
    relay->steady_since_ms = now_ms;
  relay->last_beat_ms = now_ms;
  return now_ms - relay->steady_since_ms >= STEADY_MS;
}

/* After a failure the next heartbeat finds the same work. */
void trilha_relay_follow_builds(trilha_relay *relay, trilha_outbox_store *store, trilha_builds_work work, bool steady) {
  const trilha_sql_declare_params again = {.build = trilha_text_of(relay->build_id),
                                           .declaration = trilha_buffer_text(&relay->build)};
  const trilha_sql_follow_builds_params follow = {.steady = steady};
  trilha_error why = {0};
  trilha_status status = TRILHA_OK;
  if (work == TRILHA_BUILDS_DECLARE_AGAIN)
    status = trilha_statement_on_outbox(store, trilha_sql_declare_into(&again, &(bool){false}), &why);
  if (status == TRILHA_OK && work != TRILHA_BUILDS_IDLE)
    status = trilha_statement_on_outbox(store, trilha_sql_follow_builds(&follow), &why);
  const bool is_lasting = status != TRILHA_OK && status != TRILHA_UNAVAILABLE && status != TRILHA_TIMEOUT;
  if (is_lasting && !relay->builds_failing) {
    trilha_fields fields = {0};
    trilha_fields_error(&fields, &why);
    trilha_emit(&relay->options.outbox.diagnostics, TRILHA_WARNING, "relay.routes_failed",
                "the worker cannot make the routes follow the running processes; it tries again with each heartbeat",
                &fields);
  }
  relay->builds_failing = is_lasting;
}
