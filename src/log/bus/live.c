/* bus/live: delivery to the subscriptions of this process (specification 000, section 3.3, step 8).
 *
 * The leader of a commit puts entries into the colonies' mailboxes, in the order of the sequence; leadership goes on
 * before any handler runs. A publishing thread then takes entries of the colonies that its own events wait in, oldest
 * first, one at a time per colony, until its own are done: so it may run another thread's delivery, and another its. A
 * publish made inside a handler only puts: its entries belong to the outer publish, whose thread takes them after the
 * handler has returned.
 *
 * A thread that commits its own single event, which is the rule, finds the colony free: it takes the turn with the same
 * lock of the mutex, delivers the event that its publish answers with, and copies nothing. Whoever else looks into a
 * mailbox passes over an event whose publish has not made it yet. If you change this: no mutex while a handler runs,
 * and a thread that waits must hold no mailbox.
 */
#include <stdlib.h>

#include "base/error.h"
#include "bus/live_internal.h"
#include "bus/timeout.h"

/* --- waiting: mutex held ---------------------------------------------------------------------------------- */

void trilha_live_wait(trilha_live *live) {
  live->sleepers++;
  pthread_cond_wait(&live->changed, &live->mutex);
  live->sleepers--;
}

static void tell(trilha_live *live) {
  if (live->sleepers != 0) pthread_cond_broadcast(&live->changed);
}

/* --- mailboxes ------------------------------------------------------------------------------------------ */

trilha_mailbox *trilha_mailbox_find(trilha_live *live, trilha_text colonia) {
  for (trilha_mailbox *m = live->mailboxes; m != NULL; m = m->next)
    if (trilha_text_is(colonia, m->colonia)) return m;
  return NULL;
}

trilha_mailbox *trilha_mailbox_make(trilha_live *live, trilha_text colonia) {
  trilha_telemetry *telemetry = live->bus->telemetry;
  trilha_mailbox *m = trilha_mailbox_find(live, colonia);
  if (m != NULL) return m;
  m = calloc(1, sizeof *m);
  char *name = malloc(colonia.size + 1);
  trilha_meter *meter = m == NULL || name == NULL || telemetry == NULL ? NULL : trilha_meter_new(telemetry, colonia);
  if (m == NULL || name == NULL || (telemetry != NULL && meter == NULL)) {
    free(m);
    free(name);
    return NULL;
  }
  memcpy(name, colonia.data, colonia.size);
  name[colonia.size] = '\0';
  m->colonia = name;
  m->colonia_size = colonia.size;
  m->meter = meter;
  m->next = live->mailboxes;
  live->mailboxes = m;
  return m;
}

/* --- entries and their events: mutex held ------------------------------------------------------------------ */

/* An event that outlives its publish's answer. */
typedef struct copied_event {
  trilha_live_event live; /* first */
  trilha_arena arena;
  trilha_event event;
  trilha_origin origin;
} copied_event;

static trilha_live_event *copy_event(const trilha_append_item *item, const trilha_live_owner *owner) {
  copied_event *c = calloc(1, sizeof *c);
  if (c == NULL) return NULL;
  trilha_event_row row = item->got;
  if (!owner->erased) row.payload = owner->publication->payload;
  const trilha_payload_state state = owner->erased ? TRILHA_PAYLOAD_APAGADO : TRILHA_PAYLOAD_COMPLETO;
  char *stored = trilha_arena_copy(&c->arena, item->row.payload);
  if (stored == NULL || trilha_event_from_row(&c->arena, &row, state, &c->event, NULL) != TRILHA_OK) {
    trilha_arena_done(&c->arena);
    free(c);
    return NULL;
  }
  c->live = (trilha_live_event){.event = &c->event,
                                .sequence_number = row.sequence_number,
                                .stored_payload = {stored, item->row.payload.size},
                                .references = 1,
                                .ready = true,
                                .origin = &c->origin};
  c->origin = *owner->lent.origin;
  return &c->live;
}

static void event_release(trilha_live_event *e) {
  if (e->references == 0 || --e->references != 0) return;
  copied_event *c = (copied_event *)(void *)e;
  trilha_arena_done(&c->arena);
  free(c);
}

