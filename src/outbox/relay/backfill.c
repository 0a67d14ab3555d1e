/* relay/backfill: does the steps of backfills (store/backfill.h) between the first worker's rounds, for every
 * destination. A heartbeat reports that there is one, so an idle relay asks nothing. */
#include "base/error.h"
#include "relay/relay_internal.h"

enum { ONCE_PATIENCE_MS = 5000 }; /* after which a relay that is to end leaves a blocked backfill to others */

void trilha_relay_backfill_is_due(trilha_relay *relay) {
  if (!atomic_exchange(&relay->has_backfill, true)) trilha_relay_wake_worker(relay->workers);
}

bool trilha_relay_is_backfilling(const trilha_relay_worker *w) {
  return w == w->relay->workers && atomic_load(&w->relay->has_backfill) && trilha_relay_takes_more(w->relay);
}

static trilha_status log_end(void *user, const trilha_outbox_backfill *backfill) {
  const trilha_relay *relay = user;
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "destination", backfill->destination);
  trilha_fields_i64(&fields, "found", backfill->found);
  trilha_fields_i64(&fields, "erased", backfill->erased);
  if (backfill->overtaken > 0) trilha_fields_i64(&fields, "overtaken", backfill->overtaken);
  if (backfill->purged_before.data != NULL) trilha_fields_text(&fields, "purged_before", backfill->purged_before);
  trilha_emit(&relay->options.outbox.diagnostics, backfill->overtaken > 0 ? TRILHA_WARNING : TRILHA_INFO,
              "relay.backfill_ended", "the stored messages of a new destination are queued, and its delivery begins",
              &fields);
  return TRILHA_OK;
}

static trilha_status step(trilha_relay_worker *w, trilha_error *err) {
  trilha_relay *relay = w->relay;
  trilha_backfill_step *s = &w->backfill.step;
  const bool was_others = s->is_others;
  const trilha_status status = trilha_backfill_take_step(w->store, trilha_text_of(relay->owner), s, err);
  if (status != TRILHA_OK) return status;
  if (s->began) {
    trilha_fields fields = {0};
    trilha_fields_string(&fields, "destination", s->destination);
    trilha_emit(&relay->options.outbox.diagnostics, TRILHA_INFO, "relay.backfill_began",
                "a new destination starts from the past; `trilha outbox status` shows the progress", &fields);
  }
  if (s->advanced || s->began || s->is_others || w->backfill.patience.monotonic_ns == 0)
    w->backfill.patience = trilha_deadline_in_ms(ONCE_PATIENCE_MS);
  const bool stops = s->destination[0] == '\0' || (relay->options.once && trilha_deadline_passed(w->backfill.patience));
  if (stops) atomic_store(&relay->has_backfill, false);
  if (s->ended || (was_others && !s->is_others) || (stops && relay->options.once)) {
    trilha_relay_ring(relay);
    for (size_t i = 0; i < relay->options.transport_count; i++) trilha_relay_rescan(&w->rounds[i]);
  }
  if (!s->ended) return TRILHA_OK;
  return trilha_backfills_read(w->store, trilha_text_of(s->destination), log_end, relay, err);
}

/* After a failure the next heartbeat reports the backfill again. */
trilha_status trilha_relay_backfill(trilha_relay_worker *w, trilha_error *err) {
  if (!trilha_relay_is_backfilling(w) || !trilha_deadline_passed(w->backfill.by)) return TRILHA_OK;
  trilha_error own = {0};
  const trilha_status status = step(w, &own);
  w->backfill.by = trilha_deadline_in_ms(w->backfill.step.pause_ms);
  const bool was_failing = w->backfill.failing;
  w->backfill.failing = status != TRILHA_OK;
  if (status == TRILHA_OK) return TRILHA_OK;
  atomic_store(&w->relay->has_backfill, false);
  if (w->relay->options.once) return trilha_error_copy(err, &own);
  trilha_fields fields = {0};
  trilha_fields_error(&fields, &own);
  if (!was_failing)
    trilha_emit(&w->relay->options.outbox.diagnostics, TRILHA_WARNING, "relay.backfill_stuck",
                "the worker cannot queue the stored messages of a new destination; it tries again with each heartbeat",
                &fields);
  return TRILHA_OK;
}

trilha_deadline trilha_relay_next_backfill(const trilha_relay_worker *w) {
  return trilha_relay_is_backfilling(w) ? w->backfill.by : TRILHA_NO_DEADLINE;
}
