/* relay/promote: moves the delayed messages that are due into their lanes. The first worker of each relay does it, for
 * every destination, and sleeps no longer than until the next one is due. */
#include "base/error.h"
#include "relay/relay_internal.h"
#include "store/operator.h"

enum {
  BATCH = 200,            /* messages of one transaction */
  BLOCKED_PAUSE_MS = 250, /* while other transactions hold every due message or its aggregate */
  WAKE_PAUSE_MS = 50,     /* from a wake-up to its poll, so that no send waits for it and many wake-ups share one */
};

/* Lowers *pause_ms if there is a reason to come back sooner. */
static trilha_status promote(trilha_relay_worker *w, int64_t *pause_ms, trilha_error *err) {
  int64_t until_us = INT64_MAX, handled = 0;
  const trilha_sql_delayed_promote_params batch = {.limit = BATCH};
  trilha_status status = trilha_statement_on_outbox(w->store, trilha_sql_delayed_next_into(&until_us), err);
  if (status == TRILHA_OK && until_us <= 0)
    status = trilha_statement_on_outbox(w->store, trilha_sql_delayed_promote_into(&batch, &handled), err);
  if (status != TRILHA_OK) return status;
  const int64_t ms = until_us > 0 ? until_us / 1000 + 1 : handled > 0 ? 0 : BLOCKED_PAUSE_MS;
  if (ms < *pause_ms) *pause_ms = ms;
  w->promotion.more = handled > 0;
  if (handled > 0) trilha_relay_ring(w->relay);
  return TRILHA_OK;
}

static bool promotes(const trilha_relay_worker *w) {
  return w == w->relay->workers && trilha_relay_takes_more(w->relay) && !trilha_relay_is_stale(w->relay);
}

trilha_status trilha_relay_promote(trilha_relay_worker *w, trilha_error *err) {
  trilha_relay_promotion *p = &w->promotion;
  if (!promotes(w) || !trilha_deadline_passed(p->by)) return TRILHA_OK;
  const int64_t scan_ms = w->relay->options.scan_ms;
  int64_t pause_ms = INT32_MAX;
  trilha_error own = {0};
  p->more = false;
  trilha_watch_disarm(&p->watch);
  const trilha_status status = promote(w, &pause_ms, &own);
  p->by = trilha_deadline_in_ms(status == TRILHA_OK ? pause_ms : scan_ms);
  if (status == TRILHA_OK) { /* a new message is found before it is due, unless its delay is below scan_ms */
    trilha_watch_arm(&p->watch, (scan_ms + WAKE_PAUSE_MS) * 1000, scan_ms);
    p->by = trilha_deadline_earlier(p->by, trilha_watch_recheck(&p->watch));
    p->failing = false;
    return TRILHA_OK;
  }
  if (status == TRILHA_UNAVAILABLE || w->relay->options.once) return trilha_error_copy(err, &own);
  trilha_fields fields = {0};
  trilha_fields_error(&fields, &own);
  if (!p->failing)
    trilha_emit(&w->relay->options.outbox.diagnostics, TRILHA_WARNING, "relay.delayed_stuck",
                "the worker cannot promote delayed messages: they keep waiting, and other messages are delivered",
                &fields);
  p->failing = true;
  return TRILHA_OK;
}

trilha_deadline trilha_relay_next_promotion(const trilha_relay_worker *w) {
  return promotes(w) ? w->promotion.by : TRILHA_NO_DEADLINE;
}

void trilha_relay_promote_soon(trilha_relay_worker *w) {
  w->promotion.by = trilha_deadline_earlier(w->promotion.by, trilha_deadline_in_ms(WAKE_PAUSE_MS));
}
