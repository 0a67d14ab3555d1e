/* relay/outage: settles lanes together with the circuit breakers that their results change. While everything is
 * accepted, nothing here reaches the database: each claim reports whether a breaker needs attention. */
#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "base/uuid.h"
#include "relay/relay_internal.h"
#include "store/migrations.h"
#include "trilha/delayed.h"

enum { STORE_TRIES_MAX = 100 }; /* each conflict means that another worker stored its change */

/* --- the worker's log --------------------------------------------------------------------------------------------- */

/* Thousands of tenants can fail together, and a rate limit opens a breaker every second. */
enum { LOG_LINES = 10, LOG_PERIOD_MS = 60000, LINE_SIZE = 256 };

static void log_state(trilha_relay_round *round, const trilha_breaker *b) {
  const trilha_diagnostics *sink = &round->worker->relay->options.outbox.diagnostics;
  const bool of_tenant = b->tenant_id.data != NULL, out = trilha_breaker_is_outage(b->state);
  struct trilha_relay_log_limit *limit = of_tenant ? &round->tenant_log : &round->destination_log;
  if (limit->lines == 0 || trilha_deadline_passed(limit->until))
    *limit = (struct trilha_relay_log_limit){.until = trilha_deadline_in_ms(LOG_PERIOD_MS)};
  if (++limit->lines > LOG_LINES) return;
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "destination", round->transport->destination);
  if (of_tenant) trilha_fields_text(&fields, "tenant", b->tenant_id);
  if (out) trilha_fields_text(&fields, "code", b->code);
  if (limit->lines == LOG_LINES)
    trilha_fields_i64(&fields, "muted_ms", trilha_deadline_left_ms(limit->until, LOG_PERIOD_MS));
  const char *news = of_tenant
                         ? (out ? "keeps failing for one tenant, whose messages wait until it works again"
                                : "works again for a tenant")
                         : (out ? "keeps failing, so its messages wait until it works again; `trilha status` shows why"
                                : "works again");
  char line[LINE_SIZE];
  (void)snprintf(line, sizeof line, "%.*s %s", (int)round->transport->destination.size,
                 round->transport->destination.data, news);
  if (of_tenant && out)
    trilha_emit(sink, TRILHA_WARNING, "relay.tenant_failing", line, &fields);
  else if (of_tenant)
    trilha_emit(sink, TRILHA_INFO, "relay.tenant_recovered", line, &fields);
  else if (out)
    trilha_emit(sink, TRILHA_WARNING, "relay.breaker_open", line, &fields);
  else
    trilha_emit(sink, TRILHA_INFO, "relay.breaker_closed", line, &fields);
}

static void log_revived(trilha_relay_round *round, int64_t revived) {
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "destination", round->transport->destination);
  trilha_fields_i64(&fields, "messages", revived);
  trilha_emit(&round->worker->relay->options.outbox.diagnostics, TRILHA_WARNING, "relay.revived",
              "dead letters of this outage are held again and will be retried", &fields);
}

/* --- a worker's start --------------------------------------------------------------------------------------------- */

static trilha_status log_if_open(void *user, trilha_text destination, const trilha_stored_breaker *stored) {
  trilha_relay_worker *worker = user;
  const trilha_breaker b = {.state = TRILHA_BREAKER_OPEN, .code = trilha_text_of(stored->code)};
  for (size_t i = 0; stored->opened_us != 0 && i < worker->relay->options.transport_count; i++)
    if (trilha_text_equal(worker->rounds[i].transport->destination, destination)) log_state(&worker->rounds[i], &b);
  return TRILHA_OK;
}

trilha_status trilha_relay_start_worker(trilha_relay_worker *worker, trilha_error *err) {
  if (worker->has_started) return TRILHA_OK;
  trilha_outbox_store *store = worker->store;
  trilha_status status = trilha_migrations_require_outbox(store, err);
  if (status != TRILHA_OK) return status;
  trilha_breaker breaker = {0};
  trilha_breaker_set set = {.items = &breaker, .count = 1};
  trilha_error own = {0};
  status = store->op->breakers_read(store, worker->rounds[0].transport->destination, &set, &own);
  for (size_t i = 1; trilha_relay_awaits_route(worker->relay, &own); i++) {
    if (i == worker->relay->options.transport_count) return TRILHA_OK; /* there is nothing to claim yet */
    trilha_error_clear(&own);
    status = store->op->breakers_read(store, worker->rounds[i].transport->destination, &set, &own);
  }
  if (status == TRILHA_OK && worker == worker->relay->workers) {
    worker->started_us = set.now_us;
    status = store->op->breakers(store, log_if_open, worker, &own);
  }
  /* The claim reports a missing right, and names the worker's duty. */
  worker->has_started = status == TRILHA_OK || status == TRILHA_DENIED;
  return worker->has_started ? TRILHA_OK : trilha_error_copy(err, &own);
}

