/* consumer/kafka/dispatch: hands a run to the handler.
 *
 * If you change this: a position may never pass a record that has not succeeded, been stored as a dead letter, been
 * set aside, or been marked as one to pass. */
#include "base/error.h"
#include "base/uuid.h"
#include "bus/import.h"
#include "consumer/kafka/kafka_internal.h"
#include "json/json.h"

enum { SLICE_MS = 200, RUN_LEAST = 32 };
enum { BLOCK_LEAST = 32 }; /* from this batch size on, the store may keep the ids of forwarded events in blocks */

/* The delivery of one run. */
typedef struct dispatch {
  trilha_kafka_feed *feed;
  trilha_kafka_assigned *from;
  size_t next;                                    /* the first item that is not settled */
  int64_t failures;                               /* that the next dead letter counts */
  trilha_due_event due[TRILHA_KAFKA_RUN_RECORDS]; /* of the gathered events */
  const trilha_kafka_item *items[TRILHA_KAFKA_RUN_RECORDS];
} dispatch;

static const trilha_kafka_item *item_of(const trilha_call *call, size_t index) {
  const dispatch *d = call->feed;
  return d->items[(size_t)(call->due - d->due) + index];
}

trilha_kafka_step trilha_kafka_step_over(const trilha_kafka_item *item) {
  trilha_kafka_step step = {item->next_offset, item->record_us, {.offset = -1}};
  if (item->message != NULL)
    step.record = (trilha_kafka_anchor){item->offset, trilha_kafka_record_hash(item->message, item->headers)};
  return step;
}

void trilha_kafka_apply_step(trilha_kafka_move *at, trilha_kafka_step step) {
  if (step.next_offset <= at->next_offset) return;
  at->next_offset = step.next_offset;
  at->attempt = 0;
  if (step.record_us != 0) at->record_us = step.record_us;
  if (step.record.offset > at->anchors.last.offset) at->anchors.last = step.record;
  if (at->anchors.checked.offset < 0) at->anchors.checked = at->anchors.last; /* the first record is its own check */
}

static void pass(const dispatch *d, trilha_kafka_move *at, const trilha_kafka_item *item) {
  if (!item->again) trilha_kafka_apply_step(at, trilha_kafka_step_over(item));
}

static void pass_item(dispatch *d, const trilha_kafka_item *item) {
  pass(d, &d->from->at, item);
  d->next = (size_t)(item - d->feed->run->items) + 1;
}

/* Writes the call's ids behind the noted ones, and returns how many there are in all. */
static size_t append_ids(const trilha_call *call) {
  const dispatch *d = call->feed;
  trilha_kafka_feed *feed = d->feed;
  const bool in_blocks = feed->consumer->options.batch_max >= BLOCK_LEAST;
  size_t count = feed->id_count;
  for (size_t i = 0; i < call->count; i++) {
    const trilha_kafka_item *item = item_of(call, i);
    if (!trilha_kafka_has_id(feed, d->from, item)) continue;
    memcpy(feed->ids[count], item->identity, sizeof *feed->ids);
    feed->sequences[count++] = in_blocks && !item->again ? item->log_sequence : 0;
  }
  return count;
}

static void note_settled(const trilha_call *call) {
  dispatch *d = call->feed;
  pass_item(d, item_of(call, call->count - 1));
  d->feed->id_count = append_ids(call);
  d->feed->settled_count += call->count;
}

void trilha_kafka_receipt_add_position(trilha_buffer *out, const trilha_kafka_partition *partition, int64_t token) {
  trilha_buffer_add_string(out, ",\"colonia\":");
  trilha_json_write_string(out, partition->colonia);
  trilha_buffer_add_string(out, ",\"grupo\":");
  trilha_json_write_string(out, partition->grupo);
  trilha_buffer_add_format(out, ",\"topic\":\"%s\",\"part\":%lld,\"token\":%lld", partition->topic.data,
                           (long long)partition->number, (long long)token);
}

