/* relay/work: a worker's loop: what arrived, what may be begun, what is to be settled, what is due, and sleep. One
 * thread owns it all; transports and senders only hand lanes back. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/error.h"
#include "os/os.h"
#include "relay/relay_internal.h"

void trilha_relay_wake_worker(trilha_relay_worker *worker) {
  trilha_os_wake(&worker->waker);
}

static size_t rounds_of(const trilha_relay_worker *w) {
  return w->relay->options.transport_count;
}

/* --- one turn ------------------------------------------------------------------------------------------------- */

static void collect(trilha_relay_worker *w) {
  pthread_mutex_lock(&w->lock);
  trilha_relay_queue arrived = w->arrived;
  w->arrived = (trilha_relay_queue){0};
  for (size_t i = 0; i < rounds_of(w); i++) trilha_relay_prefetch_note_collected(&w->rounds[i]);
  pthread_mutex_unlock(&w->lock);
  for (trilha_sending *lane = trilha_relay_take(&arrived); lane != NULL; lane = trilha_relay_take(&arrived))
    trilha_relay_arrived(lane);
}

/* Together with others that end soon: one transaction for many. */
static bool is_time_to_settle(const trilha_relay_round *round) {
  if (round->postponed != TRILHA_POSTPONE_NOTHING) return false;
  if (round->send_heads != NULL && round->finished.count >= TRILHA_RELAY_LANES_FIRST) return true; /* a whole batch */
  return round->finished.count > 0 &&
         (round->finished.count == round->open || 2 * round->finished.count >= round->window ||
          round->finished.count >= TRILHA_RELAY_LANES_MAX || trilha_deadline_passed(round->settle_by));
}

static trilha_status settle(trilha_relay_round *round, trilha_error *err) {
  trilha_status status = trilha_relay_settle(round, err);
  round->worker->outage.with_lanes = status != TRILHA_OK;
  if (status == TRILHA_OK) trilha_relay_store_answered(round->worker);
  if (status == TRILHA_OK) round->worker->restart_pause_ms = 0;
  return status;
}

static bool may_claim(const trilha_relay_round *round) {
  return trilha_relay_may_claim(round->worker) && round->postponed != TRILHA_POSTPONE_BOTH;
}

static trilha_status after_claim(trilha_relay_round *round, trilha_status status, trilha_error *err) {
  if (status != TRILHA_OK && trilha_relay_awaits_route(round->worker->relay, err)) {
    trilha_relay_route_missing(round);
    trilha_error_clear(err);
    status = TRILHA_OK;
  }
  round->worker->claim_failed = status != TRILHA_OK;
  return status;
}

/* Destinations that share a limit take turns, because the messages of one may wait for those of another. */
static trilha_status claim(trilha_relay_round *round, trilha_error *err) {
  trilha_relay_worker *w = round->worker;
  trilha_status status = TRILHA_OK;
  for (trilha_relay_round *other = w->rounds; status == TRILHA_OK && other < w->rounds + rounds_of(w); other++) {
    if (!trilha_relay_goes_first(other, round) || !may_claim(other)) continue;
    trilha_relay_claim_soon(other);
    status = after_claim(other, trilha_relay_claim(other, err), err);
  }
  return status == TRILHA_OK ? after_claim(round, trilha_relay_claim(round, err), err) : status;
}

static trilha_status adopt(trilha_relay_round *round, trilha_error *err) {
  const trilha_status status = trilha_relay_adopt(round, err);
  round->worker->claim_failed = status != TRILHA_OK;
  return status;
}

static trilha_status turn(trilha_relay_round *round, trilha_error *err) {
  const trilha_relay *relay = round->worker->relay;
  if (trilha_relay_stops(relay) || trilha_relay_is_stale(relay) ||
      trilha_deadline_passed(trilha_relay_prefetch_expiry(round)))
    trilha_relay_give_back(round);
  trilha_relay_renew_waiting(round);
  trilha_relay_renew_calls(round);
  trilha_relay_dispatch(round);
  trilha_status status = adopt(round, err);
  round->postponed = trilha_relay_postponed(round);
  if (status == TRILHA_OK && is_time_to_settle(round)) status = settle(round, err);
  if (status == TRILHA_OK) status = adopt(round, err); /* what was saved meanwhile need not wait for the claim too */
  if (status == TRILHA_OK && may_claim(round)) status = claim(round, err);
  if (status == TRILHA_OK) trilha_relay_dispatch(round); /* before the next destination waits for the database */
  trilha_relay_update_offer(round);
  return status;
}