static trilha_live_entry *entry_take(trilha_live *live) {
  trilha_live_entry *entry = live->spare;
  if (entry == NULL) return malloc(sizeof *entry);
  live->spare = entry->next;
  live->spare_count--;
  return entry;
}

static void entry_give(trilha_live *live, trilha_live_entry *entry) {
  if (live->spare_count == TRILHA_ENTRIES_KEPT) {
    free(entry);
    return;
  }
  entry->next = live->spare;
  live->spare = entry;
  live->spare_count++;
}

/* --- turns: mutex held -------------------------------------------------------------------------------------- */

static void enter(trilha_live *live, struct trilha_delivery *delivery) {
  delivery->thread = pthread_self();
  for (const struct trilha_delivery *d = live->running; d != NULL && delivery->ticket == NULL; d = d->next)
    if (pthread_equal(d->thread, delivery->thread) && d->timed == NULL) {
      delivery->ticket = d->ticket; /* the turn this call is made in */
      delivery->depth = d->depth;
    }
  delivery->previous = NULL;
  delivery->next = live->running;
  if (live->running != NULL) live->running->previous = delivery;
  live->running = delivery;
}

static void leave(trilha_live *live, struct trilha_delivery *delivery) {
  atomic_store_explicit(&delivery->calling, 0, memory_order_relaxed);
  if (delivery->next != NULL) delivery->next->previous = delivery->previous;
  if (delivery->previous != NULL)
    delivery->previous->next = delivery->next;
  else
    live->running = delivery->next;
}

void trilha_delivery_enter(trilha_live *live, struct trilha_delivery *delivery) {
  pthread_mutex_lock(&live->mutex);
  enter(live, delivery);
  pthread_mutex_unlock(&live->mutex);
}

void trilha_delivery_leave(trilha_live *live, struct trilha_delivery *delivery) {
  pthread_mutex_lock(&live->mutex);
  leave(live, delivery);
  pthread_mutex_unlock(&live->mutex);
}

/* The free colony's turn for an entry that is in no mailbox any more. */
static void begin_entry(trilha_live *live, const trilha_live_entry *entry, struct trilha_delivery *turn) {
  trilha_mailbox *m = entry->audience->mailbox;
  trilha_delivery_begin(turn, live->bus, (trilha_text){m->colonia, m->colonia_size});
  turn->meter = m->meter;
  trilha_delivery_from(turn, entry->event->origin);
  turn->ticket = entry->ticket;
  turn->depth = entry->depth;
  turn->last_id = entry->last_id;
  turn->sequence_number = entry->event->sequence_number;
  m->busy = true;
  m->runner = pthread_self();
  entry->audience->walkers++;
  enter(live, turn);
}

static void end_entry(trilha_live *live, trilha_live_entry *entry, struct trilha_delivery *turn) {
  trilha_audience *audience = entry->audience;
  leave(live, turn);
  audience->mailbox->busy = false;
  audience->walkers--;
  audience->waiting--;
  trilha_audience_tidy(live, audience);
  entry->ticket->open--;
  event_release(entry->event);
  entry_give(live, entry);
  tell(live);
}

/* --- putting: on the leader's thread --------------------------------------------------------------------- */

static void say_lost(const trilha_live *live, int64_t sequence_number) {
  trilha_fields fields = {0};
  trilha_fields_i64(&fields, "sequence_number", sequence_number);
  trilha_emit(&live->bus->diagnostics, TRILHA_ERROR, "event.not_delivered",
              "out of memory: a stored event was not delivered to the subscriptions of this process", &fields);
}

/* `lent`: the event of this thread's own publish. */
static bool put(trilha_live *live, trilha_audience *audience, trilha_live_event *event, trilha_live_owner *owner,
                bool lent) {
  trilha_mailbox *m = audience->mailbox;
  trilha_ticket *ticket = owner->ticket;
  trilha_live_entry *entry = entry_take(live);
  if (entry == NULL) return false;
  *entry = (trilha_live_entry){
      .event = event, .audience = audience, .ticket = ticket, .depth = owner->depth, .last_id = live->last_id};
  audience->waiting++;
  ticket->open++;
  if (!ticket->used) ticket->used = true; /* its thread may be reading it */
  if (lent && ticket->taken == NULL && !m->busy && m->first == NULL) {
    begin_entry(live, entry, owner->room);
    ticket->taken = entry;
    ticket->turn = owner->room;
    return true;
  }
  if (m->last != NULL)
    m->last->next = entry;
  else
    m->first = entry;
  m->last = entry;
  if (lent)
    owner->exposed = true;
  else
    event->references++;
  return true;
}