/* The members that core.kafka_confirm reads. */
static void write_receipt(const trilha_kafka_move *move, trilha_buffer *out) {
  trilha_kafka_receipt_add_position(out, &move->partition, move->token);
  trilha_buffer_add_format(
      out, ",\"from_offset\":%lld,\"next_offset\":%lld,\"end_offset\":%lld,\"record_us\":%lld,\"in_kafka\":%s",
      (long long)move->from_offset, (long long)move->next_offset, (long long)move->end_offset,
      (long long)move->record_us, move->in_kafka ? "true" : "false");
  const trilha_kafka_anchors *a = &move->anchors;
  trilha_buffer_add_format(out, ",\"anchors\":[%lld,%lld,%lld,%lld,%lld],\"events\":[", (long long)a->checked.offset,
                           (long long)a->checked.hash, (long long)a->checked_end, (long long)a->last.offset,
                           (long long)a->last.hash);
  for (size_t i = 0; i < move->handled.count; i++) {
    char id[TRILHA_UUID_TEXT_SIZE];
    trilha_uuid_format(move->handled.ids[i], id);
    trilha_buffer_add_format(out, "%s\"%s\"", i == 0 ? "" : ",", id);
  }
  trilha_buffer_add_string(out, "],\"sequences\":[");
  for (size_t i = 0; i < move->handled.count; i++)
    trilha_buffer_add_format(out, "%s%lld", i == 0 ? "" : ",", (long long)move->handled.sequences[i]);
  trilha_buffer_add_char(out, ']');
}

static trilha_status confirm(const trilha_call *call, void *connection, trilha_buffer *receipt, trilha_error *err) {
  const dispatch *d = call->feed;
  trilha_kafka_move move = trilha_kafka_next_move(d->feed, d->from);
  pass(d, &move, item_of(call, call->count - 1));
  move.handled.count = append_ids(call);
  if (receipt == NULL) return d->feed->op->advance_in(d->feed->consumer->store, connection, &move, err);
  write_receipt(&move, receipt);
  return TRILHA_OK;
}

static trilha_status is_recorded(const trilha_call *call, bool *ret_seen, trilha_error *err) {
  const dispatch *d = call->feed;
  const trilha_kafka_item *item = item_of(call, call->count - 1);
  const trilha_kafka_copy_key copy = trilha_kafka_copy_key_of(&item->row, item->identity);
  const trilha_kafka_ids id = {&item->identity, &item->log_sequence, 1, &copy};
  return d->feed->op->seen(d->feed->consumer->store, &d->from->at.partition, &id, ret_seen, err);
}

static void take_offset(void *user, const trilha_kafka_hold *hold) {
  *(int64_t *)user = hold->next_offset;
}

static trilha_status is_committed(const trilha_call *call, bool *ret_committed, trilha_error *err) {
  const dispatch *d = call->feed;
  const trilha_kafka_item *item = item_of(call, call->count - 1);
  if (item->again) return is_recorded(call, ret_committed, err);
  int64_t stored = -1;
  const trilha_status status =
      d->feed->op->holds(d->feed->consumer->store, &d->from->at.partition, take_offset, &stored, err);
  *ret_committed = stored >= item->next_offset;
  return status;
}

/* Also keeps a late transaction from committing, and checks that the partition is still ours. */
static trilha_status fence(const trilha_call *call, bool *ret_committed, trilha_error *err) {
  const dispatch *d = call->feed;
  const trilha_kafka_item *item = item_of(call, call->count - 1);
  trilha_kafka_move *at = &d->from->at;
  int64_t stored = -1;
  const trilha_status status = d->feed->op->fence(d->feed->consumer->store, &at->partition, at->token, &stored, err);
  if (status != TRILHA_OK) return status;
  at->token++;
  if (stored < d->from->stored_next) /* that is why the handler's transaction was refused */
    return trilha_error_set(err, TRILHA_CONFLICT, "LEASE_LOST", "the store has lost the last moves of a position");
  *ret_committed = stored >= item->next_offset;
  return item->again ? is_recorded(call, ret_committed, err) : TRILHA_OK;
}

static trilha_status succeed(const trilha_call *call, trilha_error *err) {
  dispatch *d = call->feed;
  const trilha_consumer_options *o = &d->feed->consumer->options;
  note_settled(call);
  if (call->confirmed) {
    d->feed->id_count = d->feed->settled_count = 0;
    d->from->stored_next = d->from->at.next_offset;
    d->from->stored_end = d->from->at.end_offset;
    return TRILHA_OK;
  }
  const bool store = o->batch_handler != NULL || call->attempt != 0 || d->feed->settled_count >= o->batch_max;
  return store ? trilha_kafka_store(d->feed, d->from, err) : TRILHA_OK;
}

static trilha_status append_copy(trilha_kafka_feed *f, trilha_event_row row, trilha_append_result *ret_copy,
                                 trilha_error *err) {
  trilha_store *store = f->consumer->store;
  char mark[TRILHA_IMPORT_MARK_SIZE];
  int64_t revision = 0;
  row.digest = trilha_import_mark(row.sequence_number, mark);
  row.sequence_number = 0;
  return store->op->append(store, &row, 1, trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS), &f->arena, ret_copy,
                           &revision, err);
}

