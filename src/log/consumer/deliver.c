/* consumer/deliver: one page of due events, to the handler and into the cursors (specification 000, section 3.6).
 *
 * A success moves its type's cursor under the lease's token. A failure becomes a dead letter and the cursor stays; the
 * position advances only when that dead letter is stored; otherwise the event is delivered again. If you change
 * this: the position of a type may never pass an event that neither succeeded, nor has a stored dead letter, nor was
 * closed before.
 */
#include "base/error.h"
#include "base/fault.h"
#include "base/uuid.h"
#include "bus/deferred.h"
#include "consumer/consumer_internal.h"

static trilha_deadline soon(void) {
  return trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS);
}

bool trilha_consumer_must_end(const trilha_consumer *c) {
  return atomic_load(&c->stopping) || atomic_load(&c->lost) || atomic_load(&c->paused) || c->stalled_until != NULL;
}

/* --- cursor moves --------------------------------------------------------------------------------------------- */

/* The noted moves, without gaps. */
static size_t gather_moves(const trilha_consumer *c, trilha_cursor moves[TRILHA_CONSUMER_TYPES_MAX]) {
  size_t n = 0;
  for (size_t i = 0; i < c->options.type_count; i++)
    if (c->moves[i].tipo.data != NULL) moves[n++] = c->moves[i];
  return n;
}

static void forget_moves(trilha_consumer *c) {
  for (size_t i = 0; i < c->options.type_count; i++) c->moves[i] = (trilha_cursor){0};
  c->move_count = 0;
}

static void say_closed_letters(trilha_consumer *c) {
  if (c->closes_letters) trilha_deadletter_say_gauge(c->deadletter);
  c->closes_letters = false;
}

/* A killed consumer needs its moves committed; only a crash of the database needs them flushed. So a consumer that
 * moves after each event flushes once in TRILHA_CURSOR_FLUSH_MS. A move that resolves a dead letter is always flushed.
 */
static trilha_status write_moves(trilha_consumer *c, const trilha_cursor *moves, size_t n, trilha_error *err) {
  const trilha_delivery_operations *op = c->store->delivery;
  const unsigned char(*ids)[16] = (const unsigned char(*)[16])c->resolved;
  const bool steps = c->options.batch_max == 1 && c->move_count == 1;
  const bool flush = !steps || c->closes_letters || trilha_deadline_passed(c->flush_at);
  const size_t type = trilha_consumer_type(c, moves->tipo.data);
  const trilha_cursor_step step = {moves, ids, flush, &c->hints[type], &c->hints[c->stepped_type]};
  const trilha_status status =
      steps ? op->cursor_step(c->store, &c->lease, &step, soon(), err)
            : op->cursors_advance(c->store, &c->lease, moves, n, ids, c->move_count, soon(), err);
  c->stepped_type = type;
  if (status == TRILHA_OK && flush) c->flush_at = trilha_deadline_in_ms(TRILHA_CURSOR_FLUSH_MS);
  return status;
}

trilha_status trilha_consumer_store_moves(trilha_consumer *c, trilha_error *err) {
  if (c->move_count == 0) return TRILHA_OK;
  trilha_cursor moves[TRILHA_CONSUMER_TYPES_MAX];
  size_t n = gather_moves(c, moves);
  if (TRILHA_FAULT("consumer.cursor.before_store"))
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point");
  trilha_status status = write_moves(c, moves, n, err);
  if (status == TRILHA_OK) c->lease.writes++;
  if (status == TRILHA_OK && TRILHA_FAULT("consumer.cursor.after_store"))
    status = trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point");
  if (status == TRILHA_OK) forget_moves(c);
  if (status == TRILHA_OK) say_closed_letters(c);
  return status;
}

static trilha_status note_move(trilha_consumer *c, const trilha_event *event, trilha_error *err) {
  size_t type = trilha_consumer_type(c, event->tipo);
  if (!trilha_uuid_parse(trilha_text_of(event->event_id), c->resolved[c->move_count]))
    return trilha_error_set(err, TRILHA_CORRUPT, "UUID_INVALID", "a stored event id is not a UUID");
  c->moves[type] = (trilha_cursor){.tipo = c->types[type], .last_sequence = event->sequence_number};
  c->move_count++;
  return TRILHA_OK;
}

/* --- the log as a feed ------------------------------------------------------------------------------------------ */

/* Writes the moves that were noted before, and those of this call. What was noted stays noted: should the handler roll
 * back, it is stored later, and storing it twice does nothing. */
static trilha_status confirm(const trilha_call *call, void *connection, trilha_buffer *receipt, trilha_error *err) {
  trilha_consumer *c = call->feed;
  trilha_cursor moves[TRILHA_CONSUMER_TYPES_MAX], before[TRILHA_CONSUMER_TYPES_MAX];
  size_t noted = c->move_count;
  trilha_status status = TRILHA_OK;
  memcpy(before, c->moves, c->options.type_count * sizeof *before);
  for (size_t i = 0; i < call->count && status == TRILHA_OK; i++) status = note_move(c, &call->events[i], err);
  const unsigned char(*ids)[16] = (const unsigned char(*)[16])c->resolved;
  const size_t n = gather_moves(c, moves);
  if (status == TRILHA_OK && receipt != NULL)
    trilha_receipt_add_moves(receipt, &c->lease, moves, n, ids, c->move_count);
  else if (status == TRILHA_OK)
    status = c->store->delivery->cursors_advance_in(c->store, connection, &c->lease, moves, n, ids, c->move_count, err);
  memcpy(c->moves, before, c->options.type_count * sizeof *before);
  c->move_count = noted;
  c->gave_receipt |= receipt != NULL;
  return status;
}