static void end_start(trilha_relay_worker *w) {
  if (w->is_starting) trilha_suspects_end_start();
  w->is_starting = false;
}

static void withdraw_suspects(trilha_relay_worker *w) {
  end_start(w);
  for (size_t i = 0; w->rounds != NULL && i < rounds_of(w); i++) trilha_relay_withdraw_suspect(&w->rounds[i]);
}

static trilha_status go_round(trilha_relay_worker *w, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  collect(w);
  trilha_relay_wake_failed_heads(w);
  for (size_t i = 0; status == TRILHA_OK && i < rounds_of(w); i++)
    status = after_claim(&w->rounds[i], trilha_relay_isolate(&w->rounds[i], err), err);
  end_start(w);
  for (size_t i = 0; status == TRILHA_OK && i < rounds_of(w); i++) status = turn(&w->rounds[i], err);
  if (status != TRILHA_OK) return status;
  status = trilha_relay_promote(w, err);
  if (status == TRILHA_OK) status = trilha_relay_backfill(w, err);
  w->claim_failed = status != TRILHA_OK;
  return status;
}

/* --- sleeping ---------------------------------------------------------------------------------------------------- */

static bool has_arrived(trilha_relay_worker *w) {
  pthread_mutex_lock(&w->lock);
  bool some = w->arrived.count > 0;
  pthread_mutex_unlock(&w->lock);
  return some;
}

static bool may_begin(const trilha_relay_round *round) {
  return round->waiting.count > 0 && (round->transport->begin != NULL || round->sending < round->transport->at_once);
}

static bool is_dry(const trilha_relay_worker *w);
static size_t sum_of(const trilha_relay_worker *w, bool sending_only);

/* When there is something to do without anything arriving. */
static trilha_deadline next_turn(const trilha_relay_worker *w) {
  trilha_deadline next = trilha_deadline_earlier(trilha_relay_next_beat(w->relay), trilha_relay_next_promotion(w));
  next = trilha_deadline_earlier(next, trilha_relay_next_takeover(w));
  next = trilha_deadline_earlier(next, trilha_relay_next_backfill(w));
  if (!trilha_relay_takes_more(w->relay) && sum_of(w, false) == 0)
    next = trilha_deadline_earlier(next, trilha_relay_reservations_end(w));
  if (w->outage.with_lanes && is_dry(w)) next = trilha_deadline_earlier(next, w->outage.lanes_due);
  for (size_t i = 0; i < rounds_of(w); i++) {
    const trilha_relay_round *round = &w->rounds[i];
    bool full = trilha_relay_window_room(round) == 0;
    if (may_begin(round) || is_time_to_settle(round)) return trilha_deadline_in_ms(0);
    if (round->postponed != TRILHA_POSTPONE_NOTHING) /* a handler's start wakes nobody */
      next = trilha_deadline_earlier(next, trilha_deadline_in_ms(TRILHA_RELAY_SETTLE_AFTER_MS));
    else if (round->finished.count > 0)
      next = trilha_deadline_earlier(next, round->settle_by);
    if (round->waiting.count > 0) next = trilha_deadline_earlier(next, round->renew_by);
    next = trilha_deadline_earlier(next, trilha_relay_next_renewal(round));
    next = trilha_deadline_earlier(next, trilha_relay_prefetch_expiry(round));
    next = trilha_deadline_earlier(next, trilha_relay_next_isolation(round));
    if (full || !may_claim(round)) continue;
    const trilha_deadline due = {trilha_claim_schedule_due_ns(&round->schedule, round->gate.any_throttled)};
    next = trilha_deadline_earlier(next, round->yields ? trilha_deadline_in_ms(TRILHA_SUSPECT_POLL_MS) : due);
  }
  return next;
}

static void look_now(trilha_relay_worker *w) {
  trilha_relay_promote_soon(w);
  for (size_t i = 0; i < rounds_of(w); i++) {
    trilha_relay_claim_soon(&w->rounds[i]);
    trilha_claim_schedule_wake_throttled(&w->rounds[i].schedule, trilha_clock_monotonic_ns());
  }
}

static void sleep_until(trilha_relay_worker *w, trilha_deadline until) {
  struct pollfd fd = {.fd = w->waker.fd, .events = POLLIN};
  int64_t ms = trilha_deadline_left_ms(until, 3600000);
  if (ms > 0 && !has_arrived(w) && poll(&fd, 1, (int)ms) > 0) trilha_os_waker_clear(&w->waker);
  if (atomic_exchange(&w->rung, false)) {
    if (!trilha_watch_notify(&w->promotion.watch)) look_now(w);
    trilha_relay_check_routes_soon(w);
  }
  trilha_relay_watches_collect(w);
}