/* A dead letter refers to an event of this log, so the event is copied there first. No subscription is called. If the
 * log has another source's event under that id, the copy gets its alias as its id. */
trilha_status trilha_kafka_dead_letter(trilha_kafka_feed *f, const trilha_event_row *record,
                                       const unsigned char identity[16], trilha_failed_delivery failed,
                                       int64_t failures, trilha_error *err) {
  trilha_consumer *c = f->consumer;
  trilha_event_row row = *record;
  trilha_event event = *failed.event;
  trilha_append_result copy;
  char id[TRILHA_UUID_TEXT_SIZE];
  trilha_status status = append_copy(f, row, &copy, err);
  if (status == TRILHA_OK &&
      !(trilha_text_equal(copy.row.origem, row.origem) && trilha_text_equal(copy.row.tipo, row.tipo))) {
    const trilha_kafka_copy_key key = trilha_kafka_copy_key_of(record, identity);
    memcpy(row.event_id, key.alias, sizeof row.event_id);
    trilha_uuid_format(row.event_id, id);
    event.event_id = id;
    status = append_copy(f, row, &copy, err);
  }
  if (status != TRILHA_OK) return status;
  event.sequence_number = copy.row.sequence_number;
  failed.event = &event;
  status = trilha_kafka_note_failure(f, event.event_id, err);
  for (int64_t i = 0; status == TRILHA_OK && i < failures; i++)
    status = trilha_deadletter_record(c->deadletter, &failed, err);
  return status;
}

static trilha_status fail(const trilha_call *call, trilha_failed_delivery failed, trilha_error *err) {
  dispatch *d = call->feed;
  const trilha_kafka_item *item = item_of(call, 0);
  bool elsewhere = false; /* a copy in another partition succeeded meanwhile */
  trilha_status status = trilha_kafka_has_id(d->feed, d->from, item) ? is_recorded(call, &elsewhere, err) : TRILHA_OK;
  if (status == TRILHA_OK && !elsewhere)
    status = trilha_kafka_dead_letter(d->feed, &item->row, item->identity, failed, d->failures, err);
  if (status != TRILHA_OK) return status;
  note_settled(call);
  return trilha_kafka_store(d->feed, d->from, err);
}

/* The position has the attempt of its next record, and a pending record has its own. */
static trilha_status store_attempt(const trilha_call *call, int64_t attempt, trilha_error *err) {
  const dispatch *d = call->feed;
  const trilha_kafka_item *item = item_of(call, 0);
  if (item->again) return trilha_kafka_store_pending_attempt(d->feed, d->from, item->offset, attempt, err);
  d->from->at.attempt = attempt;
  return trilha_kafka_store(d->feed, d->from, err);
}

static trilha_status postpone(const trilha_call *call, trilha_error *err) {
  const dispatch *d = call->feed;
  if (call->attempt == 0) return TRILHA_OK;
  if (!item_of(call, 0)->again) d->from->crashed_attempt = call->attempt - 1;
  return store_attempt(call, call->attempt - 1, err);
}

static const trilha_feed_operations kafka_feed = {confirm, is_committed, fence, succeed, fail, false, postpone};

/* An event that may have ended the previous holder's process comes alone, and its attempt is stored first. When the
 * attempts are used up it becomes a dead letter without another call. */
static trilha_status deliver_suspect(dispatch *d, trilha_call *call, trilha_error *err) {
  trilha_consumer *c = d->feed->consumer;
  const trilha_kafka_item *item = item_of(call, 0);
  const int64_t crashed = item->again ? item->pending_attempt : d->from->crashed_attempt;
  size_t *suspects = item->again ? &d->from->pending_suspects : &d->from->suspects;
  if (!item->again) d->from->crashed_attempt = 0;
  if (*suspects > 0) --*suspects;
  if (crashed >= trilha_consumer_crashes_max(c)) {
    d->failures = crashed;
    return fail(call, trilha_call_crashed(&c->caller, call->events), err);
  }
  call->attempt = crashed == 0 ? 2 : crashed + 1;
  (void)trilha_consumer_admit(c, call->events, call->attempt - 1); /* one that must end finishes this call */
  trilha_status status = store_attempt(call, call->attempt, err);
  if (status == TRILHA_OK) status = trilha_call_deliver(&c->caller, call, err);
  trilha_consumer_release(c);
  return status;
}

static trilha_status deliver_unsuspected(trilha_consumer *c, trilha_call *call, trilha_error *err) {
  (void)trilha_consumer_admit(c, call->events, 0);
  const trilha_status status = trilha_call_deliver(&c->caller, call, err);
  trilha_consumer_release(c);
  return status;
}

