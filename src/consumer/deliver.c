/* consumer/deliver: one page of due events, to the handler and into the cursors (specification 000, section 3.6).
 *
 * A success moves its type's cursor under the lease's token. A failure becomes a dead letter and the cursor stays; the
 * position goes on only when that dead letter is stored (ruling R14), else the same event comes again. A batch that
 * fails is taken apart: each event again, alone. If you change this: the position of a type may never pass an event
 * that neither succeeded, nor has a stored dead letter, nor was closed before.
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
  return atomic_load(&c->stopping) || atomic_load(&c->lost) || atomic_load(&c->paused);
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
  if (c->options.batch_max == 1 && c->move_count == 1 && !c->closes_letters && !trilha_deadline_passed(c->flush_at))
    return op->cursor_step(c->store, &c->lease, moves, c->resolved[0], soon(), err);
  const trilha_status status = op->cursors_advance(c->store, &c->lease, moves, n,
                                                   (const unsigned char(*)[16])c->resolved, c->move_count, soon(), err);
  if (status == TRILHA_OK) c->flush_at = trilha_deadline_in_ms(TRILHA_CURSOR_FLUSH_MS);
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

/* --- one call of the handler ---------------------------------------------------------------------------------- */

typedef struct call {
  trilha_consumer *c;
  const trilha_event *events;
  const trilha_due_event *due;
  size_t count;
  int64_t suspect_attempt; /* of an event that may have ended the previous holder's process; else 0 */
  bool has_receipt;        /* the handler can move the cursor by itself, until this consumer's next write */
} call;

/* Inside the handler's own transaction, on its connection: the moves noted before, which wait for their batch, and
 * those of this call. What was noted stays noted: should the handler roll back, it is stored later, and storing it
 * twice does nothing. With a `receipt` the moves are written there, for the handler to make. */
static trilha_status move_with_effect(call *now, void *connection, trilha_buffer *receipt, trilha_error *err) {
  trilha_consumer *c = now->c;
  trilha_cursor moves[TRILHA_CONSUMER_TYPES_MAX], before[TRILHA_CONSUMER_TYPES_MAX];
  size_t noted = c->move_count;
  trilha_status status = TRILHA_OK;
  memcpy(before, c->moves, c->options.type_count * sizeof *before);
  for (size_t i = 0; i < now->count && status == TRILHA_OK; i++) status = note_move(c, &now->events[i], err);
  const unsigned char(*ids)[16] = (const unsigned char(*)[16])c->resolved;
  const size_t n = gather_moves(c, moves);
  if (status == TRILHA_OK && receipt != NULL)
    trilha_receipt_add_moves(receipt, &c->lease, moves, n, ids, c->move_count);
  else if (status == TRILHA_OK)
    status = c->store->delivery->cursors_advance_in(c->store, connection, &c->lease, moves, n, ids, c->move_count, err);
  memcpy(c->moves, before, c->options.type_count * sizeof *before);
  c->move_count = noted;
  c->advanced |= status == TRILHA_OK;
  return status;
}

static trilha_status advance(void *user, void *connection, trilha_error *err) {
  return move_with_effect(user, connection, NULL, err);
}

static trilha_status write_receipt(void *user, trilha_buffer *out, trilha_error *err) {
  call *now = user;
  now->has_receipt = true;
  return move_with_effect(now, NULL, out, err);
}

/* It declared atomic, and its effect is somewhere without the cursor: what operators were told is not so. */
static void refuse_promise(trilha_outcome *outcome) {
  outcome->success = false;
  trilha_buffer_clear(&outcome->message);
  trilha_buffer_add_string(
      &outcome->message,
      "the consumer declares atomic, and the handler succeeded without trilha_delivery_advance_in()");
}

void trilha_consumer_call(trilha_bus *bus, const trilha_attempt *attempt, trilha_current_call *current,
                          trilha_outcome *ret_outcome) {
  if (current != NULL) {
    atomic_store(&current->since_ns, trilha_clock_monotonic_ns());
    atomic_store(&current->sequence_number, attempt->event->sequence_number);
  }
  trilha_protected_call(bus, attempt, ret_outcome);
  if (current != NULL) atomic_store(&current->sequence_number, 0);
}

