/* relay/outage: keeps a destination's stored circuit breaker. While the destination accepts everything, nothing here
 * reaches the database: each claim reports whether the breaker needs attention. */
#include <stdio.h>

#include "base/error.h"
#include "relay/relay_internal.h"
#include "trilha/breaker.h"

enum { STORE_TRIES_MAX = 100 }; /* each conflict means that another worker stored its change */

/* --- reading and storing ------------------------------------------------------------------------------------------ */

typedef struct breaker_lookup {
  trilha_text destination;
  trilha_stored_breaker *found;
} breaker_lookup;

static trilha_status keep_breaker(void *user, trilha_text destination, const trilha_stored_breaker *b) {
  const breaker_lookup *lookup = user;
  if (trilha_text_equal(destination, lookup->destination)) *lookup->found = *b;
  return TRILHA_OK;
}

static trilha_status read_breaker(trilha_relay_round *round, trilha_stored_breaker *ret, trilha_error *err) {
  trilha_outbox_store *store = round->worker->store;
  breaker_lookup lookup = {round->transport->destination, ret};
  *ret = (trilha_stored_breaker){0};
  return store->op->breakers(store, keep_breaker, &lookup, err);
}

static trilha_status fetch_nothing(trilha_relay_round *round, trilha_error *err) {
  trilha_outbox_store *store = round->worker->store;
  TRILHA_ARENA_SCOPED arena;
  trilha_arena_init(&arena, 0);
  return store->op->fetch(store, round->transport->destination, NULL, 0, 1, TRILHA_RELAY_RUN_BYTES_MAX, &arena, NULL,
                          NULL, err);
}

trilha_status trilha_relay_check_version(trilha_relay_worker *worker, trilha_error *err) {
  if (worker->version_checked) return TRILHA_OK;
  trilha_stored_breaker unused;
  trilha_error own = {0};
  trilha_status status = read_breaker(&worker->rounds[0], &unused, &own);
  if (status == TRILHA_OK)
    status = fetch_nothing(&worker->rounds[0], &own);
  else if (status == TRILHA_DENIED)
    status = TRILHA_OK; /* the claim reports a missing right, and names the worker's duty */
  worker->version_checked = status == TRILHA_OK;
  return worker->version_checked ? TRILHA_OK : trilha_error_copy(err, &own);
}

static void log_state(trilha_relay_round *round, const trilha_stored_breaker *b) {
  const trilha_diagnostics *sink = &round->worker->relay->options.outbox.diagnostics;
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "destination", round->transport->destination);
  if (b->opened_us == 0) {
    trilha_emit(sink, TRILHA_INFO, "relay.breaker_closed", "the destination accepts messages again", &fields);
    return;
  }
  trilha_fields_string(&fields, "code", b->code);
  trilha_emit(sink, TRILHA_WARNING, "relay.breaker_open",
              "the destination's circuit breaker is open: its lanes are held until a probe succeeds; see `trilha "
              "outbox breakers`",
              &fields);
}

static void log_revived(trilha_relay_round *round, int64_t revived) {
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "destination", round->transport->destination);
  trilha_fields_i64(&fields, "messages", revived);
  trilha_emit(&round->worker->relay->options.outbox.diagnostics, TRILHA_WARNING, "relay.revived",
              "dead letters of this outage are held again and will be retried", &fields);
}

/* Changes `change->state`, which was just read. Returns false if there is nothing to store. May run several times. */
typedef bool (*breaker_edit)(trilha_relay_round *round, trilha_breaker_change *change);

static trilha_status update(trilha_relay_round *round, breaker_edit edit, trilha_error *err) {
  trilha_outbox_store *store = round->worker->store;
  for (int tries = 0; tries < STORE_TRIES_MAX; tries++) {
    trilha_breaker_change change = {0};
    trilha_status status = read_breaker(round, &change.state, err);
    if (status != TRILHA_OK) return status;
    bool was_open = change.state.opened_us != 0, changed = edit(round, &change);
    if (changed) status = store->op->breaker_store(store, round->transport->destination, &change, err);
    if (status != TRILHA_OK) return status;
    if (changed && !change.stored) continue;
    round->gate.failing = change.state.failing_since_us != 0;
    round->gate.shut = change.state.probe_us != 0;
    if (was_open != (change.state.opened_us != 0)) log_state(round, &change.state);
    if (change.revived > 0) log_revived(round, change.revived);
    return TRILHA_OK;
  }
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "STORE_CONTENTION", "other workers keep changing the breaker");
}

/* --- settling ----------------------------------------------------------------------------------------------------- */

void trilha_sending_set_breaker(trilha_sending *sending, unsigned failures, unsigned pause_ms) {
  sending->breaker_failures = failures;
  sending->breaker_ms = pause_ms;
}

