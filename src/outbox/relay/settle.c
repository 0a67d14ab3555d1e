/* relay/settle: what became of lanes is written down, many in one transaction, each under its fencing token. What was
 * sent and could not be settled is sent again by whoever gets the lane: at least once. */
#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "base/fault.h"
#include "base/uuid.h"
#include "relay/relay_internal.h"

static int64_t backoff_ms(const trilha_policy *policy, int64_t failures) {
  uint64_t random = 0;
  if (!trilha_random_bytes(&random, sizeof random)) return policy->backoff_ms;
  return trilha_policy_backoff_ms(policy, failures, random);
}

/* A broker answers partition by partition. Settling each answer by itself would make every later claim as small. The
 * longer wait stays well within the lease's margin. */
static int64_t settle_after_ms(const trilha_sending *lane) {
  const int64_t longer_ms = (int64_t)TRILHA_RELAY_SETTLE_AFTER_MS * TRILHA_RELAY_WIDE_PATIENCE;
  const bool waits = lane->round->wide && !lane->group->fresh;
  return waits && lane->round->worker->relay->options.margin_ms >= 4 * longer_ms ? longer_ms
                                                                                 : TRILHA_RELAY_SETTLE_AFTER_MS;
}

void trilha_relay_finish(trilha_sending *lane) {
  trilha_relay_round *round = lane->round;
  if (round->finished.count == 0) round->settle_by = trilha_deadline_in_ms(settle_after_ms(lane));
  if (lane->hold != TRILHA_HOLD_LANE) round->settle_by = trilha_deadline_in_ms(0); /* before the next claim */
  trilha_relay_set_state(lane, TRILHA_LANE_FINISHED);
  trilha_relay_put(&round->finished, lane);
}

void trilha_relay_drop_results(trilha_sending *lane) {
  lane->at = lane->skipped = 0;
  lane->is_void = false;
  lane->result.status = TRILHA_OK;
  lane->failure = TRILHA_RESULT_ACCEPTED;
  lane->hold = TRILHA_HOLD_LANE;
  lane->outcome = (trilha_lane_outcome){
      .lease = lane->lease, .next_sequence = lane->lease->head_sequence, .kind = TRILHA_LANE_RELEASED};
}

int64_t trilha_relay_asked_pause_ms(const trilha_sending *lane) {
  int64_t asked = lane->result.retry_after_ms, most = (int64_t)TRILHA_TRANSPORT_RETRY_AFTER_S_MAX * 1000;
  return asked < 0 ? 0 : asked < most ? asked : most;
}

/* Decides on a failure that says nothing about the destination. The policy decides on the others when they are settled.
 */
void trilha_relay_fail(trilha_sending *lane, trilha_status status, int64_t failures) {
  trilha_lane_outcome *o = &lane->outcome;
  trilha_error *why = &lane->result.error;
  if (why->code[0] == '\0')
    trilha_error_set(why, status, "SEND_FAILED", "the transport gave no reason (%s)", trilha_status_name(status));
  const trilha_policy *policy = &lane->round->rules->policy;
  const bool refused = status == TRILHA_INVALID || status == TRILHA_CONFLICT;
  const bool dead = refused || (policy->attempts_max != 0 && failures >= policy->attempts_max);
  o->kind = dead ? TRILHA_LANE_DEAD : TRILHA_LANE_FAILED;
  o->delay_ms = dead ? 0 : backoff_ms(policy, failures);
  o->code = trilha_text_of(why->code);
  o->cause = lane->cause;
  size_t size = strlen(why->text);
  if (size > TRILHA_RELAY_ERROR_TEXT_BYTES_MAX)
    size = trilha_utf8_boundary(why->text, TRILHA_RELAY_ERROR_TEXT_BYTES_MAX);
  o->text = (trilha_text){why->text, size};
}

