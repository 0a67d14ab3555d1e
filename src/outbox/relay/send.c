/* relay/send: one message of each lane under way, many lanes at once. A lane's next message is begun only when the one
 * before it was accepted, and only under a lease that outlives it: order within the lane is strict, whatever the
 * transport does. A transport that takes several as one is given batches (batch.c), and one that keeps their order
 * itself extends its sendings (sending.c). */
#include <stdio.h>

#include "base/assert.h"
#include "base/copy_question.h"
#include "base/error.h"
#include "base/fault.h"
#include "relay/relay_internal.h"
#include "relay/sending.h"

static trilha_text absent_when_empty(const char *text) {
  return *text == '\0' ? (trilha_text){0} : trilha_text_of(text);
}

static int64_t attempt_of(const trilha_sending *lane, size_t at) {
  return (at == 0 ? lane->lease->attempts : 0) + 1;
}

trilha_envelope trilha_relay_envelope(const trilha_sending *lane, size_t at, char occurred_at[TRILHA_TIMESTAMP_SIZE]) {
  const trilha_outbox_row *row = &lane->messages[at];
  const trilha_lane_lease *lease = lane->lease;
  trilha_timestamp_format(row->occurred_at_us, occurred_at);
  return (trilha_envelope){.destination = lane->round->transport->destination,
                           .message_id = trilha_text_of(row->message_id),
                           .tenant_id = lease->tenant_id,
                           .company_id = row->company_id,
                           .aggregate_type = lease->aggregate_type,
                           .aggregate_key = lease->aggregate_key,
                           .aggregate_sequence = row->sent_sequence != 0 ? row->sent_sequence : row->aggregate_sequence,
                           .previous_sequence = row->sent_previous != 0 ? row->sent_previous : row->previous_sequence,
                           .message_type = row->message_type,
                           .version = row->version,
                           .origin = row->origin,
                           .correlation_id = trilha_text_of(row->correlation_id),
                           .causation_id = absent_when_empty(row->causation_id),
                           .traceparent = row->traceparent,
                           .occurred_at = trilha_text_of(occurred_at),
                           .payload = row->payload,
                           .revision = row->revision,
                           .attempt = attempt_of(lane, at),
                           .timeout_ms = (unsigned)lane->round->rules->timeout_ms,
                           .credential = absent_when_empty(lane->credential),
                           .enqueued_at_us = row->created_at_us};
}

/* --- leases ---------------------------------------------------------------------------------------------------- */

static trilha_status renew_below(trilha_sending *lane, int64_t needed_ms) {
  const int64_t lease_ms = lane->round->rules->lease_ms;
  trilha_outbox_store *store = lane->round->worker->store;
  if (trilha_deadline_left_ms(lane->lease_end, INT64_MAX) > needed_ms) return TRILHA_OK;
  trilha_deadline fresh = trilha_deadline_in_ms(lease_ms);
  trilha_error why = {0};
  trilha_status status = store->op->renew(store, lane->round->transport->destination, lane->lease, lease_ms, &why);
  if (status == TRILHA_OK) lane->lease_end = fresh;
  return status;
}

/* Somebody else has it, or the database is away and the lease runs out: nothing more may be done with it. */
static void let_go(trilha_sending *lane) {
  trilha_relay_count_lost(lane->round, lane);
  trilha_relay_close_lane(lane);
}

void trilha_relay_renew_waiting(trilha_relay_round *round) {
  const trilha_relay_options *o = &round->worker->relay->options;
  if (round->waiting.count == 0 || !trilha_deadline_passed(round->renew_by)) return;
  round->renew_by = trilha_deadline_in_ms(o->margin_ms / 4);
  for (size_t left = round->waiting.count; left > 0; left--) {
    trilha_sending *lane = trilha_relay_take(&round->waiting);
    if (renew_below(lane, o->margin_ms) == TRILHA_OK)
      trilha_relay_put(&round->waiting, lane);
    else
      let_go(lane);
  }
}

trilha_deadline trilha_relay_next_renewal(const trilha_relay_round *round) {
  return round->calls != NULL && round->worker->relay->hosted ? round->renew_calls_by : TRILHA_NO_DEADLINE;
}

/* A handler may start at any moment, so the lease always covers a whole call. The settlement reports a lost one. */
void trilha_relay_renew_calls(trilha_relay_round *round) {
  const trilha_relay_options *o = &round->worker->relay->options;
  if (!trilha_deadline_passed(trilha_relay_next_renewal(round))) return;
  for (trilha_sending *lane = round->calls; lane != NULL; lane = lane->older_call) {
    if (lane->lease_lost) continue;
    const trilha_status status = renew_below(lane, round->rules->timeout_ms + o->margin_ms);
    lane->lease_lost = status == TRILHA_CONFLICT;
    if (status != TRILHA_OK && !lane->lease_lost) break; /* the others would wait for the same database */
  }
  round->renew_calls_by = trilha_deadline_in_ms(o->margin_ms / 4);
}