void trilha_relay_note_failure(trilha_sending *lane, trilha_status status) {
  trilha_relay_round *round = lane->round;
  lane->failure = (trilha_failure){.kind = trilha_failure_classify(status, &lane->result),
                                   .failed_before_us = lane->at == 0 ? lane->lease->failed_us : 0,
                                   .retry_after_ms = trilha_relay_asked_pause_ms(lane),
                                   .probe = lane->probe,
                                   .used_attempts = lane->at == 0 && lane->lease->attempts > 0,
                                   .failures_max = lane->breaker_failures,
                                   .pause_ms = lane->breaker_ms};
  lane->failure.answered = trilha_failure_is_answer(lane->failure.kind, &lane->result);
  const trilha_relay *relay = round->worker->relay;
  const int64_t lease_us = relay->options.lease_ms * INT64_C(1000);
  lane->failure.overtime = lane->lease->until_us - lease_us > relay->first_lease_us + 2 * lease_us;
  lane->accepted_ns = round->accepted_ns;
  if (lane->failure.kind == TRILHA_FAILURE_HOLD || lane->failure.retry_after_ms > 0) round->gate.shut = true;
}

/* The finished lanes, replayed on the breaker in the order in which their sends ended. */
typedef struct replay {
  trilha_stored_breaker *b;
  int64_t applied_ns;       /* successes up to here are applied, or are older than the stored failures */
  bool was_open;            /* before the batch, and no success came since */
  bool passed;              /* a success reset the breaker */
  size_t first;             /* the first finished lane after the last such success */
  trilha_failure_kind last; /* of the last failure from `first` on */
} replay;

static void replay_success(replay *r, int64_t accepted_ns, size_t position) {
  if (accepted_ns <= r->applied_ns) return;
  r->applied_ns = accepted_ns;
  if (!trilha_stored_breaker_pass(r->b)) return;
  *r = (replay){.b = r->b, .applied_ns = accepted_ns, .passed = true, .first = position};
}

static void replay_failure(replay *r, const trilha_sending *lane) {
  const trilha_error *why = &lane->result.error;
  trilha_stored_breaker_fail(r->b, &lane->failure, &lane->round->worker->relay->options);
  r->last = lane->failure.kind;
  if (why->code[0] == '\0') return;
  snprintf(r->b->code, sizeof r->b->code, "%s", why->code);
  snprintf(r->b->text, sizeof r->b->text, "%s", why->text);
}

static replay replay_batch(trilha_relay_round *round, trilha_stored_breaker *b) {
  replay r = {.b = b, .applied_ns = round->reported_ns, .was_open = b->opened_us != 0};
  if (b->failing_since_us != 0) {
    int64_t since_ns = trilha_clock_monotonic_ns() - (b->now_us - b->failing_since_us) * 1000;
    if (since_ns > r.applied_ns && b->now_us >= b->failing_since_us) r.applied_ns = since_ns;
  }
  size_t position = 0;
  for (const trilha_sending *lane = round->finished.head; lane != NULL; lane = lane->next, position++) {
    if (lane->failure.kind == TRILHA_FAILURE_NONE) {
      if (lane->probe && lane->deferred) trilha_stored_breaker_reach(b);
      if (lane->probe) trilha_stored_breaker_hasten(b); /* it found out nothing, or it passed */
      continue;
    }
    replay_success(&r, lane->accepted_ns, position);
    replay_failure(&r, lane);
  }
  replay_success(&r, round->accepted_ns, position);
  return r;
}

/* A send can fail while the breaker is open and be settled after a success has closed it. */
static bool outlived_the_outage(const trilha_sending *lane, const replay *r, bool before_success, bool stored_open) {
  const bool refusals_ended = lane->refusing_since_us != 0 && lane->refusing_since_us != r->b->failing_since_us;
  if (refusals_ended && lane->at == 0 && lane->failure.kind == TRILHA_FAILURE_REFUSAL) return true;
  return stored_open ? before_success : lane->probe;
}

/* Writes round->outcomes: the lanes' own outcomes, less the attempts that the breaker spares. */
static void spare(trilha_relay_round *round, const replay *r, bool stored_open) {
  const trilha_relay_options *options = &round->worker->relay->options;
  size_t position = 0;
  for (const trilha_sending *lane = round->finished.head; lane != NULL; lane = lane->next, position++) {
    trilha_lane_outcome *o = &round->outcomes[position];
    const trilha_failure *failure = &lane->failure;
    *o = lane->outcome;
    if (!o->failed || failure->kind == TRILHA_FAILURE_NONE) continue;
    bool before_success = position < r->first;
    if (!outlived_the_outage(lane, r, before_success, stored_open) &&
        (before_success || !trilha_stored_breaker_spares(r->b, r->was_open, failure)))
      continue;
    o->spared = true;
    o->dead = false;
    o->delay_ms = trilha_stored_breaker_delay_ms(r->b, failure, options);
  }
}

/* Messages can have died of the outage before it was recognised: by a refusal, or with very few attempts. */
static bool may_have_killed(const trilha_relay_round *round, trilha_failure_kind kind) {
  return kind == TRILHA_FAILURE_REFUSAL || round->worker->relay->options.attempts_max < TRILHA_BREAKER_FAILURES_MAX;
}