/* --- the loop ------------------------------------------------------------------------------------------------------
 */

static size_t sum_of(const trilha_relay_worker *w, bool sending_only) {
  size_t lanes = 0;
  for (size_t i = 0; i < rounds_of(w); i++) lanes += sending_only ? w->rounds[i].sending : w->rounds[i].open;
  return lanes;
}

static bool is_dry(const trilha_relay_worker *w) {
  for (const trilha_relay_round *round = w->rounds; round < w->rounds + rounds_of(w); round++) {
    const bool may_have_suspect = trilha_relay_next_isolation(round).monotonic_ns != TRILHA_NO_DEADLINE.monotonic_ns;
    if (!trilha_claim_schedule_is_exhausted(&round->schedule, round->gate.any_throttled)) return false;
    if (round->yields || may_have_suspect) return false;
  }
  return sum_of(w, false) == 0;
}

static bool may_hold_leases(const trilha_relay_worker *w) {
  return sum_of(w, false) > 0 || !trilha_deadline_passed(trilha_relay_reservations_end(w));
}

static bool is_done(const trilha_relay_worker *w) {
  bool drained = atomic_load(&w->relay->draining) && !may_hold_leases(w);
  return drained || (w->relay->options.once && is_dry(w) && !w->erasures.due && !w->promotion.more &&
                     !trilha_relay_is_backfilling(w));
}

static void close_all(trilha_relay_queue *queue) {
  for (trilha_sending *lane = trilha_relay_take(queue); lane != NULL; lane = trilha_relay_take(queue))
    trilha_relay_close_lane(lane);
}

/* Lanes that could not be settled wait for the database, and are then given back, so that nobody waits for their
 * leases. Their results are dropped: a failure was probably the outage's, and a failover may have undone an effect. */
static void keep_to_give_back(trilha_relay_queue *finished) {
  for (size_t left = finished->count; left > 0; left--) {
    trilha_sending *lane = trilha_relay_take(finished);
    if (trilha_deadline_passed(lane->lease_end)) {
      trilha_relay_close_lane(lane);
      continue;
    }
    trilha_relay_drop_results(lane);
    trilha_relay_put(finished, lane);
  }
}

/* Whether a claim could soon return a lane whose call is still open in this worker. */
static bool has_expiring_call(const trilha_relay_worker *w) {
  for (size_t i = 0; i < rounds_of(w); i++)
    for (const trilha_sending *lane = w->rounds[i].calls; lane != NULL; lane = lane->older_call)
      if (!lane->lease_lost && trilha_deadline_left_ms(lane->lease_end, INT64_MAX) <= w->relay->options.margin_ms)
        return true;
  return false;
}

/* After an error of the store what is under way is waited for. Where only a claim failed, lanes are settled as they
 * come, until that fails too; the leases of the others run out by themselves.
 *
 * A hosted relay's calls can take minutes. They stay open if the worker `goes_on`, and each may try to settle.
 * It also keeps the lanes that it could not settle. */
static void abandon(trilha_relay_worker *w, bool goes_on) {
  bool settles = w->claim_failed;
  w->claim_failed = false;
  for (;;) {
    trilha_deadline renewal = TRILHA_NO_DEADLINE;
    collect(w);
    for (size_t i = 0; i < rounds_of(w); i++) {
      trilha_relay_give_back(&w->rounds[i]);
      settles = settles && trilha_relay_settle(&w->rounds[i], NULL) == TRILHA_OK;
      if (w->relay->hosted && goes_on && trilha_relay_takes_more(w->relay))
        keep_to_give_back(&w->rounds[i].finished);
      else
        close_all(&w->rounds[i].finished);
      trilha_relay_renew_calls(&w->rounds[i]);
      renewal = trilha_deadline_earlier(renewal, trilha_relay_next_renewal(&w->rounds[i]));
    }
    withdraw_suspects(w);
    const bool keeps_calls = w->relay->hosted && !trilha_relay_stops(w->relay);
    if (sum_of(w, true) == 0 || (keeps_calls && goes_on && !has_expiring_call(w))) return;
    sleep_until(w, renewal);
    settles |= keeps_calls;
  }
}

static bool passes_by_itself(const trilha_relay *relay, trilha_status status, const trilha_error *why) {
  if (relay->restarts && strcmp(why->code, "STORE_REPLACED") == 0) return false; /* a restart opens the new file */
  return trilha_relay_is_transient(status);
}

