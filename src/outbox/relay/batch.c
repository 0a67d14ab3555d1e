/* relay/batch: messages of one scope that wait at the same time go to the transport in one call, which takes all of
 * them or none (docs/adr/0031-batches.md). Only success is shared: whatever fails or is refused does so by itself, in
 * send.c. The log cannot take several messages atomically, so its batches hold one of each lane, of any scope. */
#include <stdlib.h>

#include "relay/relay_internal.h"

void trilha_relay_batch_heads(trilha_relay *relay, size_t transport, trilha_relay_send_heads send) {
  relay->send_heads[transport] = send;
  trilha_relay_window_allow(relay, TRILHA_RELAY_BATCHED_LANES);
}

bool trilha_relay_batches(const trilha_relay_round *round) {
  return round->transport->send_batch != NULL || round->send_heads != NULL;
}

static bool is_same(trilha_text a, trilha_text b) {
  return (a.data == NULL) == (b.data == NULL) && trilha_text_compare(a, b) == 0;
}

static bool share_a_scope(const trilha_sending *a, const trilha_sending *b) {
  const trilha_outbox_row *of_a = &a->messages[a->at], *of_b = &b->messages[b->at];
  if (a->round->send_heads != NULL) return of_a->outbox_id == of_b->outbox_id && !trilha_relay_is_held(b);
  return is_same(a->lease->tenant_id, b->lease->tenant_id) && is_same(of_a->company_id, of_b->company_id) &&
         of_a->guarded == of_b->guarded;
}

/* A grant is asked for the lane's next message: it answers for those behind it that would ask the same. */
bool trilha_relay_may_follow(const trilha_sending *lane, size_t at) {
  const trilha_outbox_row *next = &lane->messages[lane->at], *row = &lane->messages[at];
  return is_same(row->company_id, next->company_id) && row->guarded == next->guarded &&
         (!row->guarded || is_same(row->message_type, next->message_type)) && row->held_by.data == NULL &&
         !trilha_relay_is_inherited(lane, at) && !trilha_relay_is_malformed(lane, at) &&
         trilha_relay_action_of(lane, at) == TRILHA_ACTION_SEND;
}

/* How many of the lane's next messages may go in a batch. None after a failure: if that was a lease which ran out, any
 * of its run may have been the cause. */
static size_t share_of(const trilha_sending *lane, size_t room) {
  size_t count = 0;
  if (lane->alone || lane->lease->attempts > 0) return 0;
  if (lane->round->send_heads != NULL) room = 1;
  while (count < room && lane->at + count < lane->count && trilha_relay_may_follow(lane, lane->at + count)) count++;
  return count;
}

/* Only a batch's first lane is renewed for it: while others were, its own lease would run on. */
static bool has_time(const trilha_sending *lane) {
  const trilha_relay_options *o = &lane->round->worker->relay->options;
  return trilha_deadline_left_ms(lane->lease_end, INT64_MAX) > lane->round->rules->timeout_ms + o->margin_ms;
}

size_t trilha_relay_gather(trilha_relay_round *round) {
  trilha_sending *first = round->waiting.head;
  trilha_relay_queue gathered = {0}, rest = {0};
  size_t room = round->batch_size < round->transport->batch_max ? round->batch_size : round->transport->batch_max;
  first->together = share_of(first, 1);
  if (first->together == 0) return 1;
  while (round->waiting.count > 0) {
    trilha_sending *lane = trilha_relay_take(&round->waiting);
    bool fits = lane == first || (room > 0 && share_a_scope(first, lane) && has_time(lane));
    lane->together = fits ? share_of(lane, room) : 0;
    room -= lane->together;
    trilha_relay_put(lane->together > 0 ? &gathered : &rest, lane);
  }
  round->waiting = gathered;
  while (rest.count > 0) trilha_relay_put(&round->waiting, trilha_relay_take(&rest));
  return gathered.count;
}

static void add_messages(trilha_relay_batch *batch, const trilha_sending *lane) {
  for (size_t i = 0; i < lane->together; i++, batch->count++)
    batch->envelopes[batch->count] = trilha_relay_envelope(lane, lane->at + i, batch->occurred_at[batch->count]);
}

static trilha_relay_batch *new_batch(const trilha_sending *first, size_t others) {
  size_t room = first->together;
  const trilha_sending *lane = first->round->waiting.head;
  for (size_t i = 0; i < others; i++, lane = lane->next) room += lane->together;
  if (room < 2) return NULL;
  trilha_relay_batch *batch = calloc(
      1, sizeof *batch + room * (sizeof *batch->envelopes + sizeof *batch->occurred_at + sizeof *batch->accepted));
  if (batch == NULL) return NULL;
  batch->occurred_at = (void *)(batch->envelopes + room);
  batch->accepted = (void *)(batch->occurred_at + room);
  return batch;
}

void trilha_relay_make_batch(trilha_sending *first, size_t others) {
  trilha_relay_queue *waiting = &first->round->waiting;
  trilha_relay_batch *batch = new_batch(first, others);
  if (batch == NULL) return;
  batch->begun_ns = trilha_clock_monotonic_ns();
  add_messages(batch, first);
  for (size_t i = 0; i < others; i++) {
    trilha_sending *lane = trilha_relay_take(waiting);
    bool joins = lane->granted == TRILHA_OK && has_time(lane);
    if (joins) add_messages(batch, lane);
    if (joins) trilha_relay_set_state(lane, TRILHA_LANE_BATCHED);
    trilha_relay_put(joins ? &batch->others : waiting, lane);
  }
  if (batch->count > 1)
    first->batch = batch;
  else
    free(batch);
}

static void tell_split(const trilha_sending *first) {
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "destination", first->round->transport->destination);
  trilha_fields_i64(&fields, "messages", (int64_t)first->batch->count);
  trilha_fields_text(&fields, "code", trilha_text_of(first->result.error.code));
  trilha_emit(&first->round->worker->relay->options.outbox.diagnostics, TRILHA_INFO, "relay.batch_split",
              "a batch was rejected: its messages are sent one by one", &fields);
}

/* A batch has the time-out of one message. One that failed may have ended early, and allows no more than before. */
static void learn_pace(trilha_relay_round *round, const trilha_relay_batch *batch, bool accepted) {
  int64_t each_ns = (trilha_clock_monotonic_ns() - batch->begun_ns) / (int64_t)batch->count + 1;
  int64_t fit = round->rules->timeout_ms * INT64_C(1000000) / TRILHA_RELAY_BATCH_TIME_SHARE / each_ns;
  size_t size = fit < 2 ? 2 : fit < TRILHA_TRANSPORT_BATCH_MAX ? (size_t)fit : TRILHA_TRANSPORT_BATCH_MAX;
  if (accepted || size < round->batch_size) round->batch_size = size;
}

void trilha_relay_batch_arrived(trilha_sending *first, trilha_status status) {
  trilha_relay_batch *batch = first->batch;
  const bool is_atomic = first->round->send_heads == NULL;
  if (status != TRILHA_OK) tell_split(first);
  learn_pace(first->round, batch, status == TRILHA_OK);
  first->batch = NULL;
  size_t index = 0;
  for (trilha_sending *lane = first; lane != NULL; lane = trilha_relay_take(&batch->others), index++) {
    if (lane != first) trilha_relay_set_state(lane, TRILHA_LANE_RETURNED);
    lane->begun_ns = first->begun_ns;
    lane->alone = status != TRILHA_OK || !(is_atomic || batch->accepted[index]);
    if (lane->alone)
      trilha_relay_await_turn(lane);
    else
      trilha_relay_accepted(lane, lane->together);
  }
  free(batch);
}