/* One entry for each colony with a listener of the type, in the order of subscription. */
static void put_for_audiences(trilha_live *live, const trilha_append_item *item, const trilha_topic *topic) {
  trilha_live_owner *owner = item->owner;
  const bool lent = owner->room != NULL && pthread_equal(owner->thread, pthread_self());
  trilha_live_event *event = NULL;
  bool ok = true;
  if (lent) {
    event = &owner->lent;
    event->sequence_number = item->got.sequence_number;
    event->stored_payload = item->row.payload;
  }
  for (trilha_audience *a = topic->audiences; a != NULL && ok; a = a->next) {
    if (a->listening == 0) continue;
    if (event == NULL) event = copy_event(item, owner);
    ok = event != NULL && put(live, a, event, owner, lent);
  }
  if (event != NULL && !lent) event_release(event);
  if (!ok) say_lost(live, item->got.sequence_number);
}

void trilha_live_committed(void *user, trilha_append_item *const *items, size_t count) {
  trilha_live *live = user;
  pthread_mutex_lock(&live->mutex);
  if (live->topics != NULL) {
    for (size_t i = 0; i < count; i++) {
      const trilha_topic *topic = items[i]->owner == NULL ? NULL : trilha_topic_find(live, items[i]->row.tipo);
      if (topic != NULL) put_for_audiences(live, items[i], topic);
    }
    tell(live);
  }
  pthread_mutex_unlock(&live->mutex);
}

void trilha_live_ready(trilha_live *live, trilha_live_owner *owner, const trilha_event *event) {
  if (owner->lent.stored_payload.data == NULL) return; /* nobody listens, or they have copies */
  if (event == NULL) say_lost(live, owner->lent.sequence_number);
  if (!owner->exposed) {
    owner->lent.event = event;
    return;
  }
  pthread_mutex_lock(&live->mutex);
  owner->lent.event = event;
  owner->lent.ready = true;
  tell(live);
  pthread_mutex_unlock(&live->mutex);
}

/* --- running: on publishing threads ----------------------------------------------------------------------- */

/* Mutex held. */
static trilha_nesting nesting_of(const trilha_live *live) {
  pthread_t self = pthread_self();
  for (const struct trilha_delivery *d = live->running; d != NULL; d = d->next) /* the innermost comes first */
    if (pthread_equal(d->thread, self)) {
      if (d->timed != NULL && trilha_timed_call_enter(d->timed, NULL) != TRILHA_OK) break;
      trilha_nesting nesting = {
          .nested = true, .timed = d->timed, .ticket = d->ticket, .depth = d->depth + 1, .traced = d->trace != NULL};
      if (nesting.traced) nesting.trace = *d->trace;
      return nesting;
    }
  return (trilha_nesting){0};
}

trilha_nesting trilha_live_nesting(trilha_live *live) {
  pthread_mutex_lock(&live->mutex);
  trilha_nesting nesting = nesting_of(live);
  pthread_mutex_unlock(&live->mutex);
  return nesting;
}

/* From now on `id` is what this turn calls; who waits for the end of the one before is told. Both sides store first and
 * look then, in one order for all threads: whoever unsubscribes either finds the call under way, or it is not made. */
static void pass_on(trilha_live *live, struct trilha_delivery *turn, const trilha_listener *ran, int64_t id) {
  atomic_store(&turn->calling, id);
  if (ran == NULL || !atomic_load(&ran->gone)) return;
  pthread_mutex_lock(&live->mutex);
  tell(live);
  pthread_mutex_unlock(&live->mutex);
}

/* Keeps why the last one failed, and who it was (ruling R11). */
static void note_failure(trilha_outcome *one, const trilha_listener *l, trilha_outcome *last,
                         const trilha_listener **failed) {
  if (one->success) {
    trilha_outcome_done(one); /* it said why it fails, and then did not */
  } else {
    if (*failed != NULL) trilha_outcome_done(last);
    *last = *one;
    *failed = l;
  }
  trilha_outcome_init(one);
}