/* --- settling ----------------------------------------------------------------------------------------------------- */

/* A lane's last accepted send, or the one after it. */
typedef struct lane_send {
  const trilha_sending *lane;
  trilha_lane_outcome *outcome;
  trilha_breaker *tenant;
  trilha_result_kind kind;
  int64_t begun_ns;
} lane_send;

typedef struct batch {
  trilha_relay_round *round;
  trilha_breaker_set set;
  bool *was_out; /* of each breaker, as it was read */
  lane_send *sends;
  trilha_result *results; /* of each send */
  size_t count;
} batch;

static int by_start(const void *a, const void *b) {
  const lane_send *x = a, *y = b;
  return x->begun_ns != y->begun_ns ? (x->begun_ns < y->begun_ns ? -1 : 1) : (int)x->kind - (int)y->kind;
}

static trilha_breaker *breaker_of(trilha_breaker_set *set, trilha_text tenant) {
  for (size_t i = set->count - 1; i > 0; i--)
    if (trilha_text_equal(set->items[i].tenant_id, tenant)) return &set->items[i];
  set->items[set->count] = (trilha_breaker){.tenant_id = tenant};
  return &set->items[set->count++];
}

static bool collect(batch *b, trilha_arena *arena) {
  const size_t lanes = b->round->finished.count;
  b->set.items = trilha_arena_array(arena, lanes + 1, sizeof *b->set.items);
  b->was_out = trilha_arena_array(arena, lanes + 1, sizeof *b->was_out);
  b->sends = trilha_arena_array(arena, 2 * lanes, sizeof *b->sends);
  b->results = trilha_arena_array(arena, 2 * lanes, sizeof *b->results);
  if (b->set.items == NULL || b->was_out == NULL || b->sends == NULL || b->results == NULL) return false;
  b->set.items[b->set.count++] = (trilha_breaker){0};
  trilha_lane_outcome *o = b->round->outcomes;
  for (const trilha_sending *lane = b->round->finished.head; lane != NULL; lane = lane->next, o++) {
    trilha_breaker *tenant = breaker_of(&b->set, lane->lease->tenant_id);
    if (lane->at > lane->skipped)
      b->sends[b->count++] = (lane_send){lane, o, tenant, TRILHA_RESULT_ACCEPTED, lane->accepted_ns};
    if (lane->failure != TRILHA_RESULT_ACCEPTED)
      b->sends[b->count++] = (lane_send){lane, o, tenant, lane->failure, lane->begun_ns};
    else if (lane->at == lane->skipped && lane->probe) /* it sent nothing, and the hold must not wait for its lease */
      b->sends[b->count++] = (lane_send){lane, o, tenant, TRILHA_RESULT_REACHED, lane->group->begun_ns};
  }
  qsort(b->sends, b->count, sizeof *b->sends, by_start);
  return true;
}

static trilha_text valid_or_empty(const char *text) {
  return trilha_text_of(trilha_utf8_valid(text, strlen(text)) ? text : "");
}

static trilha_result result_of(const lane_send *s, int64_t begun_us) {
  const trilha_sending *lane = s->lane;
  trilha_result r = {.kind = s->kind, .tenant = s->tenant, .begun_us = begun_us, .probe = lane->probe};
  if (s->kind == TRILHA_RESULT_ACCEPTED) return r;
  r.code = valid_or_empty(lane->result.error.code);
  r.cause = valid_or_empty(lane->result.error.text);
  r.hold = lane->hold;
  r.retry_after_ms = trilha_relay_asked_pause_ms(lane);
  r.slow = lane->slow;
  /* A reaction has no sending to mark. It is the atomic transport that the relay calls itself. */
  const trilha_transport *transport = lane->round->transport;
  r.of_handler = lane->of_handler || (transport->guarantee == TRILHA_GUARANTEE_ATOMIC && transport->begin == NULL);
  r.failures_max = lane->round->transport->breaker_failures;
  r.pause_ms = lane->round->transport->breaker_ms;
  (void)!trilha_random_bytes(&r.random, sizeof r.random);
  if (lane->at > 0) return r; /* the lease describes an earlier head */
  r.attempts = lane->lease->attempts;
  r.failing_since_us = lane->lease->failing_since_us;
  r.failed_before_us = lane->lease->failed_us;
  r.same_code = trilha_text_equal(lane->lease->error_code, r.code);
  r.recurs = trilha_text_is(lane->lease->aggregate_type, TRILHA_SCHEDULE_AGGREGATE_TYPE);
  r.outage_since_us = lane->outage_since_us;
  return r;
}

static const trilha_outcome_kind OUTCOME_OF_FATE[] = {[TRILHA_FATE_COUNTED] = TRILHA_LANE_FAILED,
                                                      [TRILHA_FATE_SPARED] = TRILHA_LANE_SPARED,
                                                      [TRILHA_FATE_DEAD] = TRILHA_LANE_DEAD};