/* The call's events as the colony may see them. After a refusal, `outcome` has its text. */
static trilha_status open_events(const call *now, const trilha_event **ret_events, trilha_outcome *outcome,
                                 trilha_error *err) {
  trilha_consumer *c = now->c;
  bool needed = trilha_sealer_has_requirements(trilha_bus_sealer(c->bus));
  for (size_t i = 0; i < now->count; i++) needed |= now->due[i].sealed.data != NULL;
  if (!needed) return TRILHA_OK;
  trilha_arena_reset(&c->opener.arena);
  trilha_event *events = trilha_arena_array(&c->opener.arena, now->count, sizeof *events);
  if (events == NULL) return trilha_error_no_memory(err);
  memcpy(events, now->events, now->count * sizeof *events);
  *ret_events = events;
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; i < now->count && status == TRILHA_OK && outcome->message.size == 0; i++)
    status = trilha_opener_open(&c->opener, c->bus, c->options.colonia, now->due[i].sealed, &events[i], outcome, err);
  return status;
}

static void run_handler(call *now, const trilha_event *opened, trilha_outcome *outcome) {
  trilha_consumer *c = now->c;
  int64_t attempts = 0;
  for (size_t i = 0; i < now->count; i++)
    if (now->due[i].attempts > attempts) attempts = now->due[i].attempts;
  trilha_attempt attempt = {.event = opened,
                            .count = now->count,
                            .colonia = c->options.colonia,
                            .handler_nome = c->options.handler_nome,
                            .handler = c->options.handler,
                            .batch_handler = c->options.batch_handler,
                            .user = c->options.user,
                            .attempt = now->suspect_attempt != 0 ? now->suspect_attempt : attempts + 1,
                            .advance = advance,
                            .receipt = write_receipt,
                            .advance_user = now,
                            .connection_socket = c->store->delivery->connection_socket};
  c->advanced = false;
  trilha_consumer_call(c->bus, &attempt, &c->current, outcome);
  if (outcome->success && c->options.guarantee == TRILHA_GUARANTEE_ATOMIC && !c->advanced) refuse_promise(outcome);
}

/* The cursors moved with the effect, or move now, or with their batch. */
static trilha_status succeed(const call *now, trilha_error *err) {
  trilha_consumer *c = now->c;
  for (size_t i = 0; i < now->count; i++) c->closes_letters |= now->due[i].attempts > 0;
  if (c->advanced) {
    c->lease.writes++;
    forget_moves(c);
    say_closed_letters(c);
    return TRILHA_OK;
  }
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; i < now->count && status == TRILHA_OK; i++) status = note_move(c, &now->events[i], err);
  bool store = c->options.batch_handler != NULL || now->suspect_attempt != 0 || c->move_count >= c->options.batch_max;
  return status == TRILHA_OK && store ? trilha_consumer_store_moves(c, err) : status;
}

static trilha_status record_failure(trilha_consumer *c, const trilha_event *stored, const trilha_event *opened,
                                    trilha_text message, trilha_text stack, trilha_error *err) {
  trilha_failed_delivery failed = {.event = opened,
                                   .stored_payload = trilha_stored_payload(stored),
                                   .lease = &c->lease,
                                   .max_attempts = c->options.max_attempts,
                                   .colonia = c->options.colonia,
                                   .handler_nome = c->options.handler_nome,
                                   .message = message,
                                   .stack = stack};
  trilha_status status = trilha_deadletter_record(c->deadletter, &failed, err);
  if (status == TRILHA_OK) c->lease.writes++;
  return status;
}

trilha_status trilha_consumer_record_failure(trilha_consumer *c, const trilha_event *event, trilha_text message,
                                             trilha_text stack, trilha_error *err) {
  return record_failure(c, event, event, message, stack, err);
}

/* A handler that passed its limit after trilha_delivery_advance_in() may have committed. A dead letter would then
 * repeat its effect, so this waits for that transaction to end and lets the cursor decide. */
static trilha_status find_out_whether_committed(const call *now, trilha_outcome *outcome, trilha_error *err) {
  trilha_consumer *c = now->c;
  const trilha_event *last = &now->events[now->count - 1];
  trilha_cursor cursor = {.tipo = trilha_text_of(last->tipo)};
  trilha_status status = trilha_consumer_begin_turn(c, err);
  if (status == TRILHA_OK)
    status = c->store->delivery->cursors_read(c->store, c->options.colonia, &cursor, 1, soon(), err);
  outcome->success = status == TRILHA_OK && cursor.last_sequence >= last->sequence_number;
  return status;
}

