/* consumer/run: the loop of a durable consumer (specification 000, section 3.6).
 *
 * Seed missing cursors; stand by for the lease; then read pages of what is due, merged by sequence over the types, each
 * from its own position, and deliver them (deliver.c). Between pages: reprocess requests, and rows that a crash left.
 */
#include <unistd.h>

#include "base/error.h"
#include "base/idle.h"
#include "base/uuid.h"
#include "consumer/consumer_internal.h"
#include "consumer/kafka/handover.h"
#include "consumer/operate.h"
#include "store/guarantee.h"

enum { RETRY_MS = 1000, PAUSE_EVERY_MS = 1000 };

static trilha_deadline soon(void) {
  return trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS);
}

/* --- one page of due events --------------------------------------------------------------------------------- */

typedef struct page {
  trilha_arena arena;
  trilha_event *events;
  trilha_due_event *due;
  size_t count, bytes;
  bool full;
  int64_t scanned_to[TRILHA_CONSUMER_TYPES_MAX];
} page;

static trilha_status take(void *user, const trilha_due_row *row, trilha_error *err) {
  page *p = user;
  const trilha_event_row *event = row->event;
  p->full = p->count > 0 && p->bytes + event->payload.size > TRILHA_CONSUMER_PAGE_BYTES_MAX;
  if (p->full) return TRILHA_CANCELLED;
  p->bytes += event->payload.size + event->sealed.size;
  p->due[p->count] = (trilha_due_event){row->closed, row->attempts, event->sealed};
  if (event->sealed.data != NULL &&
      (p->due[p->count].sealed.data = trilha_arena_copy(&p->arena, event->sealed)) == NULL)
    return trilha_error_no_memory(err);
  trilha_status status = trilha_event_from_row(&p->arena, event, TRILHA_PAYLOAD_REDIGIDO, &p->events[p->count], err);
  if (status == TRILHA_OK) p->count++;
  return status;
}

static trilha_status read_page(trilha_consumer *c, page *p, trilha_error *err) {
  trilha_error own = {0};
  trilha_arena_reset(&p->arena);
  p->count = p->bytes = 0;
  p->full = false;
  p->events = trilha_arena_array(&p->arena, TRILHA_CONSUMER_PAGE_ROWS, sizeof *p->events);
  p->due = trilha_arena_array(&p->arena, TRILHA_CONSUMER_PAGE_ROWS, sizeof *p->due);
  if (p->events == NULL || p->due == NULL) return trilha_error_no_memory(err);
  trilha_status status = c->store->delivery->events_due(
      c->store, c->options.colonia, c->positions, c->options.type_count, &c->mark, TRILHA_CONSUMER_PAGE_ROWS,
      trilha_deadline_or_stop(soon(), &c->stopping), take, p, p->scanned_to, &own);
  if (p->full) return TRILHA_OK;
  return status == TRILHA_OK ? TRILHA_OK : trilha_error_copy(err, &own);
}

/* --- reprocess requests (ruling R17) ------------------------------------------------------------------------------ */

trilha_status trilha_consumer_serve_requests(trilha_consumer *c, bool *ret_served, trilha_error *err) {
  int64_t request;
  const trilha_delivery_operations *op = c->store->delivery;
  trilha_status status = op->request_take(c->store, &c->lease, soon(), &request, err);
  *ret_served = status == TRILHA_OK;
  if (status == TRILHA_NOT_FOUND) return TRILHA_OK;
  if (status != TRILHA_OK) return status;
  trilha_reprocessor r = {c->bus, c->store, c->deadletter, &c->diagnostics};
  trilha_reprocess_how how = {.colonia = c->options.colonia,
                              .types = c->types,
                              .type_count = c->options.type_count,
                              .handler = c->options.handler,
                              .batch_handler = c->options.batch_handler,
                              .handler_nome = c->options.handler_nome,
                              .user = c->options.user,
                              .max_attempts = c->options.max_attempts,
                              .atomic = c->options.guarantee == TRILHA_GUARANTEE_ATOMIC,
                              .stop = &c->stopping,
                              .consumer = c,
                              .current = &c->current};
  trilha_reprocessed done = {0};
  status = trilha_reprocess_requested(&r, &c->lease, &how, &done, err);
  /* Stopped on the way: whoever holds the lease next does the rest and answers. */
  if (status != TRILHA_OK || trilha_consumer_must_end(c)) {
    trilha_reprocess_note_progress(c->store, &c->lease, &done);
    return status;
  }
  return op->request_settle(c->store, &c->lease, request, done.reprocessados, done.failed, soon(), err);
}