/* The pause grows with the age of the failure, because every try of every such lane costs a claim and a settle. */
void trilha_relay_defer(trilha_sending *lane) {
  const trilha_policy *o = &lane->round->rules->policy;
  const int64_t most = o->backoff_max_ms < TRILHA_RELAY_DEFER_MS_MAX ? o->backoff_max_ms : TRILHA_RELAY_DEFER_MS_MAX;
  const int64_t pause = o->backoff_ms + lane->lasted_ms / 4;
  const uint64_t half = (uint64_t)(pause < most ? pause : most) / 2;
  uint64_t random = 0;
  (void)!trilha_random_bytes(&random, sizeof random);
  lane->outcome.kind = TRILHA_LANE_SPARED;
  const int64_t asked_ms = trilha_relay_asked_pause_ms(lane);
  lane->outcome.delay_ms = asked_ms > 0 ? asked_ms : (int64_t)(1 + half + random % (half + 1));
}

/* --- counting ------------------------------------------------------------------------------------------------ */

static void fields_of(const trilha_relay_round *round, const trilha_lane_outcome *o, trilha_fields *fields) {
  *fields = (trilha_fields){0};
  trilha_fields_text(fields, "destination", round->transport->destination);
  trilha_fields_i64(fields, "sequence", o->next_sequence);
  trilha_fields_i64(fields, "attempts", o->lease->attempts + 1);
  if (trilha_outcome_is_failure(o->kind)) trilha_fields_text(fields, "code", o->code);
}

static void count_lost_outcome(trilha_relay_round *round, const trilha_lane_outcome *o) {
  trilha_relay *relay = round->worker->relay;
  trilha_fields fields;
  fields_of(round, o, &fields);
  atomic_fetch_add(&relay->leases_lost, 1);
  trilha_emit(
      &relay->options.outbox.diagnostics, TRILHA_WARNING, "relay.lease_lost",
      "a lane's lease expired, or the lane was changed or reset: any of its messages that still wait are sent again",
      &fields);
}

void trilha_relay_count_lost(trilha_relay_round *round, const trilha_sending *lane) {
  count_lost_outcome(round, &lane->outcome);
}

/* A key can be an e-mail address or a tax id, so only one that looks generated is logged. The bindings have the same
 * rule for their handlers' lines. */
static trilha_text key_for_log(trilha_text key) {
  enum { DIGITS_MAX = 8 };
  unsigned char uuid[16];
  size_t digits = 0;
  while (digits < key.size && key.data[digits] >= '0' && key.data[digits] <= '9') digits++;
  return (digits == key.size && digits <= DIGITS_MAX) || trilha_uuid_parse(key, uuid) ? key : TRILHA_TEXT("***");
}

static void log_dead(trilha_relay_round *round, const trilha_sending *lane, const trilha_lane_outcome *o) {
  const trilha_outbox_row *row = lane->at < lane->count ? &lane->messages[lane->at] : NULL;
  const trilha_text type = row == NULL ? TRILHA_TEXT("a message") : row->message_type,
                    to = round->transport->destination;
  const trilha_text aggregate = o->lease->aggregate_type, key = key_for_log(o->lease->aggregate_key);
  TRILHA_BUFFER_SCOPED line = {0};
  trilha_fields fields;
  fields_of(round, o, &fields);
  trilha_buffer_add_format(
      &line, "%.*s for %.*s/%.*s is a dead letter at %.*s, and that aggregate's later messages wait", (int)type.size,
      type.data, (int)aggregate.size, aggregate.data, (int)key.size, key.data, (int)to.size, to.data);
  if (row != NULL) {
    trilha_fields_string(&fields, "message_id", row->message_id);
    trilha_buffer_add_format(&line, "; fix the cause, then run `trilha retry %s --destination %.*s --reason fixed`",
                             row->message_id, (int)to.size, to.data);
  }
  trilha_emit(&round->worker->relay->options.outbox.diagnostics, TRILHA_ERROR, "relay.dead_letter",
              trilha_buffer_text(&line).data, &fields);
}

static void count_outcome(trilha_relay_round *round, const trilha_sending *lane, const trilha_lane_outcome *o) {
  trilha_relay *relay = round->worker->relay;
  if (!o->settled) {
    if (!lane->may_be_settled) count_lost_outcome(round, o);
    return;
  }
  if (!trilha_outcome_is_failure(o->kind)) return;
  atomic_fetch_add(&relay->failed, 1);
  if (o->kind != TRILHA_LANE_DEAD) return;
  atomic_fetch_add(&relay->dead, 1);
  log_dead(round, lane, o);
}