/* Without a gate, an open breaker holds lanes by their due times, which must end when it closes. Behind a gate a due
 * time is the message's own backoff, and a destination that fails on and off must not shorten it. A gate may come
 * later, so the lowest bit of `opened_us` records that lanes were delayed (docs/adr/0036). */
static bool has_delayed_lanes(const trilha_stored_breaker *b) {
  return b->opened_us != 0 && (b->probe_us == 0 || b->opened_us % 2 == 1);
}

static bool apply_batch(trilha_relay_round *round, trilha_breaker_change *change) {
  const trilha_stored_breaker before = change->state;
  const replay r = replay_batch(round, &change->state);
  spare(round, &r, before.opened_us != 0);
  if (r.passed && has_delayed_lanes(&before)) change->wake = TRILHA_WAKE_ALL;
  const bool delayed = r.b->probe_us == 0 || (!r.passed && has_delayed_lanes(&before));
  if (r.b->opened_us != 0 && (r.b->opened_us % 2 == 1) != delayed) r.b->opened_us--;
  round->refusing_since_us = trilha_stored_breaker_is_refusing(r.b) ? r.b->failing_since_us : 0;
  if (trilha_stored_breaker_explains(r.b, r.last) && !trilha_stored_breaker_explains(&before, r.last) &&
      may_have_killed(round, r.last))
    change->revive_since_us = r.b->failing_since_us;
  return before.failing_since_us != 0 || r.b->failing_since_us != 0;
}

trilha_status trilha_relay_report_to_breaker(trilha_relay_round *round, trilha_error *err) {
  bool needed = round->gate.failing;
  round->refusing_since_us = 0;
  for (const trilha_sending *lane = round->finished.head; lane != NULL && !needed; lane = lane->next)
    needed = lane->failure.kind != TRILHA_FAILURE_NONE;
  trilha_status status = needed ? update(round, apply_batch, err) : TRILHA_OK;
  if (status == TRILHA_OK) round->reported_ns = round->accepted_ns;
  return status;
}

/* The kind of the last first-time failure of the batch that was settled as dead. */
static trilha_failure_kind first_time_death(const trilha_relay_round *round) {
  trilha_failure_kind kind = TRILHA_FAILURE_NONE;
  size_t position = 0;
  for (const trilha_sending *lane = round->finished.head; lane != NULL; lane = lane->next, position++)
    if (round->outcomes[position].dead && lane->failure.failed_before_us == 0 &&
        lane->failure.kind != TRILHA_FAILURE_NONE && lane->accepted_ns == round->accepted_ns)
      kind = lane->failure.kind;
  return kind;
}

static bool catch_up(trilha_relay_round *round, trilha_breaker_change *change) {
  const trilha_stored_breaker *b = &change->state;
  if (trilha_stored_breaker_explains(b, first_time_death(round))) change->revive_since_us = b->failing_since_us;
  if (round->refusing_since_us != 0 && round->refusing_since_us != b->failing_since_us) change->wake = TRILHA_WAKE_ALL;
  return change->revive_since_us != 0 || change->wake != TRILHA_WAKE_NONE;
}

trilha_status trilha_relay_recheck_breaker(trilha_relay_round *round, trilha_error *err) {
  const bool needed =
      round->refusing_since_us != 0 || (round->gate.failing && first_time_death(round) != TRILHA_FAILURE_NONE);
  return needed ? update(round, catch_up, err) : TRILHA_OK;
}

/* --- claiming ----------------------------------------------------------------------------------------------------- */

/* A head that failed before the last accepted message is left out: its next refusal is its own. */
trilha_status trilha_relay_note_refusals(trilha_relay_round *round, trilha_sending *lanes, size_t count,
                                         trilha_error *err) {
  trilha_stored_breaker b;
  if (!round->gate.failing || round->gate.probe) return TRILHA_OK;
  const trilha_status status = read_breaker(round, &b, err);
  for (trilha_sending *lane = lanes; lane < lanes + count && trilha_stored_breaker_is_refusing(&b); lane++)
    if (lane->lease->failed_us == 0 || lane->lease->failed_us >= b.failing_since_us)
      lane->refusing_since_us = b.failing_since_us;
  return status;
}

static bool probe_at_start(trilha_relay_round *round, trilha_breaker_change *change) {
  trilha_stored_breaker *b = &change->state;
  if (b->opened_us == 0) return false;
  log_state(round, b);
  if (b->retry_us > b->now_us || round->open > 0) return false;
  trilha_stored_breaker_hasten(b);
  change->wake = trilha_stored_breaker_is_refusing(b) ? TRILHA_WAKE_ONE : TRILHA_WAKE_ALL;
  return true;
}

trilha_status trilha_relay_resume(trilha_relay_round *round, trilha_error *err) {
  bool first = !round->resumed && round->worker == &round->worker->relay->workers[0];
  round->resumed = true;
  if (!first || !round->gate.failing) return TRILHA_OK;
  round->dry = false;
  round->claim_by = trilha_deadline_in_ms(0);
  return update(round, probe_at_start, err);
}