/* Makes a call of up to `most` events, from the next item on. */
static trilha_status gather(dispatch *d, size_t most, trilha_call *call, trilha_error *err) {
  trilha_kafka_feed *feed = d->feed;
  trilha_event *events = trilha_arena_alloc(&feed->arena, most * sizeof *events);
  if (events == NULL) return trilha_error_no_memory(err);
  trilha_status status = TRILHA_OK;
  call->events = events;
  for (size_t i = d->next; status == TRILHA_OK && i < feed->run->count && call->count < most; i++) {
    const trilha_kafka_item *item = &feed->run->items[i];
    if (item->kind == TRILHA_KAFKA_INVALID) break;
    if (item->kind == TRILHA_KAFKA_PASS) continue;
    d->items[call->count] = item;
    d->due[call->count] = (trilha_due_event){.sealed = item->row.sealed};
    status = trilha_event_from_row(&feed->arena, &item->row, TRILHA_PAYLOAD_REDIGIDO, &events[call->count++], err);
  }
  return status;
}

trilha_status trilha_kafka_set_item_aside(trilha_kafka_feed *f, const trilha_kafka_assigned *a,
                                          const trilha_kafka_item *item, trilha_error *err) {
  const trilha_kafka_set_aside record = {.colonia = a->at.partition.colonia,
                                         .topic = a->at.partition.topic,
                                         .partition = a->at.partition.number,
                                         .offset = item->offset,
                                         .code = trilha_text_of(item->code),
                                         .reason = trilha_text_of(item->reason)};
  const trilha_status status = f->op->set_aside(f->consumer->store, &record, err);
  if (status != TRILHA_OK) return status;
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", record.colonia);
  trilha_fields_text(&fields, "topic", record.topic);
  trilha_fields_i64(&fields, "partition", record.partition);
  trilha_fields_i64(&fields, "offset", record.offset);
  trilha_fields_text(&fields, "code", record.code);
  trilha_emit(&f->consumer->diagnostics, TRILHA_WARNING, "kafka.set_aside",
              "a record is not a valid event and was set aside; see `trilha kafka set-aside`", &fields);
  return TRILHA_OK;
}

static trilha_status step(dispatch *d, trilha_error *err) {
  trilha_kafka_assigned *from = d->from;
  trilha_consumer *c = d->feed->consumer;
  const trilha_kafka_item *item = &d->feed->run->items[d->next];
  if (item->kind != TRILHA_KAFKA_EVENT) {
    const trilha_status status =
        item->kind == TRILHA_KAFKA_INVALID ? trilha_kafka_set_item_aside(d->feed, from, item, err) : TRILHA_OK;
    if (status != TRILHA_OK) return status;
    pass_item(d, item);
    if (from->at.attempt == 0) from->crashed_attempt = 0;
    return TRILHA_OK;
  }
  const bool suspect = item->again
                           ? item->pending_attempt != 0 || from->pending_suspects > 0
                           : from->crashed_attempt != 0 || (from->suspects > 0 && item->offset < from->suspects_end);
  trilha_call call = {.op = &kafka_feed, .feed = d, .due = d->due};
  d->failures = 1;
  const trilha_status status =
      gather(d, suspect || c->options.batch_handler == NULL ? 1 : c->options.batch_max, &call, err);
  if (status != TRILHA_OK) return status;
  return suspect ? deliver_suspect(d, &call, err) : deliver_unsuspected(c, &call, err);
}

trilha_status trilha_kafka_dispatch(trilha_kafka_feed *f, trilha_kafka_assigned *a, size_t *ret_passed,
                                    trilha_error *err) {
  const trilha_deadline end = trilha_deadline_in_ms(SLICE_MS);
  trilha_status status = TRILHA_OK;
  dispatch d = {.feed = f, .from = a};
  while (status == TRILHA_OK && d.next < f->run->count && !trilha_consumer_must_end(f->consumer) &&
         trilha_consumer_retry_wait_ms(f->consumer, 1) == 0 && (d.next == 0 || !trilha_deadline_passed(end)))
    status = step(&d, err);
  const size_t next = d.next;
  if (next < f->run->count || f->run->count == f->run_size)
    f->run_size = 2 * next + RUN_LEAST < TRILHA_KAFKA_RUN_RECORDS ? 2 * next + RUN_LEAST : TRILHA_KAFKA_RUN_RECORDS;
  *ret_passed = next;
  if (f->settled_count == 0) return status;
  const trilha_status stored = trilha_kafka_store(f, a, err); /* successes before an error are kept */
  return status == TRILHA_OK ? stored : status;
}