/* --- the loop ----------------------------------------------------------------------------------------------------- */

/* Sets c->paused if an operator has paused the colony. */
trilha_status trilha_consumer_check_pause(trilha_consumer *c, trilha_error *err) {
  bool paused = false;
  trilha_status status = trilha_pause_read(c->store, c->options.colonia, &paused, err);
  if (paused) atomic_store(&c->paused, true);
  return status;
}

int64_t trilha_consumer_note_scanned(trilha_consumer *c, const int64_t *scanned_to) {
  int64_t least = INT64_MAX;
  for (size_t i = 0; i < c->options.type_count; i++) {
    if (scanned_to[i] > c->positions[i].last_sequence) c->positions[i].last_sequence = scanned_to[i];
    if (c->positions[i].last_sequence < least) least = c->positions[i].last_sequence;
  }
  return least;
}

trilha_status trilha_consumer_lease_lost(trilha_error *err) {
  return trilha_error_set(err, TRILHA_CONFLICT, "LEASE_LOST",
                          "the lease was taken over, or the database lacks an earlier write of this consumer");
}

static trilha_interval renew(void *user);

/* True: the next attempt is not due yet, or the turn is over. */
static bool wait_to_retry(trilha_consumer *c) {
  if (!trilha_consumer_is_retrying(c)) return false;
  const int64_t wait_ms = trilha_consumer_retry_wait_ms(c, TRILHA_CONSUMER_WAIT_MS);
  if (wait_ms > 0) trilha_consumer_pause(c, wait_ms);
  /* An operator may have moved the cursor past the event meanwhile, which voids the token. */
  return wait_ms > 0 || renew(c).never;
}

static trilha_status follow(trilha_consumer *c, page *p, trilha_error *err) {
  trilha_status status = trilha_consumer_read_positions(c, err);
  if (status == TRILHA_OK) status = trilha_kafka_return_to_log(c, err);
  if (status == TRILHA_OK) status = trilha_consumer_follow_window(c, err);
  while (status == TRILHA_OK && c->concurrency.calls == 1 && !trilha_consumer_must_end(c)) {
    status = trilha_consumer_do_chores(c, err);
    if (trilha_consumer_must_end(c)) break;
    if (status == TRILHA_OK && (wait_to_retry(c) || !trilha_consumer_await_events(c))) continue;
    if (status == TRILHA_OK) status = read_page(c, p, err);
    if (status != TRILHA_OK) break;
    if (p->count == 0 || p->due[0].closed) trilha_consumer_end_retry(c);
    if (p->count != 0) {
      bool stale = false;
      status = trilha_consumer_record_crashes(c, p->events, p->due, p->count, &stale, err);
      if (status == TRILHA_OK && !stale) status = trilha_consumer_deliver(c, p->events, p->due, p->count, err);
      continue;
    }
    const int64_t lowest = trilha_consumer_note_scanned(c, p->scanned_to);
    c->suspects = (trilha_suspects){0};
    atomic_store(&c->resumed, true);
    if (c->options.once) break;
    trilha_consumer_expect_events(c, lowest);
  }
  return status;
}

/* What the handler promises, before it is called. A lease that was lost meanwhile is taken anew. */
static trilha_status declare(trilha_consumer *c, trilha_error *err) {
  return c->store->delivery->lease_declare(c->store, &c->lease,
                                           trilha_text_of(trilha_guarantee_name(c->options.guarantee)),
                                           c->options.because, soon(), err);
}