static void add_call(trilha_relay_round *round, trilha_sending *lane) {
  trilha_relay_set_state(lane, TRILHA_LANE_SENDING);
  lane->older_call = round->calls;
  lane->link_call = &round->calls;
  if (round->calls != NULL) round->calls->link_call = &lane->older_call;
  round->calls = lane;
  round->sending++;
}

static void remove_call(trilha_relay_round *round, trilha_sending *lane) {
  trilha_relay_set_state(lane, TRILHA_LANE_RETURNED);
  *lane->link_call = lane->older_call;
  if (lane->older_call != NULL) lane->older_call->link_call = lane->link_call;
  round->sending--;
}

/* --- ending ----------------------------------------------------------------------------------------------------- */

/* The lane's message at hand failed: the lane is settled with it as its head. */
static void end_with_failure(trilha_sending *lane, trilha_status status, int64_t attempt) {
  lane->outcome.last = &lane->messages[lane->at];
  lane->outcome.next_sequence = lane->outcome.last->aggregate_sequence;
  trilha_relay_fail(lane, status, attempt);
  if (lane->deferred) trilha_relay_defer(lane);
  if (lane->unhandled) trilha_relay_defer_unhandled(lane);
  if (lane->refused) trilha_relay_remember_refusal(lane);
  trilha_relay_finish(lane);
}

/* --- beginning -------------------------------------------------------------------------------------------------- */

static void give_back(trilha_sending *lane) {
  lane->outcome.kind = TRILHA_LANE_RELEASED;
  trilha_relay_finish(lane);
}

void trilha_relay_give_back(trilha_relay_round *round) {
  trilha_relay_queue prefetched = trilha_relay_prefetch_take_all(round);
  if (prefetched.count > 0) trilha_relay_window_init(round);
  for (trilha_sending *lane = trilha_relay_take(&prefetched); lane != NULL; lane = trilha_relay_take(&prefetched)) {
    trilha_relay_remove_in_flight(lane);
    remove_call(round, lane);
    give_back(lane);
  }
  for (trilha_sending *lane = trilha_relay_take(&round->waiting); lane != NULL;
       lane = trilha_relay_take(&round->waiting))
    give_back(lane);
}

void trilha_relay_send_now(trilha_sending *lane) {
  const trilha_transport *transport = lane->round->transport;
  trilha_send_result result = {0};
  const trilha_relay_batch *batch = lane->batch;
  if (batch == NULL)
    result.status = transport->send(transport->user, &lane->envelope, &result.error);
  else if (lane->round->send_heads != NULL)
    result.status =
        lane->round->send_heads(transport->user, batch->envelopes, batch->count, batch->accepted, &result.error);
  else
    result.status = transport->send_batch(transport->user, batch->envelopes, batch->count, &result.error);
  trilha_sending_done(lane, &result);
}

/* False: it was not begun, and no other can be now. */
static bool begin(trilha_sending *lane, size_t others) {
  trilha_relay_round *round = lane->round;
  const trilha_transport *transport = round->transport;
  lane->envelope = trilha_relay_envelope(lane, lane->at, lane->occurred_at);
  lane->accepted = 0;
  lane->deferred = lane->unreachable = lane->holds_only_tenant = lane->unhandled = lane->refused = false;
  lane->begun_ns = trilha_clock_monotonic_ns();
  if (lane->answer != NULL || lane->cause != NULL) trilha_relay_drop_answer(lane);
  if (trilha_relay_batches(round)) trilha_relay_make_batch(lane, others);
  if (lane->batch == NULL) lane->together = 1;
  trilha_relay_note_source(lane);
  add_call(round, lane);
  trilha_relay_add_in_flight(lane);
  if (TRILHA_FAULT("relay.send.before")) {
    trilha_send_result result = {.status = TRILHA_UNAVAILABLE};
    trilha_error_set(&result.error, TRILHA_UNAVAILABLE, "FAULT", "fault point relay.send.before");
    trilha_sending_done(lane, &result);
  } else if (round->in_process) {
    trilha_relay_prefetch_begin(lane);
  } else if (transport->begin != NULL) {
    transport->begin(transport->user, &lane->envelope, lane);
  } else if (transport->at_once == 1 || !trilha_relay_senders_give(&round->senders, lane, transport->at_once)) {
    trilha_relay_send_now(lane);
    return false; /* the loop looks at the time between two that were sent here */
  }
  return true;
}

