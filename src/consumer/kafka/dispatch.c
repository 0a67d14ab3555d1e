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

/* One call of the handler: the events among items[first] to items[last]. Their ids follow the noted ones in f->ids. */
typedef struct call {
  trilha_kafka_feed *f;
  trilha_kafka_assigned *a;
  size_t first, last;
  trilha_event *events;
  size_t count;
  int64_t attempt;
  bool advanced;
} call;

static void pass(trilha_kafka_move *at, const trilha_kafka_item *item) {
  if (item->next_offset <= at->next_offset) return;
  at->next_offset = item->next_offset;
  at->attempt = 0;
  if (item->record_us != 0) at->record_us = item->record_us;
}

static trilha_kafka_move move_after(const call *now) {
  trilha_kafka_move move = now->a->at;
  pass(&move, &now->f->run->items[now->last]);
  move.handled = (const unsigned char(*)[16])now->f->ids;
  move.handled_count = now->f->id_count + now->count;
  return move;
}

static trilha_status advance_in(void *user, void *connection, trilha_error *err) {
  call *now = user;
  trilha_kafka_move move = move_after(now);
  const trilha_status status = now->f->op->advance_in(now->f->c->store, connection, &move, err);
  now->advanced |= status == TRILHA_OK;
  return status;
}

/* The members that core.kafka_confirm reads. */
static trilha_status write_receipt(void *user, trilha_buffer *out, trilha_error *err) {
  call *now = user;
  const trilha_kafka_move move = move_after(now);
  trilha_buffer_add_string(out, ",\"colonia\":");
  trilha_json_write_string(out, move.partition.colonia);
  trilha_buffer_add_string(out, ",\"grupo\":");
  trilha_json_write_string(out, move.partition.grupo);
  trilha_buffer_add_format(out,
                           ",\"topic\":\"%s\",\"part\":%lld,\"token\":%lld,\"next_offset\":%lld,\"end_offset\":%lld,"
                           "\"record_us\":%lld,\"in_kafka\":%s,\"events\":[",
                           move.partition.topic.data, (long long)move.partition.number, (long long)move.token,
                           (long long)move.next_offset, (long long)move.end_offset, (long long)move.record_us,
                           move.in_kafka ? "true" : "false");
  for (size_t i = 0; i < move.handled_count; i++) {
    char id[TRILHA_UUID_TEXT_SIZE];
    trilha_uuid_format(move.handled[i], id);
    trilha_buffer_add_format(out, "%s\"%s\"", i == 0 ? "" : ",", id);
  }
  trilha_buffer_add_char(out, ']');
  now->advanced = true;
  return TRILHA_OK;
}

static trilha_status is_recorded(const trilha_kafka_feed *f, const trilha_kafka_item *item, bool *ret_seen,
                                 trilha_error *err) {
  return f->op->seen(f->c->store, f->c->options.colonia, &item->row.event_id, 1, ret_seen, err);
}

/* Waits for the handler's transaction, keeps a late one from committing, and checks that the partition is still ours.
 */
static trilha_status fence(const call *now, bool *ret_committed, trilha_error *err) {
  const trilha_kafka_move probe = {.partition = now->a->at.partition, .token = now->a->at.token, .next_offset = -1};
  int64_t stored = -1;
  const trilha_status status = now->f->op->advance(now->f->c->store, &probe, &stored, err);
  if (status == TRILHA_OK) now->a->at.token++;
  *ret_committed = stored >= now->f->run->items[now->last].next_offset;
  return status;
}

/* A dead letter refers to an event of this log, so the event is copied there first. No subscription is called. */
static trilha_status dead_letter(trilha_kafka_feed *f, const trilha_kafka_item *item, const trilha_event *delivered,
                                 const trilha_outcome *outcome, int64_t attempts, trilha_error *err) {
  trilha_consumer *c = f->c;
  char mark[TRILHA_IMPORT_MARK_SIZE];
  trilha_event_row row = item->row;
  trilha_append_result copy;
  int64_t revision = 0;
  row.digest = trilha_import_mark(row.sequence_number, mark);
  row.sequence_number = 0;
  trilha_status status = c->store->op->append(c->store, &row, 1, trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS),
                                              &f->arena, &copy, &revision, err);
  if (status != TRILHA_OK) return status;
  trilha_event event = *delivered;
  event.sequence_number = copy.row.sequence_number;
  const trilha_failed_delivery failed = {.event = &event,
                                         .stored_payload = row.sealed.data != NULL ? row.payload : (trilha_text){0},
                                         .max_attempts = c->options.max_attempts,
                                         .colonia = c->options.colonia,
                                         .handler_nome = c->options.handler_nome,
                                         .message = trilha_buffer_text(&outcome->message),
                                         .stack = trilha_buffer_text(&outcome->stack)};
  for (int64_t i = 0; status == TRILHA_OK && i < attempts; i++)
    status = trilha_deadletter_record(c->deadletter, &failed, err);
  return status;
}