/* Returns when the colony is not paused, or the consumer is asked to stop. */
trilha_status trilha_consumer_wait_while_paused(trilha_consumer *c, trilha_error *err) {
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", c->options.colonia);
  for (bool logged = false;; logged = true) {
    atomic_store(&c->paused, false);
    trilha_status status = trilha_consumer_check_pause(c, err);
    if (status != TRILHA_OK || !atomic_load(&c->paused)) return status;
    atomic_store(&c->resumed, true);
    if (!logged)
      trilha_emit(
          &c->diagnostics, TRILHA_WARNING, "consumer.paused",
          "the colony is paused; this consumer waits until `trilha consumers resume --colony NAME --reason TEXT`",
          &fields);
    if (trilha_consumer_pause(c, trilha_idle_poll_ms(PAUSE_EVERY_MS))) return TRILHA_OK;
  }
}

/* OK with a lease, or OK without one when asked to stop (lease.token 0). */
static trilha_status stand_by(trilha_consumer *c, trilha_error *err) {
  const trilha_delivery_operations *op = c->store->delivery;
  bool said = false, restore_logged = false;
  atomic_store(&c->lost, false);
  c->lease =
      (trilha_lease){.colonia = c->options.colonia, .grupo = c->options.grupo, .holder = trilha_text_of(c->holder)};
  while (!atomic_load(&c->stopping)) {
    char holder[128] = "";
    trilha_error own = {0};
    /* Each time: a failover may have lost the cursors that were seeded before. */
    trilha_status status = trilha_consumer_seed_missing(c, err);
    if (status == TRILHA_OK) status = trilha_consumer_wait_while_paused(c, err);
    if (status != TRILHA_OK || atomic_load(&c->stopping)) return status;
    trilha_consumer_take_over(c);
    atomic_store(&c->resumed, false); /* before the store can show this process as the holder */
    status = op->lease_acquire(c->store, &c->lease, c->types, c->options.type_count, c->options.lease_ms, holder,
                               soon(), &own);
    atomic_store(&c->resumed, status == TRILHA_CONFLICT);
    trilha_fields fields = {0};
    trilha_fields_text(&fields, "colonia", c->options.colonia);
    if (status == TRILHA_OK && said)
      trilha_emit(&c->diagnostics, TRILHA_INFO, "consumer.took_over", "this process now holds the colony's lease",
                  &fields);
    if (status == TRILHA_OK) return declare(c, err);
    if (status != TRILHA_CONFLICT) return trilha_error_copy(err, &own) == TRILHA_OK ? status : own.status;
    trilha_fields_string(&fields, "holder", holder);
    if (!restore_logged && strcmp(holder, "trilha restore") == 0) {
      trilha_emit(&c->diagnostics, TRILHA_WARNING, "consumer.held_by_restore",
                  "a restore is in progress; this consumer waits until `trilha restore finish`", &fields);
      restore_logged = said = true;
    }
    if (!said) {
      trilha_emit(&c->diagnostics, TRILHA_INFO, "consumer.standing_by",
                  "another process holds this colony's lease; this one has its cursors and takes over when that ends",
                  &fields);
      said = true;
    }
    trilha_consumer_await_takeover(c, trilha_idle_poll_ms(c->options.lease_ms / 5));
  }
  return TRILHA_OK;
}

static void let_go(trilha_consumer *c) {
  trilha_error ignored = {0}; /* an unreleased lease only expires later */
  if (atomic_load(&c->crashed))
    trilha_consumer_end_crashed_lease(c);
  else if (c->lease.token != 0) /* also after a refused write: the lease may still be this holder's */
    (void)!c->store->delivery->lease_release(c->store, &c->lease, soon(), &ignored);
  c->lease.token = 0;
}

