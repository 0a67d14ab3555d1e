/* relay/live_builds: keeps the relay's build live, and does the work that a heartbeat finds (outbox/declare.h).
 *
 * A declaration is *stale* once the outbox has forgotten its build, or the database has changed since the relay began.
 * Its handlers may have moved meanwhile, and its routes and backfills may be lost. The relay then claims nothing, and
 * goes on with its heartbeats and running calls until its host has declared again and replaces it. */
#include "base/error.h"
#include "relay/relay_internal.h"
#include "store/operator.h"

/* After an outage every worker looks silent. By then each that lives has had three heartbeats. */
enum { STEADY_MS = 3 * TRILHA_RELAY_BEAT_MS, BEAT_GAP_MS_MAX = 2 * TRILHA_RELAY_BEAT_MS };
/* A relay that finds its new declaration missing must not make its host restart without a pause. */
enum { LIFE_MS_MIN = 1000 };

trilha_status trilha_relay_set_build(trilha_relay *relay, trilha_text build, trilha_relay_replacer replacer,
                                     trilha_error *err) {
  if (build.size != sizeof relay->build_id - 1)
    return trilha_error_set(err, TRILHA_USAGE, "RELAY_OPTIONS", "build must be a declaration's result");
  memcpy(relay->build_id, build.data, build.size);
  relay->replacer = replacer;
  relay->replaceable_from = trilha_deadline_in_ms(LIFE_MS_MIN);
  return TRILHA_OK;
}

static void note_stale(trilha_relay *relay) {
  int64_t never = 0;
  (void)atomic_compare_exchange_strong(&relay->stale_since_ns, &never, trilha_clock_monotonic_ns());
}

void trilha_relay_note_epoch(trilha_relay *relay, const char epoch[TRILHA_EPOCH_SIZE]) {
  if (relay->build_id[0] == '\0') return;
  pthread_mutex_lock(&relay->lock);
  if (relay->first_epoch[0] == '\0') memcpy(relay->first_epoch, epoch, sizeof relay->first_epoch);
  if (strcmp(relay->first_epoch, epoch) != 0) note_stale(relay);
  pthread_mutex_unlock(&relay->lock);
}

void trilha_relay_ask_for_replacement(trilha_relay *relay) {
  if (!trilha_relay_takes_more(relay) || !trilha_deadline_passed(relay->replaceable_from) ||
      atomic_exchange(&relay->awaits_replacement, true))
    return;
  trilha_emit(&relay->options.outbox.diagnostics, TRILHA_INFO, "relay.declaring_again",
              "the database has changed, or took this process for ended; it declares its handlers again", NULL);
  if (!relay->replacer.ask(relay->replacer.user)) atomic_store(&relay->awaits_replacement, false);
}

bool trilha_relay_is_overdue_for_replacement(const trilha_relay *relay) {
  const int64_t stale_ms = (trilha_clock_monotonic_ns() - atomic_load(&relay->stale_since_ns)) / 1000000;
  return trilha_relay_is_stale(relay) && trilha_relay_takes_more(relay) && stale_ms > BEAT_GAP_MS_MAX;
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
  const trilha_sql_follow_builds_params follow = {.steady = steady};
  trilha_error why = {0};
  if (work == TRILHA_BUILDS_DECLARE_AGAIN) note_stale(relay);
  const trilha_status status = work == TRILHA_BUILDS_FOLLOW
                                   ? trilha_statement_on_outbox(store, trilha_sql_follow_builds(&follow), &why)
                                   : TRILHA_OK;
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