/* How many of those that wait may be begun now. */
static size_t room_in(const trilha_relay_round *round) {
  const trilha_transport *transport = round->transport;
  size_t room = transport->begin != NULL              ? round->waiting.count
                : round->sending < transport->at_once ? transport->at_once - round->sending
                                                      : 0;
  return room < round->waiting.count ? room : round->waiting.count;
}

bool trilha_relay_is_held(const trilha_sending *lane) {
  const trilha_relay_round *round = lane->round;
  int64_t again_ms = 0;
  if (round->gate.shut && !lane->probe) return true;
  if (!lane->isolated && trilha_suspects_hold_others()) return true;
  if (trilha_ticket_is_held(&lane->ticket, lane->group->begun_ns)) return true;
  return round->transport->capacity != NULL && round->transport->capacity(round->transport->user, &again_ms) == 0;
}

/* The lane leaves the claims until whoever ends the hold wakes it. Its result has the hold's code. */
static void finish_as_held(trilha_sending *lane) {
  const trilha_outbox_row *row = &lane->messages[lane->at];
  lane->outcome.kind = TRILHA_LANE_HELD;
  lane->outcome.last = row;
  lane->outcome.next_sequence = row->aggregate_sequence;
  lane->outcome.code = trilha_text_of(lane->result.error.code);
  lane->outcome.text = trilha_text_of(lane->result.error.text);
  trilha_relay_finish(lane);
}

/* The original sends this message too, or has cancelled it. */
static void hold_inherited(trilha_sending *lane) {
  trilha_relay *relay = lane->round->worker->relay;
  trilha_error_clear(&lane->result.error);
  trilha_error_set(&lane->result.error, TRILHA_CONFLICT, "COPY_HELD",
                   "this database looks like a copy, which has inherited the message. " TRILHA_COPY_QUESTION);
  if (!atomic_exchange(&relay->copy_told, true)) {
    trilha_fields fields = {0};
    trilha_fields_error(&fields, &lane->result.error);
    trilha_emit(&relay->options.outbox.diagnostics, TRILHA_WARNING, "relay.copy_held",
                "inherited messages wait, and so do those behind them; other messages are delivered", &fields);
  }
  finish_as_held(lane);
}

/* Another dispatcher has the message's type: two live paths would repeat its effect. */
static void put_aside(trilha_sending *lane) {
  const trilha_outbox_row *row = &lane->messages[lane->at];
  trilha_relay *relay = lane->round->worker->relay;
  trilha_error *why = &lane->result.error;
  trilha_error_clear(why);
  trilha_error_set(why, TRILHA_CONFLICT, "PATH_HELD",
                   "%.*s still delivers %.*s: stop it, then `trilha outbox take` (`trilha outbox paths` lists what is "
                   "held)",
                   (int)row->held_by.size, row->held_by.data, (int)row->message_type.size, row->message_type.data);
  if (!atomic_exchange(&relay->path_told, true)) {
    trilha_fields fields = {0};
    trilha_fields_text(&fields, "holder", row->held_by);
    trilha_fields_text(&fields, "type", row->message_type);
    trilha_emit(&relay->options.outbox.diagnostics, TRILHA_WARNING, "relay.path_held",
                "another dispatcher still delivers a type of this outbox: lanes that start with that type "
                "are held until `trilha outbox take`",
                &fields);
  }
  finish_as_held(lane);
}

static void wait_for_predecessor(trilha_sending *lane) {
  trilha_error_clear(&lane->result.error);
  trilha_error_set(&lane->result.error, TRILHA_CONFLICT, "HANDLER_MOVING",
                   "a handler has moved, and its other destination is paused or has an earlier message of this "
                   "aggregate: `trilha outbox status` and `trilha outbox lanes` show them");
  lane->outcome.delay_ms = trilha_relay_moving_pause_ms(lane);
  finish_as_held(lane);
}

/* Its result has the reason. */
static void offer_to_others(trilha_sending *lane) {
  lane->begun_ns = trilha_clock_monotonic_ns();
  trilha_sending_set_unhandled(lane);
  trilha_relay_note_failure(lane, TRILHA_IO);
  end_with_failure(lane, TRILHA_IO, attempt_of(lane, lane->at));
}

static void offer_to_other_builds(trilha_sending *lane) {
  const trilha_text type = lane->messages[lane->at].message_type;
  lane->result = (trilha_send_result){.status = TRILHA_IO};
  trilha_error_set(&lane->result.error, TRILHA_IO, "NO_HANDLER", "another live build has other handlers for %.*s",
                   (int)type.size, type.data);
  offer_to_others(lane);
}