static void show_failures(trilha_live *live, trilha_mailbox *m, int64_t failures) {
  pthread_mutex_lock(&live->mutex);
  m->failures = failures;
  pthread_mutex_unlock(&live->mutex);
}

/* Repeats the turn's failed call until it succeeds, its attempts are used up or its handler is unsubscribed. */
static __attribute__((noinline)) void retry_call(trilha_live *live, struct trilha_delivery *turn, trilha_mailbox *m,
                                                 const trilha_listener *l, trilha_attempt *attempt) {
  enum { SLICE_MS = 50 };
  const int64_t first = attempt->attempt;
  trilha_outcome *outcome = turn->outcome;
  for (int64_t failures = 1; !outcome->success; failures++) {
    const int64_t delay_ms = trilha_retry_delay_ms(&l->retry, failures, outcome->permanent);
    if (delay_ms == 0) break;
    trilha_retry_log(live->bus, attempt, delay_ms);
    const trilha_failed_delivery failed = {.event = attempt->event,
                                           .colonia = attempt->colonia,
                                           .message = trilha_buffer_text(&outcome->message),
                                           .own_text = outcome->own_text,
                                           .cause = outcome->cause};
    trilha_retry_keep_reason(live->bus, &failed, delay_ms);
    show_failures(live, m, failures);
    const trilha_deadline at = trilha_deadline_in_ms(delay_ms);
    while (!atomic_load(&l->gone) && !trilha_deadline_passed(at))
      trilha_clock_sleep_ms(trilha_deadline_left_ms(at, SLICE_MS));
    turn->now_ns = 0;
    if (atomic_load(&l->gone)) break;
    trilha_outcome_done(outcome);
    trilha_outcome_init(outcome);
    attempt->attempt++;
    trilha_call_in_context(turn);
  }
  show_failures(live, m, 0);
  attempt->attempt = first;
}

/* All handlers of the audience that the turn is for, each protected. *ret_failed: the last that failed, valid in this
 * turn, with *ret_outcome; NULL: none. False when there was none to call. */
static bool run_handlers(trilha_live *live, struct trilha_delivery *turn, const trilha_audience *audience,
                         const trilha_event *event, int64_t attempt_number, bool may_retry, trilha_outcome *ret_outcome,
                         const trilha_listener **ret_failed) {
  trilha_outcome one;
  trilha_attempt attempt;
  const trilha_listener *ran = NULL, *failed = NULL;
  trilha_outcome_init(&one);
  attempt.event = event;
  attempt.count = 1;
  attempt.colonia = turn->colonia;
  attempt.handler = NULL;
  attempt.attempt = attempt_number;
  attempt.advance = NULL;
  turn->attempt = &attempt;
  turn->outcome = &one;
  for (trilha_listener *l = atomic_load(&audience->first); l != NULL && l->id <= turn->last_id;
       l = atomic_load(&l->next)) {
    pass_on(live, turn, ran, l->id);
    ran = l;
    if (atomic_load(&l->gone)) continue;
    attempt.handler_nome = (trilha_text){l->nome, l->nome_size};
    attempt.handler = l->handler;
    attempt.user = l->user;
    trilha_call_in_context(turn);
    if (one.success && !one.permanent && one.message.data == NULL && one.stack.data == NULL) continue;
    if (may_retry && l->retry.attempts != 0) retry_call(live, turn, audience->mailbox, l, &attempt);
    note_failure(&one, l, ret_outcome, &failed);
  }
  if (failed != NULL) pass_on(live, turn, ran, 0); /* what comes now may take long */
  *ret_failed = failed;
  return attempt.handler != NULL;
}

static void record_failure(trilha_live *live, const trilha_live_entry *entry, const struct trilha_delivery *turn,
                           const trilha_outcome *outcome, const char *handler_nome) {
  trilha_failed_delivery failed = {.event = entry->event->event,
                                   .stored_payload = entry->event->stored_payload,
                                   .colonia = turn->colonia,
                                   .handler_nome = trilha_text_of(handler_nome),
                                   .message = trilha_buffer_text(&outcome->message),
                                   .stack = trilha_buffer_text(&outcome->stack),
                                   .own_text = outcome->own_text};
  /* A failure is said there; the flow goes on (section 4.2). */
  (void)!trilha_deadletter_record(live->bus->deadletter, &failed, NULL);
}