static bool is_outdated(const char *code) {
  return strcmp(code, "OUTBOX_OUTDATED") == 0;
}

/* A restart would wait for the open calls, and a privilege can come back without one. */
static bool postpones_restart(const trilha_relay_worker *w, const trilha_error *why) {
  return w->relay->restarts && sum_of(w, true) > 0 && strcmp(why->code, "STORE_DENIED") == 0;
}

bool trilha_relay_outage_is_told(trilha_relay_outage *outage, const char *code) {
  if (strcmp(outage->code, code) != 0) outage->tries = 0;
  snprintf(outage->code, sizeof outage->code, "%s", code);
  int64_t tries = ++outage->tries;
  return (tries & (tries - 1)) == 0 || tries % TRILHA_RELAY_OUTAGE_TOLD_EVERY == 0;
}

static void log_wait(const trilha_relay_worker *w, const trilha_error *why) {
  const trilha_diagnostics *sink = &w->relay->options.outbox.diagnostics;
  trilha_fields fields = {0};
  trilha_fields_error(&fields, why);
  if (is_outdated(why->code))
    trilha_emit(sink, TRILHA_ERROR, "relay.outbox_outdated",
                "the outbox needs an upgrade; the relay sends nothing, and starts by itself afterwards", &fields);
  else
    trilha_emit(sink, TRILHA_WARNING, "relay.store_away",
                strcmp(why->code, "ERASURE_NOT_APPLIED") == 0
                    ? "delivery waits until the erasure ledger is applied; the relay keeps checking"
                    : "the outbox's database is unavailable; the relay keeps retrying",
                &fields);
}

static void wait_for_store(trilha_relay_worker *w, const trilha_error *why) {
  const trilha_relay_options *o = &w->relay->options;
  w->outage.lanes_due = trilha_deadline_in_ms(trilha_relay_longest_of(w->relay).lease_ms + o->margin_ms + o->scan_ms);
  if (trilha_relay_outage_is_told(&w->outage, why->code)) log_wait(w, why);
  const trilha_deadline until = trilha_deadline_in_ms(TRILHA_RELAY_STORE_PAUSE_MS);
  while (!trilha_relay_stops(w->relay) && !trilha_deadline_passed(until)) sleep_until(w, until);
  look_now(w);
}

void trilha_relay_store_answered(trilha_relay_worker *worker) {
  if (worker->outage.tries == 0 || worker->outage.with_lanes) return;
  worker->outage.tries = 0;
  const char *message = "the outbox's database is reachable again";
  if (is_outdated(worker->outage.code)) message = "the outbox is upgraded, and the relay has started";
  if (strcmp(worker->outage.code, "ERASURE_NOT_APPLIED") == 0)
    message = "the erasure ledger is applied, and the relay has started";
  trilha_emit(&worker->relay->options.outbox.diagnostics, TRILHA_INFO, "relay.store_back", message, NULL);
}

/* Lanes that were abandoned and have not come again went to others: no settlement of them will end the outage. */
static trilha_status go_round_in_outage(trilha_relay_worker *w, trilha_error *err) {
  bool overdue = trilha_deadline_passed(w->outage.lanes_due); /* before the claims that find nothing */
  trilha_status status = go_round(w, err);
  if (status == TRILHA_OK && overdue && is_dry(w)) {
    w->outage.with_lanes = false;
    trilha_relay_store_answered(w);
  }
  return status;
}

static trilha_status open_store(trilha_relay_worker *w, trilha_error *err) {
  const trilha_status status = w->relay->open(&w->relay->options.outbox, &w->store, err);
  if (status == TRILHA_OK) trilha_relay_watches_begin(w);
  return status;
}

static bool may_apply_erasures(const trilha_relay_worker *w) {
  return w->erasures.due && (!w->erasures.awaits_lanes || sum_of(w, false) == 0);
}

