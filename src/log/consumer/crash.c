/* consumer/crash: counts the attempts of a handler that kills or hangs its process.
 *
 * Normally nothing is written before a handler runs. A holder that takes over from one that never released its lease
 * suspects the events that may have been in flight: it delivers each alone and records the attempt first. If it dies
 * too, the next holder knows which event it died on and counts on from there. The last attempt makes a dead letter. */
#include "consumer/consumer_internal.h"

trilha_status trilha_consumer_begin_turn(trilha_consumer *c, trilha_error *err) {
  trilha_lease_history history = {0};
  trilha_status status = c->store->delivery->lease_begin(
      c->store, &c->lease, trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS), &history, err);
  if (status != TRILHA_OK) return status;
  /* Its own token is left over when this consumer lost its connection and could not release the lease. */
  if (history.working_token != 0 && history.working_token != c->working_token)
    c->suspects = (trilha_suspects){.unnamed = c->options.batch_max,
                                    .sequence_number = history.suspect_sequence,
                                    .attempt = history.suspect_attempt};
  c->working_token = c->lease.token;
  return TRILHA_OK;
}

/* In an application, the first crashes may be those of another handler that ran at the same time. */
int64_t trilha_consumer_crashes_max(const trilha_consumer *c) {
  const int64_t attempts = trilha_deadletter_max_attempts(c->deadletter, c->options.max_attempts);
  return c->deferred != NULL && attempts < TRILHA_CRASHES_BEFORE_BLAME ? TRILHA_CRASHES_BEFORE_BLAME : attempts;
}

trilha_status trilha_consumer_record_crashes(trilha_consumer *c, const trilha_event *events,
                                             const trilha_due_event *due, size_t count, bool *ret_recorded,
                                             trilha_error *err) {
  trilha_suspects *suspects = &c->suspects;
  trilha_status status = TRILHA_OK;
  *ret_recorded = false;
  if (suspects->attempt == 0 || trilha_consumer_is_retrying(c)) return TRILHA_OK;
  size_t at = 0;
  bool is_next = true;
  for (; at < count && events[at].sequence_number != suspects->sequence_number; at++) is_next &= due[at].closed;
  if (at == count || due[at].closed || due[at].attempts >= suspects->attempt) return TRILHA_OK;
  suspects->unnamed = 0;
  /* The lease can carry the count on, unless an earlier event's attempt may replace it there. */
  if (is_next && suspects->attempt < trilha_consumer_crashes_max(c)) return TRILHA_OK;
  for (int64_t stored = due[at].attempts; stored < suspects->attempt && status == TRILHA_OK; stored++)
    status = trilha_consumer_record_failure(c, trilha_call_crashed(&c->caller, &events[at]), err);
  if (status == TRILHA_OK) suspects->attempt = 0;
  *ret_recorded = true;
  return status;
}

bool trilha_consumer_suspects(const trilha_consumer *c, const trilha_event *event) {
  return c->suspects.unnamed > 0 || event->sequence_number == c->suspects.sequence_number;
}

/* An event with a dead letter was passed before the crash, so it is not one of those that were in flight. */
static bool may_have_been_in_flight(const trilha_consumer *c, const trilha_due_event *due) {
  return c->suspects.unnamed > 0 && due->attempts == 0 && !trilha_consumer_is_retrying(c);
}

int64_t trilha_consumer_crashes_of(const trilha_consumer *c, const trilha_event *event, const trilha_due_event *due) {
  if (event->sequence_number == c->suspects.sequence_number && c->suspects.attempt > due->attempts)
    return c->suspects.attempt - due->attempts;
  return may_have_been_in_flight(c, due) ? 1 : 0;
}

trilha_status trilha_consumer_record_attempt(trilha_consumer *c, const trilha_event *event, const trilha_due_event *due,
                                             int64_t *ret_attempt, trilha_error *err) {
  const bool maybe_in_flight = may_have_been_in_flight(c, due);
  const bool named = event->sequence_number == c->suspects.sequence_number;
  *ret_attempt = due->attempts + trilha_consumer_crashes_of(c, event, due) + 1;
  trilha_status status = c->store->delivery->lease_record_attempt(
      c->store, &c->lease, event->sequence_number, *ret_attempt, trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS), err);
  if (status == TRILHA_OK && maybe_in_flight) c->suspects.unnamed--;
  if (status == TRILHA_OK && named) c->suspects.attempt = 0;
  return status;
}

trilha_status trilha_consumer_withdraw_attempt(trilha_consumer *c, const trilha_event *event, int64_t attempt,
                                               trilha_error *err) {
  c->suspects.sequence_number = event->sequence_number;
  c->suspects.attempt = attempt - 1;
  return c->store->delivery->lease_record_attempt(c->store, &c->lease, event->sequence_number, attempt - 1,
                                                  trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS), err);
}

/* --- beside the process's other suspects --- */

static void log_isolated(const trilha_consumer *c, const trilha_event *event, int64_t crashes) {
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", c->options.colonia);
  trilha_fields_string(&fields, "event_id", event->event_id);
  trilha_fields_i64(&fields, "crashes", crashes);
  trilha_emit(&c->diagnostics, TRILHA_WARNING, "consumer.suspect",
              "a process died or lost its lease while it held this event, which is now delivered again", &fields);
}

/* An event's crash counts whoever ran beside it, so it is as patient as a handler's usual time limit. */
static bool try_to_enter(trilha_consumer *c, int64_t crashes, int64_t due_us) {
  enum { PATIENCE_MS = 30000 };
  if (crashes < TRILHA_CRASHES_BEFORE_ISOLATION) return trilha_suspects_enter();
  const trilha_suspect_rank rank = {crashes, due_us, PATIENCE_MS, crashes >= TRILHA_CRASHES_BEFORE_BLAME};
  return trilha_suspects_ask(&c->ticket, rank) >= TRILHA_SUSPECT_ALONE;
}

/* The calls of one consumer share an admission: it never runs an isolated event beside another. */
bool trilha_consumer_admit(trilha_consumer *c, const trilha_event *event, int64_t crashes) {
  const bool isolated = crashes >= TRILHA_CRASHES_BEFORE_ISOLATION;
  if (c->has_entered && !isolated) return true;
  trilha_consumer_release(c);
  const int64_t due_us = isolated ? trilha_clock_wall_us() : 0;
  while (!try_to_enter(c, crashes, due_us)) {
    /* A release of the lease would erase the event's count. */
    if (trilha_consumer_pause(c, TRILHA_SUSPECT_POLL_MS) && crashes > 0) trilha_consumer_note_crash(c);
    if (!trilha_consumer_must_end(c)) continue;
    trilha_consumer_release(c);
    return false;
  }
  c->has_entered = true;
  if (isolated && !trilha_consumer_is_retrying(c)) log_isolated(c, event, crashes);
  return true;
}

bool trilha_consumer_holds_up_suspect(const trilha_consumer *c) {
  return c->has_entered && trilha_suspects_hold_others();
}

void trilha_consumer_release(trilha_consumer *c) {
  if (c->has_entered) trilha_suspects_leave();
  c->has_entered = false;
  trilha_suspects_withdraw(&c->ticket);
}