/* The database's clock was read between `asked_ns` and now. In doubt, an accepted message was sent after a failure. */
static void decide(batch *b, int64_t asked_ns) {
  const int64_t answered_ns = trilha_clock_monotonic_ns();
  for (size_t i = 0; i < b->set.count; i++) b->was_out[i] = trilha_breaker_is_outage(b->set.items[i].state);
  for (size_t i = 0; i < b->count; i++) {
    const lane_send *s = &b->sends[i];
    const int64_t ago_ns = (s->kind == TRILHA_RESULT_ACCEPTED ? asked_ns : answered_ns) - s->begun_ns;
    b->results[i] = result_of(s, b->set.now_us - ago_ns / 1000);
  }
  trilha_policy_apply(&b->round->rules->policy, &b->set, b->results, b->count);
  for (size_t i = 0; i < b->count; i++) {
    const trilha_result *r = &b->results[i];
    trilha_lane_outcome *o = b->sends[i].outcome;
    if (!trilha_outcome_is_failure(o->kind) || r->kind == TRILHA_RESULT_ACCEPTED || r->kind == TRILHA_RESULT_REACHED)
      continue;
    o->kind = OUTCOME_OF_FATE[r->fate];
    o->delay_ms = o->kind == TRILHA_LANE_DEAD ? 0 : r->delay_ms;
  }
}

static bool has_changes(const trilha_breaker_set *set) {
  for (size_t i = 0; i < set->count; i++)
    if (set->items[i].changed) return true;
  return false;
}

/* An application without tenants has the tenant "default", whose breaker only repeats the destination's. */
static bool repeats_destination(const batch *b, const trilha_breaker *each) {
  return trilha_text_is(each->tenant_id, "default") &&
         (b->was_out[0] || trilha_breaker_is_outage(b->set.items[0].state));
}

static void note_stored(const batch *b) {
  trilha_relay_round *round = b->round;
  const trilha_breaker *d = b->set.items;
  round->breakers_changed_ns = trilha_clock_monotonic_ns();
  round->gate.failing = d->state != TRILHA_BREAKER_PASSING;
  round->gate.shut = d->state == TRILHA_BREAKER_HELD;
  round->gate.outage_since_us = trilha_breaker_is_outage(d->state) ? d->failing_since_us : 0;
  for (size_t i = 0; i < b->set.count; i++) {
    const trilha_breaker *each = &b->set.items[i];
    if (b->was_out[i] != trilha_breaker_is_outage(each->state) && !repeats_destination(b, each)) log_state(round, each);
    if (each->throttled_until_us == 0) continue;
    round->gate.any_throttled = true;
    trilha_relay_floors_forget(&round->floors, each->tenant_id);
    trilha_claim_schedule_wake_throttled(&round->schedule, round->breakers_changed_ns);
  }
  if (b->set.revived > 0) log_revived(round, b->set.revived);
  if (b->was_out[0] && d->state == TRILHA_BREAKER_PASSING) trilha_relay_claim_soon(round);
}

static bool concerns_a_breaker(const trilha_relay_round *round) {
  for (const trilha_sending *lane = round->finished.head; lane != NULL; lane = lane->next)
    if (lane->failure != TRILHA_RESULT_ACCEPTED || lane->lease->has_breaker ||
        lane->group->begun_ns < round->breakers_changed_ns)
      return true;
  return round->gate.failing;
}

trilha_status trilha_relay_store_outcomes(trilha_relay_round *round, trilha_error *err) {
  trilha_outbox_store *store = round->worker->store;
  const trilha_text destination = round->transport->destination;
  const size_t count = round->finished.count;
  if (!concerns_a_breaker(round)) return store->op->settle(store, destination, round->outcomes, count, NULL, err);
  TRILHA_ARENA_SCOPED arena;
  trilha_arena_init(&arena, 0);
  batch b = {.round = round};
  if (!collect(&b, &arena)) return trilha_error_no_memory(err);
  for (int tries = 0; tries < STORE_TRIES_MAX; tries++) {
    const int64_t asked_ns = trilha_clock_monotonic_ns();
    trilha_status status = store->op->breakers_read(store, destination, &b.set, err);
    if (status != TRILHA_OK) return status;
    decide(&b, asked_ns);
    if (!has_changes(&b.set)) return store->op->settle(store, destination, round->outcomes, count, NULL, err);
    status = store->op->settle(store, destination, round->outcomes, count, &b.set, err);
    if (status == TRILHA_OK && !b.set.stored) continue;
    if (status == TRILHA_OK) note_stored(&b);
    return status;
  }
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "STORE_CONTENTION", "other workers keep changing the breaker");
}