/* --- writing -------------------------------------------------------------------------------------------------- */

/* Repeating is safe: what an unanswered commit did settle is told as lost the second time, and changes nothing. */
static trilha_status write_down(trilha_relay_round *round, trilha_error *err) {
  /* In an outage, a hosted relay keeps its lanes and tries again by itself. A pause here would delay its shutdown. */
  const bool repeats = !round->worker->relay->hosted || !round->worker->outage.with_lanes;
  for (int tries = 1;; tries++) {
    trilha_error own = {0};
    trilha_status status = trilha_relay_store_outcomes(round, &own);
    if (status == TRILHA_OK) return TRILHA_OK;
    if (!repeats || !trilha_relay_is_transient(status) || tries == TRILHA_RELAY_SETTLE_TRIES_MAX)
      return trilha_error_copy(err, &own);
    trilha_clock_sleep_ms(backoff_ms(&round->worker->relay->policy, 1));
  }
}

/* A failover can keep a lease, and lose the later commits of its handler. What the relay runs itself may write to the
 * outbox's database. A webhook's receiver and Kafka do not. */
static trilha_status write_finished(trilha_relay_round *round, trilha_error *err) {
  const bool may_write_here = round->in_process || round->transport->begin == NULL;
  trilha_lane_outcome *outcome = round->outcomes;
  for (const trilha_sending *lane = round->finished.head; lane != NULL; lane = lane->next, outcome++) {
    *outcome = lane->outcome;
    outcome->needs_same_server = lane->is_void || (may_write_here && lane->at > lane->skipped);
  }
  return write_down(round, err);
}

static void drop_finished(trilha_relay_round *round) {
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "destination", round->transport->destination);
  trilha_fields_i64(&fields, "lanes", (int64_t)round->finished.count);
  trilha_emit(&round->worker->relay->options.outbox.diagnostics, TRILHA_WARNING, "relay.server_changed",
              "the database restarted or failed over while messages were handled, so they are sent again", &fields);
  for (trilha_sending *lane = round->finished.head; lane != NULL; lane = lane->next) trilha_relay_drop_results(lane);
}

static void close_settled(trilha_relay_round *round) {
  const int64_t now_ns = trilha_clock_monotonic_ns();
  round->settled_ms = now_ns / 1000000;
  trilha_batching_note_settlement(&round->batching, now_ns);
  const bool is_idle = trilha_relay_is_idle(round, 1);
  const trilha_lane_outcome *outcome = round->outcomes;
  for (trilha_sending *lane = trilha_relay_take(&round->finished); lane != NULL;
       lane = trilha_relay_take(&round->finished), outcome++) {
    if (!is_idle || !outcome->parked)
      trilha_claim_schedule_note_settled(&round->schedule, lane->ticket.paid != TRILHA_PAID_NOTHING, lane->slow,
                                         now_ns);
    trilha_relay_refund_rate(lane);
    trilha_relay_close_lane(lane);
  }
}

trilha_status trilha_relay_settle(trilha_relay_round *round, trilha_error *err) {
  if (round->finished.count == 0) return TRILHA_OK;
  if (TRILHA_FAULT("relay.settle.before"))
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point relay.settle.before");
  trilha_relay_store_answers(round);
  trilha_status status = write_finished(round, err);
  if (status == TRILHA_OK && round->outcomes->met_other_server) {
    drop_finished(round);
    status = write_finished(round, err);
  }
  if (status != TRILHA_OK) return status;
  trilha_relay_learn_from_refusals(round);
  const trilha_lane_outcome *outcome = round->outcomes;
  for (const trilha_sending *lane = round->finished.head; lane != NULL; lane = lane->next)
    count_outcome(round, lane, outcome++);
  trilha_relay_wake_followers(round);
  close_settled(round);
  if (TRILHA_FAULT("relay.settle.after"))
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point relay.settle.after");
  return status;
}