static bool is_lease_lost(const trilha_error *error) {
  return strcmp(error->code, "LEASE_LOST") == 0;
}

static void say_lost(const trilha_consumer *c, const trilha_error *error) {
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", c->options.colonia);
  trilha_fields_i64(&fields, "token", c->lease.token);
  trilha_fields_error(&fields, error);
  trilha_emit(&c->diagnostics, TRILHA_WARNING, "consumer.lease_lost", "this consumer no longer has its colony's lease",
              &fields);
}

bool trilha_consumer_is_resuming(const trilha_consumer *c) {
  return c->feed == NULL && c->forwarder == NULL && !atomic_load(&c->resumed);
}

trilha_running trilha_consumer_running(const trilha_consumer *c) {
  const int64_t sequence_number = atomic_load(&c->current.sequence_number);
  const int64_t ms = (trilha_clock_monotonic_ns() - atomic_load(&c->current.since_ns)) / 1000000;
  return (trilha_running){ms >= TRILHA_LONG_RUNNING_MS ? sequence_number : 0, ms};
}

static trilha_interval renew(void *user) {
  trilha_consumer *c = user;
  trilha_error error = {0};
  int64_t lease_ms = c->options.lease_ms;
  trilha_status status = c->store->delivery->lease_renew(c->store, &c->lease, lease_ms, trilha_consumer_running(c),
                                                         trilha_deadline_in_ms(lease_ms / 3), &error);
  if (status == TRILHA_OK) trilha_consumer_publish_limit(c);
  /* A paused colony's lease is not renewed, but its token stays valid. */
  if (status == TRILHA_CONFLICT && trilha_consumer_check_pause(c, NULL) != TRILHA_OK)
    return (trilha_interval){.ms = lease_ms / 3};
  /* A store that does not answer is not a lost lease: the next cursor move tells. */
  if (status == TRILHA_CONFLICT && !atomic_load(&c->paused)) {
    atomic_store(&c->lost, true);
    say_lost(c, &error);
  }
  return (trilha_interval){.ms = lease_ms / 3, .never = atomic_load(&c->lost)};
}

/* A cursor table that is dropped under a running consumer first shows as some error of the store. */
static void prefer_cursor_problem(trilha_consumer *c, trilha_error *error) {
  trilha_error problem = {0};
  if (error->status == TRILHA_OK || error->status == TRILHA_CONFLICT || error->retriable ||
      strncmp(error->code, "CURSOR_", 7) == 0)
    return;
  if (trilha_consumer_check_cursors(c, &problem) == TRILHA_CORRUPT) *error = problem;
}

/* One turn as the holder. */
static trilha_status hold(trilha_consumer *c, page *p, trilha_error *err) {
  trilha_error own = {0};
  trilha_periodic heartbeat;
  trilha_periodic_init(&heartbeat, renew, c);
  trilha_status status = trilha_periodic_start(&heartbeat, c->options.lease_ms / 3, TRILHA_NO_HEARTBEAT, &own);
  /* Again for each turn: a failover may have lost the colony's registration. */
  if (status == TRILHA_OK) status = c->store->delivery->cursors_prepare(c->store, c->options.colonia, soon(), &own);
  bool inherited = false;
  if (status == TRILHA_OK) status = trilha_consumer_has_inherited(c, &inherited, &own);
  if (inherited) status = trilha_consumer_copy_held(&own);
  trilha_consumer_begin_chores(c);
  if (status == TRILHA_OK) status = c->forwarder != NULL ? trilha_kafka_forward(c, &own) : follow(c, p, &own);
  trilha_consumer_end_chores(c);
  trilha_error ignored = {0};
  /* Successes before whatever ended the turn are kept: what is not stored is delivered again. */
  if (!atomic_load(&c->lost) && own.status != TRILHA_CONFLICT) (void)!trilha_consumer_store_moves(c, &ignored);
  trilha_periodic_done(&heartbeat);
  if (is_lease_lost(&own) && !atomic_exchange(&c->lost, true)) say_lost(c, &own);
  prefer_cursor_problem(c, &own);
  if (status == TRILHA_OK) trilha_consumer_publish_end(c);
  let_go(c);
  return trilha_error_copy(err, &own);
}