/* A handler with a receipt may have committed although it failed or was abandoned. Storing the failure made the receipt
 * void, so the cursor is final now. If it has passed the event, a retry would repeat the effect. */
static trilha_status resolve_if_committed(const call *now, trilha_error *err) {
  trilha_consumer *c = now->c;
  trilha_cursor cursor = {.tipo = trilha_text_of(now->events->tipo)};
  unsigned char id[16];
  bool resolved = false;
  trilha_status status = c->store->delivery->cursors_read(c->store, c->options.colonia, &cursor, 1, soon(), err);
  if (status != TRILHA_OK || cursor.last_sequence < now->events->sequence_number ||
      !trilha_uuid_parse(trilha_text_of(now->events->event_id), id))
    return status;
  status = c->store->delivery->dead_letter_resolve(c->store, id, c->options.colonia, soon(), &resolved, err);
  if (resolved) trilha_deadletter_say_gauge(c->deadletter);
  return status;
}

/* *ret_apart: nothing happened yet, and each event is to be tried alone. */
static trilha_status hand_over(call *now, bool *ret_apart, trilha_error *err) {
  trilha_outcome outcome = {0};
  const trilha_event *opened = now->events;
  *ret_apart = false;
  trilha_status status = trilha_bus_can_call(now->c->bus, now->c->options.colonia, err);
  if (status == TRILHA_OK) status = open_events(now, &opened, &outcome, err);
  if (status != TRILHA_OK) return status;
  if (outcome.message.size == 0) run_handler(now, opened, &outcome);
  if (outcome.cancelled)
    status = trilha_error_set(err, TRILHA_CANCELLED, "ASYNC_CLOSED", "the delivery was cancelled by a shutdown");
  if (outcome.timed_out && now->c->advanced) status = find_out_whether_committed(now, &outcome, err);
  *ret_apart = !outcome.success && now->count > 1;
  if (outcome.success)
    status = succeed(now, err);
  else if (status == TRILHA_OK && !*ret_apart)
    status = record_failure(now->c, now->events, opened, trilha_buffer_text(&outcome.message),
                            trilha_buffer_text(&outcome.stack), err);
  if (status == TRILHA_OK && now->has_receipt && !outcome.success && !*ret_apart)
    status = resolve_if_committed(now, err);
  trilha_outcome_done(&outcome);
  if (status != TRILHA_OK || *ret_apart) return status;
  for (size_t i = 0; i < now->count; i++)
    now->c->positions[trilha_consumer_type(now->c, now->events[i].tipo)].last_sequence = now->events[i].sequence_number;
  return TRILHA_OK;
}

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

static trilha_status hand_over_all(call *whole, trilha_error *err) {
  bool apart;
  trilha_status status = hand_over(whole, &apart, err);
  for (size_t i = 0; status == TRILHA_OK && apart && i < whole->count; i++) {
    call alone = {whole->c, &whole->events[i], &whole->due[i], 1, 0, false};
    bool never;
    if (trilha_consumer_must_end(whole->c)) return TRILHA_OK;
    status = hand_over(&alone, &never, err);
  }
  return status;
}

trilha_status trilha_consumer_deliver(trilha_consumer *c, const trilha_event *events, const trilha_due_event *due,
                                      size_t count, trilha_error *err) {
  size_t n;
  for (size_t i = 0; i < count && !trilha_consumer_must_end(c); i += n) {
    n = 1;
    if (is_closed(c, &events[i], &due[i])) {
      c->positions[trilha_consumer_type(c, events[i].tipo)].last_sequence = events[i].sequence_number;
      continue;
    }
    call now = {c, &events[i], &due[i], 1, 0, false};
    trilha_status status = TRILHA_OK;
    if (trilha_consumer_suspects(c, &events[i]))
      status = trilha_consumer_record_attempt(c, &events[i], &due[i], &now.suspect_attempt, err);
    else
      n = now.count = call_size(c, &events[i], &due[i], count - i);
    if (status == TRILHA_OK) status = hand_over_all(&now, err);
    if (status != TRILHA_OK) return status;
  }
  return trilha_consumer_store_moves(c, err);
}