static trilha_status is_committed(const trilha_call *call, bool *ret_committed, trilha_error *err) {
  const trilha_consumer *c = call->feed;
  const trilha_event *last = &call->events[call->count - 1];
  trilha_cursor cursor = {.tipo = trilha_text_of(last->tipo)};
  trilha_status status = c->store->delivery->cursors_read(c->store, c->options.colonia, &cursor, 1, soon(), err);
  *ret_committed = status == TRILHA_OK && cursor.last_sequence >= last->sequence_number;
  return status;
}

static trilha_status fence(const trilha_call *call, bool *ret_committed, trilha_error *err) {
  if (!call->confirmed) return TRILHA_OK;
  const trilha_status status = trilha_consumer_begin_turn(call->feed, err);
  return status == TRILHA_OK ? is_committed(call, ret_committed, err) : status;
}

static void pass(trilha_consumer *c, const trilha_event *events, size_t count) {
  for (size_t i = 0; i < count; i++)
    c->positions[trilha_consumer_type(c, events[i].tipo)].last_sequence = events[i].sequence_number;
}

/* The cursors moved with the effect, or move now, or with their batch. */
static trilha_status succeed(const trilha_call *call, trilha_error *err) {
  trilha_consumer *c = call->feed;
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; i < call->count; i++) c->closes_letters |= call->due[i].attempts > 0;
  if (call->confirmed) {
    c->lease.writes++;
    forget_moves(c);
    say_closed_letters(c);
  } else {
    for (size_t i = 0; i < call->count && status == TRILHA_OK; i++) status = note_move(c, &call->events[i], err);
    const bool store = c->options.batch_handler != NULL || call->attempt != 0 || c->move_count >= c->options.batch_max;
    if (status == TRILHA_OK && store) status = trilha_consumer_store_moves(c, err);
  }
  if (status == TRILHA_OK) pass(c, call->events, call->count);
  return status;
}

trilha_status trilha_consumer_record_failure(trilha_consumer *c, trilha_failed_delivery failed, trilha_error *err) {
  failed.lease = &c->lease;
  trilha_status status = trilha_deadletter_record(c->deadletter, &failed, err);
  if (status == TRILHA_OK) c->lease.writes++;
  return status;
}

/* A receipt is void only once the failure is stored. If it was used until then, a retry would repeat the effect. */
static trilha_status fail(const trilha_call *call, trilha_failed_delivery failed, trilha_error *err) {
  trilha_consumer *c = call->feed;
  unsigned char id[16];
  bool committed = false;
  trilha_status status = trilha_consumer_record_failure(c, failed, err);
  if (status == TRILHA_OK && c->gave_receipt) status = is_committed(call, &committed, err);
  if (committed && trilha_uuid_parse(trilha_text_of(call->events->event_id), id)) {
    status = c->store->delivery->dead_letter_resolve(c->store, id, c->options.colonia, soon(), &committed, err);
    trilha_deadletter_say_gauge(c->deadletter);
  }
  if (status == TRILHA_OK) pass(c, call->events, 1);
  return status;
}

static trilha_status postpone(const trilha_call *call, trilha_error *err) {
  return call->attempt == 0 ? TRILHA_OK
                            : trilha_consumer_withdraw_attempt(call->feed, call->events, call->attempt, err);
}

static const trilha_feed_operations log_feed = {confirm, is_committed, fence, succeed, fail, false, postpone};

/* --- a page ----------------------------------------------------------------------------------------------------- */

/* Ruling R15: succeeded or given up elsewhere. */
static bool is_closed(const trilha_consumer *c, const trilha_event *event, const trilha_due_event *due) {
  return due->closed && !c->everything[trilha_consumer_type(c, event->tipo)];
}

/* How many of the events, from the first, make one call. */
static size_t call_size(const trilha_consumer *c, const trilha_event *events, const trilha_due_event *due,
                        size_t count) {
  size_t most = c->options.batch_handler == NULL ? 1 : c->options.batch_max, n = 1;
  while (n < count && n < most && !is_closed(c, &events[n], &due[n]) && !trilha_consumer_suspects(c, &events[n])) n++;
  return n;
}

trilha_status trilha_consumer_deliver(trilha_consumer *c, const trilha_event *events, const trilha_due_event *due,
                                      size_t count, trilha_error *err) {
  size_t n;
  for (size_t i = 0; i < count && !trilha_consumer_must_end(c); i += n) {
    n = 1;
    if (is_closed(c, &events[i], &due[i])) {
      pass(c, &events[i], 1);
      continue;
    }
    trilha_call call = {.op = &log_feed, .feed = c, .events = &events[i], .due = &due[i], .count = 1};
    if (!trilha_consumer_is_retrying(c)) c->gave_receipt = false; /* an earlier attempt's receipt is still valid */
    trilha_status status = TRILHA_OK;
    if (!trilha_consumer_admit(c, &events[i], trilha_consumer_crashes_of(c, &events[i], &due[i]))) break;
    if (trilha_consumer_suspects(c, &events[i]))
      status = trilha_consumer_record_attempt(c, &events[i], &due[i], &call.attempt, err);
    else
      call.count = call_size(c, &events[i], &due[i], count - i);
    if (status == TRILHA_OK) status = trilha_call_deliver(&c->caller, &call, err);
    trilha_consumer_release(c);
    if (status != TRILHA_OK) return status;
    if (trilha_consumer_is_retrying(c)) break;
    n = call.count;
  }
  return trilha_consumer_store_moves(c, err);
}