static void fail(trilha_outcome *outcome, const char *why) {
  outcome->success = false;
  trilha_buffer_clear(&outcome->message);
  trilha_buffer_add_string(&outcome->message, why);
}

/* Opens the sealed fields of the call's events. After a refusal, `outcome` has its text. */
static trilha_status open_events(call *now, trilha_outcome *outcome, trilha_error *err) {
  trilha_consumer *c = now->f->c;
  trilha_event *event = now->events;
  trilha_status status = TRILHA_OK;
  trilha_arena_reset(&c->opener.arena);
  for (size_t i = now->first; i <= now->last && status == TRILHA_OK && outcome->message.size == 0; i++) {
    const trilha_kafka_item *item = &now->f->run->items[i];
    if (item->kind == TRILHA_KAFKA_PASS) continue;
    status = trilha_opener_open(&c->opener, c->bus, c->options.colonia, item->row.sealed, event++, outcome, err);
  }
  return status;
}

static trilha_status run_handler(call *now, trilha_outcome *outcome, trilha_error *err) {
  trilha_consumer *c = now->f->c;
  const trilha_attempt attempt = {.event = now->events,
                                  .count = now->count,
                                  .colonia = c->options.colonia,
                                  .handler_nome = c->options.handler_nome,
                                  .handler = c->options.handler,
                                  .batch_handler = c->options.batch_handler,
                                  .user = c->options.user,
                                  .attempt = now->attempt,
                                  .advance = advance_in,
                                  .receipt = write_receipt,
                                  .advance_user = now,
                                  .connection_socket = c->store->delivery->connection_socket};
  trilha_status status = trilha_bus_can_call(c->bus, c->options.colonia, err);
  if (status == TRILHA_OK) status = open_events(now, outcome, err);
  if (status != TRILHA_OK || outcome->message.size != 0) return status;
  trilha_protected_call(c->bus, &attempt, outcome);
  if (outcome->cancelled)
    return trilha_error_set(err, TRILHA_CANCELLED, "ASYNC_CLOSED", "the delivery was cancelled by a shutdown");
  if (!outcome->success) return TRILHA_OK;
  bool committed = false;
  if (now->advanced) status = is_recorded(now->f, &now->f->run->items[now->last], &committed, err);
  if (now->advanced && !committed)
    fail(outcome, "the handler succeeded, but the transaction that confirms the delivery was not committed");
  if (!now->advanced && c->options.guarantee == TRILHA_GUARANTEE_ATOMIC)
    fail(outcome, "the consumer declares atomic, and the handler succeeded without trilha_delivery_advance_in()");
  return status;
}

static trilha_status succeed(const call *now, trilha_error *err) {
  trilha_kafka_feed *f = now->f;
  const trilha_consumer_options *o = &f->c->options;
  pass(&now->a->at, &f->run->items[now->last]);
  f->id_count += now->count;
  if (now->advanced) {
    f->id_count = 0;
    now->a->stored_next = now->a->at.next_offset;
    now->a->stored_end = now->a->at.end_offset;
    return TRILHA_OK;
  }
  const bool store = o->batch_handler != NULL || now->attempt > 1 || f->id_count >= o->batch_max;
  return store ? trilha_kafka_store(f, now->a, err) : TRILHA_OK;
}

static trilha_status settle_failure(const call *now, const trilha_outcome *outcome, int64_t attempts,
                                    trilha_error *err) {
  const trilha_kafka_item *item = &now->f->run->items[now->last];
  bool elsewhere = false; /* a copy in another partition succeeded meanwhile */
  trilha_status status = now->f->settings->deduplicate_s == 0 ? TRILHA_OK : is_recorded(now->f, item, &elsewhere, err);
  if (status == TRILHA_OK && !elsewhere) status = dead_letter(now->f, item, now->events, outcome, attempts, err);
  if (status != TRILHA_OK) return status;
  pass(&now->a->at, item);
  return trilha_kafka_store(now->f, now->a, err);
}

/* *ret_split: a batch failed, and each of its events must come again alone. */
static trilha_status hand_over(call *now, bool *ret_split, trilha_error *err) {
  trilha_outcome outcome = {0};
  bool committed = false;
  trilha_status status = run_handler(now, &outcome, err);
  if (status == TRILHA_OK && !outcome.success) status = fence(now, &committed, err);
  *ret_split = !outcome.success && !committed && now->count > 1;
  if (status == TRILHA_OK && !*ret_split)
    status = outcome.success || committed ? succeed(now, err) : settle_failure(now, &outcome, 1, err);
  trilha_outcome_done(&outcome);
  return status;
}

/* An event that may have ended the previous holder's process comes alone, and its attempt is stored first. When the
 * attempts are used up it becomes a dead letter without another call. */