static void run_entry(trilha_live *live, const trilha_live_entry *entry, struct trilha_delivery *turn) {
  const trilha_event *event = entry->event->event;
  const trilha_listener *failed;
  trilha_outcome outcome;
  if (event == NULL) return; /* said when there was no memory for it */
  run_handlers(live, turn, entry->audience, event, 1, true, &outcome, &failed);
  if (failed == NULL) return;
  record_failure(live, entry, turn, &outcome, failed->nome);
  trilha_outcome_done(&outcome);
}

/* A free mailbox that holds an entry of this ticket, and whose oldest event is there. Mutex held. */
static trilha_mailbox *next_for(trilha_live *live, const trilha_ticket *ticket) {
  for (trilha_mailbox *m = live->mailboxes; m != NULL; m = m->next) {
    if (m->busy || m->first == NULL || !m->first->event->ready) continue;
    for (const trilha_live_entry *e = m->first; e != NULL; e = e->next)
      if (e->ticket == ticket) return m;
  }
  return NULL;
}

/* Mutex held on entry and exit. */
static void run_next(trilha_live *live, trilha_mailbox *m) {
  struct trilha_delivery turn;
  trilha_live_entry *entry = m->first;
  m->first = entry->next;
  if (m->first == NULL) m->last = NULL;
  begin_entry(live, entry, &turn);
  pthread_mutex_unlock(&live->mutex);
  run_entry(live, entry, &turn);
  pthread_mutex_lock(&live->mutex);
  end_entry(live, entry, &turn);
}

void trilha_live_drain(trilha_live *live, trilha_ticket *ticket) {
  if (!ticket->used) return;
  if (ticket->taken != NULL) run_entry(live, ticket->taken, ticket->turn);
  pthread_mutex_lock(&live->mutex);
  if (ticket->taken != NULL) end_entry(live, ticket->taken, ticket->turn);
  ticket->taken = NULL;
  while (ticket->open != 0) {
    trilha_mailbox *m = next_for(live, ticket);
    if (m != NULL)
      run_next(live, m);
    else
      trilha_live_wait(live);
  }
  pthread_mutex_unlock(&live->mutex);
}

/* --- redelivery ------------------------------------------------------------------------------------------- */

static trilha_status nobody_listens(trilha_error *err) {
  return trilha_error_set(err, TRILHA_NOT_FOUND, "LISTENER_NOT_FOUND",
                          "no subscription of this colony to this type exists in this process");
}

/* Takes the colony's turn; false when this thread has it already (a redelivery inside that colony's own handler runs at
 * once). Mutex held. */
static bool take_turn(trilha_live *live, trilha_mailbox *m) {
  if (m->busy && pthread_equal(m->runner, pthread_self())) return false;
  while (m->busy) trilha_live_wait(live);
  m->busy = true;
  m->runner = pthread_self();
  return true;
}

/* The colony's turn for this thread: see take_turn() for *ret_mine. *ret_audience NULL: everybody left while it was
 * waited for. Mutex held. */
static trilha_status begin_turn(trilha_live *live, trilha_text colonia, trilha_text tipo, const trilha_nesting *nesting,
                                struct trilha_delivery *turn, bool *ret_mine, trilha_audience **ret_audience,
                                trilha_error *err) {
  trilha_audience *audience = trilha_audience_find(live, tipo, colonia);
  if (audience == NULL) return nobody_listens(err);
  trilha_mailbox *m = audience->mailbox;
  if (nesting->depth > TRILHA_NESTED_PUBLISH_MAX) /* a handler that redelivers to itself would end with the stack */
    return trilha_error_set(err, TRILHA_LIMIT, "NESTED_TOO_DEEP",
                            "redeliveries are nested %d deep: check whether a handler redelivers its own event",
                            TRILHA_NESTED_PUBLISH_MAX);
  if (m->busy && nesting->nested && !pthread_equal(m->runner, pthread_self())) /* two would wait for each other */
    return trilha_error_set(
        err, TRILHA_CONFLICT, "COLONY_BUSY",
        "the colony is busy, and a handler cannot wait for it; redeliver after the handler has returned");
  *ret_mine = take_turn(live, m);
  audience = trilha_audience_find(live, tipo, colonia);
  if (audience != NULL) audience->walkers++;
  *ret_audience = audience;
  turn->colonia = (trilha_text){m->colonia, m->colonia_size};
  turn->last_id = live->last_id;
  turn->meter = m->meter;
  enter(live, turn);
  return TRILHA_OK;
}