static trilha_status work(trilha_relay_worker *w, trilha_error *err) {
  trilha_relay *relay = w->relay;
  w->erasures = (trilha_relay_erasures){.due = true};
  while (!trilha_relay_stops(relay) || may_hold_leases(w)) {
    trilha_error own = {0};
    trilha_status status = w->store == NULL ? open_store(w, &own) : TRILHA_OK;
    if (status == TRILHA_OK) status = trilha_relay_start_worker(w, &own);
    if (status == TRILHA_OK) trilha_relay_take_over(w);
    if (status == TRILHA_OK) trilha_relay_beat(w);
    if (status == TRILHA_OK && may_apply_erasures(w))
      status = trilha_relay_apply_erasures(w, sum_of(w, false) > 0, &own);
    if (status == TRILHA_OK) status = w->outage.with_lanes ? go_round_in_outage(w, &own) : go_round(w, &own);
    if (status == TRILHA_OK) trilha_relay_worker_passed(w);
    /* Not before its lanes are given back: a declaration takes a leased lane for a delivery, and then ignores `from`.
     */
    if (trilha_relay_is_stale(relay) && sum_of(w, false) == sum_of(w, true)) trilha_relay_ask_for_replacement(relay);
    if (status != TRILHA_OK) {
      const bool transient = passes_by_itself(relay, status, &own);
      trilha_relay_worker_failed(w, &own, transient);
      trilha_relay_withdraw_offers(w);
      w->erasures.knows_server = false;
      const bool goes_on = (transient || is_outdated(own.code) || postpones_restart(w, &own)) && !relay->options.once;
      abandon(w, goes_on);
      if (!goes_on) return trilha_error_copy(err, &own);
      wait_for_store(w, &own);
    } else if (is_done(w)) {
      return TRILHA_OK;
    } else if (may_apply_erasures(w)) {
      look_now(w);
    } else if (!trilha_relay_stops(relay) || may_hold_leases(w)) { /* else the last lane was settled just now */
      sleep_until(w, next_turn(w));
    }
  }
  return TRILHA_OK;
}

static bool make_room(trilha_relay_round *round) {
  const trilha_relay_options *o = &round->worker->relay->options;
  const size_t open_max = trilha_relay_open_max(round->worker->relay);
  round->outcomes = calloc(open_max, sizeof *round->outcomes);
  round->asked = calloc(open_max, sizeof *round->asked);
  round->answers = calloc(open_max, sizeof *round->answers);
  round->shares = calloc(open_max + TRILHA_BUDGET_REMEMBERED, sizeof *round->shares);
  bool floors = trilha_relay_floors_init(&round->floors, o->lanes, o->scan_ms);
  return floors && round->shares != NULL && round->outcomes != NULL && round->asked != NULL && round->answers != NULL;
}

static void free_room(trilha_relay_round *round) {
  trilha_relay_free_cached_group(round);
  trilha_relay_floors_done(&round->floors);
  trilha_budget_done(&round->budget);
  trilha_buffer_done(&round->isolation.unhandled);
  free(round->shares);
  free(round->outcomes);
  free(round->asked);
  free(round->answers);
}

static trilha_status make_rounds(trilha_relay_worker *w, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  w->rounds = calloc(rounds_of(w), sizeof *w->rounds);
  if (w->rounds == NULL) return trilha_error_no_memory(err);
  for (size_t i = 0; i < rounds_of(w); i++) {
    trilha_relay_round *round = &w->rounds[i];
    *round = (trilha_relay_round){.worker = w,
                                  .transport = &w->relay->transports[i],
                                  .rules = &w->relay->rules[i],
                                  .send_heads = w->relay->send_heads[i],
                                  .budget.run_ms = w->relay->options.once ? 2 * w->relay->rules[i].lease_ms : 0,
                                  .batch_size = TRILHA_RELAY_BATCH_FIRST};
    const trilha_claim_schedule_options timing = {.poll_ms = w->relay->poll_ms,
                                                  .scan_ms = w->relay->options.scan_ms,
                                                  .once = w->relay->options.once,
                                                  .limits_flight = trilha_relay_is_limited(round)};
    trilha_claim_schedule_init(&round->schedule, timing, trilha_clock_monotonic_ns());
    trilha_relay_senders_init(&round->senders);
    trilha_relay_window_init(round);
    if (!make_room(round)) status = trilha_error_no_memory(err);
  }
  return status;
}

trilha_status trilha_relay_worker_work(trilha_relay_worker *worker, trilha_error *err) {
  worker->thread = pthread_self();
  worker->is_starting = true;
  trilha_suspects_begin_start();
  trilha_status status = make_rounds(worker, err);
  if (status == TRILHA_OK) status = work(worker, err);
  withdraw_suspects(worker);
  if (worker->store != NULL) trilha_relay_watches_end(worker);
  for (size_t i = 0; worker->rounds != NULL && i < rounds_of(worker); i++) {
    trilha_relay_senders_done(&worker->rounds[i].senders);
    free_room(&worker->rounds[i]);
  }
  free(worker->rounds);
  return status; /* the store is closed after all threads: the relay still takes its leave */
}