static trilha_status hand_over_suspect(call *now, trilha_error *err) {
  trilha_kafka_assigned *a = now->a;
  const trilha_consumer *c = now->f->c;
  const int64_t crashed = a->crashed_attempt;
  bool never = false;
  a->crashed_attempt = 0;
  if (a->suspects > 0) a->suspects--;
  if (crashed >= trilha_deadletter_max_attempts(c->deadletter, c->options.max_attempts)) {
    trilha_outcome outcome = {0};
    fail(&outcome, "the process ended or stopped responding inside the handler [HANDLER_CRASHED]");
    const trilha_status status = settle_failure(now, &outcome, crashed, err);
    trilha_outcome_done(&outcome);
    return status;
  }
  a->at.attempt = now->attempt = crashed == 0 ? 2 : crashed + 1;
  const trilha_status status = trilha_kafka_store(now->f, a, err);
  return status == TRILHA_OK ? hand_over(now, &never, err) : status;
}

/* Takes up to `most` events, from items[now->first] on. */
static trilha_status gather(call *now, size_t most, trilha_error *err) {
  trilha_kafka_feed *f = now->f;
  now->events = trilha_arena_alloc(&f->arena, most * sizeof *now->events);
  trilha_status status = now->events == NULL ? trilha_error_no_memory(err) : TRILHA_OK;
  for (size_t i = now->first; status == TRILHA_OK && i < f->run->count && now->count < most; i++) {
    const trilha_kafka_item *item = &f->run->items[i];
    if (item->kind == TRILHA_KAFKA_INVALID) break;
    if (item->kind == TRILHA_KAFKA_PASS) continue;
    memcpy(f->ids[f->id_count + now->count], item->row.event_id, sizeof item->row.event_id);
    status = trilha_event_from_row(&f->arena, &item->row, TRILHA_PAYLOAD_REDIGIDO, &now->events[now->count++], err);
    now->last = i;
  }
  return status;
}

static trilha_status set_aside(trilha_kafka_feed *f, const trilha_kafka_assigned *a, const trilha_kafka_item *item,
                               trilha_error *err) {
  const trilha_kafka_set_aside record = {.size = sizeof record,
                                         .colonia = a->at.partition.colonia,
                                         .topic = a->at.partition.topic,
                                         .partition = a->at.partition.number,
                                         .offset = item->offset,
                                         .code = trilha_text_of(item->code),
                                         .reason = trilha_text_of(item->reason)};
  const trilha_status status = f->op->set_aside(f->c->store, &record, err);
  if (status != TRILHA_OK) return status;
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", record.colonia);
  trilha_fields_text(&fields, "topic", record.topic);
  trilha_fields_i64(&fields, "partition", record.partition);
  trilha_fields_i64(&fields, "offset", record.offset);
  trilha_fields_text(&fields, "code", record.code);
  trilha_emit(&f->c->diagnostics, TRILHA_WARNING, "kafka.set_aside",
              "a record is not a valid event and was set aside; see `trilha kafka set-aside`", &fields);
  return TRILHA_OK;
}

/* Moves *next past what it has settled. Items before *alone_until belong to a batch that failed. */
static trilha_status step(trilha_kafka_feed *f, trilha_kafka_assigned *a, size_t *next, size_t *alone_until,
                          trilha_error *err) {
  const trilha_kafka_item *item = &f->run->items[*next];
  if (item->kind != TRILHA_KAFKA_EVENT) {
    const trilha_status status = item->kind == TRILHA_KAFKA_INVALID ? set_aside(f, a, item, err) : TRILHA_OK;
    if (status != TRILHA_OK) return status;
    pass(&a->at, item);
    if (a->at.attempt == 0) a->crashed_attempt = 0;
    ++*next;
    return TRILHA_OK;
  }
  const trilha_consumer_options *o = &f->c->options;
  const bool suspect = a->crashed_attempt != 0 || (a->suspects > 0 && item->offset < a->suspects_end);
  call now = {.f = f, .a = a, .first = *next, .attempt = 1};
  bool split = false;
  trilha_status status =
      gather(&now, suspect || o->batch_handler == NULL || *next < *alone_until ? 1 : o->batch_max, err);
  if (status == TRILHA_OK) status = suspect ? hand_over_suspect(&now, err) : hand_over(&now, &split, err);
  if (status == TRILHA_OK) *(split ? alone_until : next) = now.last + 1;
  return status;
}

trilha_status trilha_kafka_dispatch(trilha_kafka_feed *f, trilha_kafka_assigned *a, size_t *ret_passed,
                                    trilha_error *err) {
  const trilha_deadline end = trilha_deadline_in_ms(SLICE_MS);
  trilha_status status = TRILHA_OK;
  size_t next = 0, alone_until = 0;
  while (status == TRILHA_OK && next < f->run->count && !trilha_consumer_must_end(f->c) &&
         (next == 0 || next < alone_until || !trilha_deadline_passed(end)))
    status = step(f, a, &next, &alone_until, err);
  if (next < f->run->count || f->run->count == f->run_size)
    f->run_size = 2 * next + RUN_LEAST < TRILHA_KAFKA_RUN_RECORDS ? 2 * next + RUN_LEAST : TRILHA_KAFKA_RUN_RECORDS;
  *ret_passed = next;
  if (f->id_count == 0) return status;
  const trilha_status stored = trilha_kafka_store(f, a, err); /* successes before an error are kept */
  return status == TRILHA_OK ? stored : status;
}