/* Whether what the handlers published still waits. */
static bool end_turn(trilha_live *live, trilha_text colonia, struct trilha_delivery *turn, trilha_audience *audience,
                     bool mine) {
  pthread_mutex_lock(&live->mutex);
  leave(live, turn);
  if (mine) trilha_mailbox_find(live, colonia)->busy = false;
  if (audience != NULL) {
    audience->walkers--;
    trilha_audience_tidy(live, audience);
  }
  bool waits = turn->ticket != NULL && turn->ticket->open != 0;
  tell(live);
  pthread_mutex_unlock(&live->mutex);
  return waits;
}

trilha_status trilha_bus_deliver_now(trilha_bus *bus, trilha_text colonia, const trilha_event *event, int64_t attempt,
                                     trilha_outcome *ret_outcome, trilha_buffer *handler_nome, trilha_error *err) {
  if (trilha_bus_defers(bus, trilha_text_of(event->tipo), colonia))
    return bus->deferred->deliver_now(bus->deferred_user, colonia, event, attempt, ret_outcome, handler_nome, err);
  trilha_live *live = bus->live;
  trilha_ticket ticket = {0};
  trilha_audience *audience = NULL;
  struct trilha_delivery turn;
  trilha_origin origin = {0};
  bool mine = false, any = false;
  if (bus->telemetry != NULL) origin.known = trilha_trace_parse(trilha_text_of(event->traceparent), &origin.trace);
  trilha_delivery_begin(&turn, bus, colonia);
  trilha_delivery_from(&turn, &origin);
  turn.sequence_number = event->sequence_number;
  pthread_mutex_lock(&live->mutex);
  trilha_nesting nesting = nesting_of(live);
  turn.depth = nesting.depth;
  turn.ticket = nesting.ticket != NULL ? nesting.ticket : &ticket;
  trilha_status status = begin_turn(live, colonia, trilha_text_of(event->tipo), &nesting, &turn, &mine, &audience, err);
  pthread_mutex_unlock(&live->mutex);
  if (status != TRILHA_OK && nesting.timed != NULL) trilha_timed_call_leave(nesting.timed);
  if (status != TRILHA_OK) return status;
  trilha_outcome_init(ret_outcome);
  ret_outcome->success = true;
  if (audience != NULL) {
    const trilha_listener *failed;
    any = run_handlers(live, &turn, audience, event, attempt, false, ret_outcome, &failed);
    if (failed != NULL) trilha_buffer_clear(handler_nome);
    if (failed != NULL) trilha_buffer_add_string(handler_nome, failed->nome);
  }
  bool waits = end_turn(live, colonia, &turn, audience, mine);
  if (turn.ticket == &ticket && waits) trilha_live_drain(live, &ticket);
  if (nesting.timed != NULL) trilha_timed_call_leave(nesting.timed);
  /* Unsubscribed while the turn was waited for: that nobody failed is no success. */
  return any ? TRILHA_OK : nobody_listens(err);
}

/* --- life -------------------------------------------------------------------------------------------------- */

trilha_status trilha_live_new(trilha_bus *bus, trilha_live **ret_live, trilha_error *err) {
  trilha_live *live = calloc(1, sizeof *live);
  if (live == NULL) return trilha_error_no_memory(err);
  live->bus = bus;
  pthread_mutex_init(&live->mutex, NULL);
  pthread_cond_init(&live->changed, NULL);
  *ret_live = live;
  return TRILHA_OK;
}

void trilha_live_free(trilha_live *live) {
  if (live == NULL) return;
  trilha_topics_free(live);
  for (trilha_mailbox *m = live->mailboxes, *next; m != NULL; m = next) {
    next = m->next;
    free(m->colonia);
    free(m);
  }
  for (trilha_live_entry *e = live->spare, *next; e != NULL; e = next) {
    next = e->next;
    free(e);
  }
  pthread_mutex_destroy(&live->mutex);
  pthread_cond_destroy(&live->changed);
  free(live);
}