static void repeat_refusal(trilha_sending *lane, const char *text) {
  lane->result = (trilha_send_result){.status = TRILHA_IO};
  trilha_error_set(&lane->result.error, TRILHA_IO, "ISOLATION_LEVEL_REQUIRED", "%s", text);
  offer_to_others(lane);
}

static void pass(trilha_sending *lane, size_t count) {
  lane->at += count;
  lane->outcome.last = &lane->messages[lane->at - 1];
  lane->outcome.next_sequence = lane->outcome.last->aggregate_sequence + 1;
}

/* The destination gets no call, so its breaker learns nothing. */
static void skip(trilha_sending *lane) {
  lane->skipped++;
  pass(lane, 1);
  if (lane->at == lane->count)
    trilha_relay_finish(lane);
  else
    trilha_relay_put(&lane->round->waiting, lane);
}

/* SQLite keeps bytes that are no text as a text, and an id of any length: no destination gets what only looks like a
 * message. */
bool trilha_relay_is_malformed(const trilha_sending *lane, size_t at) {
  const trilha_outbox_row *row = &lane->messages[at];
  const trilha_lane_lease *lease = lane->lease;
  const trilha_text texts[] = {row->payload,         lease->tenant_id,  lease->aggregate_type,
                               lease->aggregate_key, row->message_type, row->origin,
                               row->version,         row->company_id,   row->traceparent};
  bool whole = row->message_id[0] != '\0' && row->correlation_id[0] != '\0';
  if (lane->round->worker->store->op->texts_are_utf8) return !whole;
  for (size_t i = 0; whole && i < sizeof texts / sizeof texts[0]; i++)
    whole = texts[i].size == 0 || trilha_utf8_valid(texts[i].data, texts[i].size);
  return !whole;
}

static void refuse_malformed(trilha_sending *lane) {
  trilha_error *why = &lane->result.error;
  trilha_error_clear(why);
  trilha_error_set(why, TRILHA_INVALID, "MESSAGE_MALFORMED",
                   "this message has an invalid id or text that is not UTF-8: it can only be discarded");
  end_with_failure(lane, TRILHA_INVALID, attempt_of(lane, lane->at));
}

/* A send may begin only when it ends, with the margin, under the lease. `others`: gathered behind it. False: no other
 * can be begun now. */
static bool dispatch_next(trilha_relay_round *round, size_t others) {
  const trilha_relay_options *o = &round->worker->relay->options;
  int64_t needed_ms = round->rules->timeout_ms + o->margin_ms;
  trilha_sending *lane = trilha_relay_take(&round->waiting);
  const trilha_relay_action action = trilha_relay_action_of(lane, lane->at);
  const char *refusal = trilha_relay_refusal_of(lane);
  if (trilha_relay_stops(round->worker->relay) || trilha_relay_is_held(lane))
    give_back(lane);
  else if (trilha_relay_is_inherited(lane, lane->at))
    hold_inherited(lane);
  else if (lane->messages[lane->at].held_by.data != NULL)
    put_aside(lane);
  else if (action == TRILHA_ACTION_SKIP)
    skip(lane);
  else if (action == TRILHA_ACTION_WAIT)
    wait_for_predecessor(lane);
  else if (action == TRILHA_ACTION_OFFER)
    offer_to_other_builds(lane);
  else if (refusal != NULL)
    repeat_refusal(lane, refusal);
  else if (trilha_relay_is_malformed(lane, lane->at))
    refuse_malformed(lane);
  else if (lane->granted != TRILHA_OK)
    end_with_failure(lane, lane->granted, attempt_of(lane, lane->at));
  else if (renew_below(lane, needed_ms) != TRILHA_OK)
    let_go(lane);
  else
    return begin(lane, others);
  return true;
}

/* One call, led by the first of the gathered lanes that is not refused. */
static bool dispatch_batch(trilha_relay_round *round) {
  size_t lanes = trilha_relay_gather(round), calls = round->sending;
  bool more = true;
  trilha_relay_ask_for_grants(round, lanes);
  while (lanes > 0 && round->sending == calls) more = dispatch_next(round, --lanes);
  return more;
}

/* As many as there is room for are asked for together, then begun; whatever stays is asked for again in its turn. */
void trilha_relay_dispatch(trilha_relay_round *round) {
  bool more = true;
  for (size_t wave = room_in(round); more && wave > 0; wave = room_in(round)) {
    if (trilha_relay_batches(round)) {
      more = dispatch_batch(round);
      continue;
    }
    trilha_relay_ask_for_grants(round, wave);
    for (size_t i = 0; more && i < wave; i++) more = dispatch_next(round, 0);
  }
}