static void say_retry(const trilha_consumer *c, const trilha_error *error) {
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", c->options.colonia);
  trilha_fields_error(&fields, error);
  trilha_emit(&c->diagnostics, TRILHA_WARNING, "consumer.retrying",
              "the consumer hit an error and restarts from its stored cursor", &fields);
}

/* Another process can take over meanwhile. */
static void wait_while_stalled(trilha_consumer *c) {
  enum { POLL_MS = 50 };
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", c->options.colonia);
  trilha_emit(&c->diagnostics, TRILHA_WARNING, "consumer.stalled",
              "no handler could start for a whole lease, because the event loop is blocked or its subscriptions are "
              "too far behind; this consumer gave up its lease until handlers can start",
              &fields);
  while (!c->stalled_until(c->options.user) && !trilha_consumer_pause(c, POLL_MS)) continue;
  c->stalled_until = NULL;
}

static bool passes_by_itself(const trilha_error *error) {
  if (strcmp(error->code, "HANDLERS_STUCK") == 0) return false; /* only a new process gets its threads back */
  if (strcmp(error->code, "ERASURE_LEDGER_FOREIGN") == 0) return false;
  return error->retriable || error->status == TRILHA_CONFLICT || error->status == TRILHA_UNAVAILABLE;
}

static bool awaits_operator(const trilha_error *error) {
  return strcmp(error->code, "ERASURE_NOT_APPLIED") == 0 || strcmp(error->code, "COPY_HELD") == 0;
}

trilha_status trilha_consumer_run_until_stopped(trilha_consumer *c, trilha_error *err) {
  if (c->created_by != getpid())
    return trilha_error_set(
        err, TRILHA_USAGE, "HANDLE_FORKED",
        "this consumer was made before fork(); open a new handle and consumer in the child process");
  page p = {0};
  trilha_error own = {0};
  trilha_status status = c->store->delivery->cursors_prepare(c->store, c->options.colonia, soon(), &own);
  bool ended = status != TRILHA_OK;
  trilha_consumer_begin_takeover(c);
  while (!ended && !atomic_load(&c->stopping)) {
    trilha_error_clear(&own);
    status = trilha_sealer_follow_database(trilha_bus_sealer(c->bus), c->options.colonia, &own);
    if (status == TRILHA_OK) status = c->feed != NULL ? trilha_kafka_take_part(c, &own) : stand_by(c, &own);
    if (status == TRILHA_OK && c->lease.token != 0) status = hold(c, &p, &own);
    trilha_consumer_end_retry(c);
    if (c->stalled_until != NULL) {
      wait_while_stalled(c);
      status = TRILHA_OK;
      continue;
    }
    if (!c->options.once && strcmp(own.code, "COPY_HELD") == 0) {
      const trilha_error why = own;
      trilha_error_clear(&own);
      status = trilha_consumer_wait_while_inherited(c, &why, &own);
    }
    if (status == TRILHA_OK) {
      ended = c->options.once && !atomic_load(&c->lost) && !atomic_load(&c->paused);
      continue;
    }
    ended = !passes_by_itself(&own) || (c->options.once && awaits_operator(&own));
    if (ended) break;
    const bool was_told = c->feed == NULL && is_lease_lost(&own);
    if (!atomic_load(&c->stopping) && !was_told) say_retry(c, &own);
    trilha_consumer_pause(c, RETRY_MS);
    status = TRILHA_OK;
  }
  trilha_consumer_end_takeover(c);
  trilha_arena_done(&p.arena);
  if (status == TRILHA_OK) return TRILHA_OK;
  trilha_error_while(&own, "consuming for %.*s", (int)c->options.colonia.size, c->options.colonia.data);
  return trilha_error_copy(err, &own);
}