/* --- arriving ----------------------------------------------------------------------------------------------------- */

/* A success has nothing to tell: a thousand bytes of error text are copied only where there is one, or was. */
static void keep_result(trilha_sending *lane, const trilha_send_result *result) {
  if (result->status == TRILHA_OK && lane->result.error.code[0] == '\0')
    lane->result.status = TRILHA_OK;
  else
    lane->result = *result;
  if (result->answer != NULL) trilha_relay_keep_answer(lane, result->answer);
  lane->result.answer = NULL;
}

void trilha_sending_done(trilha_sending *take_sending, const trilha_send_result *result) {
  trilha_relay_worker *worker = take_sending->round->worker;
  TRILHA_ASSERT(take_sending->state == TRILHA_LANE_SENDING);
  trilha_relay_remove_in_flight(take_sending);
  keep_result(take_sending, result);
  pthread_mutex_lock(&worker->lock);
  trilha_sending *next = trilha_relay_prefetch_next(take_sending, result);
  bool first = worker->arrived.count == 0; /* the worker takes all that is there: only the first has to wake it */
  trilha_relay_put(&worker->arrived, take_sending);
  /* Under the lock: once it is free, the worker may see the lane, come to its end and be gone. */
  if (first && !pthread_equal(worker->thread, pthread_self())) trilha_relay_wake_worker(worker);
  pthread_mutex_unlock(&worker->lock);
  if (next != NULL) next->round->transport->begin(next->round->transport->user, &next->envelope, next);
}

static void advance(trilha_sending *lane, size_t count) {
  atomic_fetch_add(&lane->round->worker->relay->sent, (int64_t)count);
  lane->accepted_ns = lane->begun_ns;
  pass(lane, count);
}

void trilha_relay_accepted(trilha_sending *lane, size_t count) {
  advance(lane, count);
  if (lane->at == lane->count)
    trilha_relay_finish(lane);
  else if (!atomic_load(&lane->round->worker->relay->draining) &&
           trilha_clock_monotonic_ns() - lane->group->begun_ns >= TRILHA_RELAY_RUN_MS * INT64_C(1000000))
    give_back(lane); /* other lanes may be waiting for its slot */
  else
    trilha_relay_await_turn(lane);
}

/* A worker that was not told to wait would use up an attempt of the message. One that never failed stays due like all
 * that are pending: operators could neither see its pause nor end it. */
static void hold(trilha_sending *lane, int64_t attempt) {
  if (attempt > 1) lane->outcome.delay_ms = trilha_relay_asked_pause_ms(lane);
  give_back(lane);
}

/* The relay's end counts the crash against the stored head. A lane that has moved on is given back instead, which
 * repeats nothing and makes the running message the head. */
static void leave_leased(trilha_sending *lane) {
  atomic_store(&lane->round->worker->relay->crashed, true);
  trilha_relay_close_lane(lane);
}

void trilha_relay_arrived(trilha_sending *lane) {
  trilha_relay_round *round = lane->round;
  trilha_status status = lane->result.status;
  lane->envelope = (trilha_envelope){0}; /* nothing of a message is there when another begins */
  remove_call(round, lane);
  if (lane->settled_by_handler) { /* so whatever went wrong afterwards changes nothing */
    advance(lane, 1);
    if (!trilha_relay_is_idle(round, 1)) trilha_relay_claim_soon(round);
    round->settled_ms = trilha_clock_monotonic_ns() / 1000000;
    trilha_relay_close_lane(lane);
    return;
  }
  if (TRILHA_FAULT("relay.send.after")) {
    status = TRILHA_UNAVAILABLE;
    trilha_error_clear(&lane->result.error);
    trilha_error_set(&lane->result.error, status, "FAULT", "fault point relay.send.after");
  }
  if (status != TRILHA_OK && lane->accepted > 0) advance(lane, lane->accepted);
  const int64_t attempt = attempt_of(lane, lane->at);
  lane->is_void = lane->batch == NULL && trilha_relay_source_was_refused(lane);
  if (lane->batch == NULL && status != TRILHA_OK && !lane->is_void) trilha_relay_note_failure(lane, status);
  if (lane->batch != NULL)
    trilha_relay_batch_arrived(lane, status);
  else if (status == TRILHA_OK)
    trilha_relay_accepted(lane, lane->together);
  else if (lane->is_void)
    give_back(lane);
  else if (lane->crashed && lane->at == 0)
    leave_leased(lane);
  else if (lane->result.held)
    hold(lane, attempt);
  else
    end_with_failure(lane, status, attempt);
}
