/* consumer/reprocess: running dead letters again (specification 000, section 3.6; rulings R16, R17).
 *
 * Rows are taken by a conditional update under a lease, so two runs never share one; each is settled under that lease's
 * token, so a run that was stopped past it changes nothing. The cursor is never touched (field report B13): a handler
 * whose effect shares a transaction with its cursor settles the row there instead.
 */
#include <stdlib.h>

#include "base/error.h"
#include "base/fault.h"
#include "base/uuid.h"
#include "bus/deferred.h"
#include "bus/import.h"
#include "consumer/consumer_internal.h"
#include "consumer/kafka/kafka_internal.h"
#include "consumer/operate.h"
#include "seal/find.h"

enum { TAKE_LEASE_MS = 30000, POLL_MS = 50, SLOW_FAILURE_MS = 2000, PROGRESS_MS = 250 };

static trilha_deadline soon(void) {
  return trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS);
}

/* --- the lease of the row that is being run ------------------------------------------------------------------------
 */

/* A handler may take longer than a lease: meanwhile it is renewed, so that only a run that is gone loses its row. */
typedef struct holding {
  const trilha_reprocessor *r;
  int64_t lease_ms;
  trilha_periodic heartbeat;
  pthread_mutex_t mutex; /* guards id and token */
  int64_t id, token;     /* id 0: none now */
} holding;

static trilha_interval renew(void *user) {
  holding *h = user;
  trilha_error ignored = {
      0}; /* a store that does not answer; or it was settled meanwhile, or is lost: settling tells */
  pthread_mutex_lock(&h->mutex);
  int64_t id = h->id, token = h->token;
  pthread_mutex_unlock(&h->mutex);
  if (id != 0)
    (void)!h->r->store->delivery->dead_letter_extend(h->r->store, id, token, h->lease_ms,
                                                     trilha_deadline_in_ms(h->lease_ms / 3), &ignored);
  return (trilha_interval){.ms = h->lease_ms / 3};
}

static void hold(holding *h, int64_t id, int64_t token) {
  pthread_mutex_lock(&h->mutex);
  h->id = id;
  h->token = token;
  pthread_mutex_unlock(&h->mutex);
}

static void holding_end(holding *h) {
  trilha_periodic_done(&h->heartbeat);
  pthread_mutex_destroy(&h->mutex);
}

static trilha_status holding_begin(holding *h, const trilha_reprocessor *r, int64_t lease_ms, trilha_error *err) {
  *h = (holding){.r = r, .lease_ms = lease_ms == 0 ? TAKE_LEASE_MS : lease_ms};
  pthread_mutex_init(&h->mutex, NULL);
  trilha_periodic_init(&h->heartbeat, renew, h);
  trilha_status status = trilha_periodic_start(&h->heartbeat, h->lease_ms / 3, TRILHA_NO_HEARTBEAT, err);
  if (status != TRILHA_OK) holding_end(h);
  return status;
}

/* --- the dead-letter queue as a feed ---------------------------------------------------------------------------- */

/* The row that is being run again. */
typedef struct retry {
  const trilha_reprocessor *r;
  const trilha_reprocess_how *how;
  trilha_reprocessed *done;
  bool wanted;
  bool in_copy;                          /* so the event may be the original's, which retries it */
  int64_t sequence_number;               /* of the event in this log */
  int64_t id, token, lease_ms, attempts; /* id 0: none was taken */
  unsigned char event_id[16];
  trilha_arena arena;
  trilha_event event;
  trilha_due_event due;
} retry;

static trilha_status note_event(void *user, const trilha_dead_letter_row *row, trilha_error *err) {
  retry *t = user;
  t->wanted = t->how->type_count == 0;
  for (size_t i = 0; i < t->how->type_count; i++) t->wanted |= trilha_text_equal(t->how->types[i], row->tipo);
  memcpy(t->event_id, row->event_id, sizeof t->event_id);
  return TRILHA_OK;
}

static trilha_status take_row(void *user, const trilha_dead_letter_row *row, trilha_error *err) {
  retry *t = user;
  t->id = row->id;
  t->attempts = row->tentativas;
  return TRILHA_OK;
}

static trilha_status load(void *user, const trilha_event_row *row, trilha_error *err) {
  retry *t = user;
  const trilha_status status = trilha_event_from_row(&t->arena, row, TRILHA_PAYLOAD_REDIGIDO, &t->event, err);
  t->sequence_number = row->sequence_number;
  t->event.sequence_number = trilha_published_sequence(row);
  t->due.sealed = row->sealed;
  if (row->sealed.data != NULL && (t->due.sealed.data = trilha_arena_copy(&t->arena, row->sealed)) == NULL)
    return trilha_error_no_memory(err);
  return status;
}

static trilha_status confirm(const trilha_call *call, void *connection, trilha_buffer *receipt, trilha_error *err) {
  const retry *t = call->feed;
  if (receipt == NULL)
    return t->r->store->delivery->dead_letter_resolve_in(t->r->store, connection, t->id, t->token, err);
  trilha_receipt_add_retry(receipt, t->id, t->token);
  return TRILHA_OK;
}

/* A settled row has no lease left to renew. */
static trilha_status is_committed(const trilha_call *call, bool *ret_committed, trilha_error *err) {
  const retry *t = call->feed;
  trilha_error own = {0};
  *ret_committed = t->r->store->delivery->dead_letter_extend(t->r->store, t->id, t->token, t->lease_ms, soon(), &own) ==
                   TRILHA_CONFLICT;
  return *ret_committed ? TRILHA_OK : trilha_error_copy(err, &own);
}

static trilha_status settle(const trilha_call *call, const trilha_failed_delivery *failed, trilha_error *err) {
  const retry *t = call->feed;
  trilha_status status = TRILHA_OK;
  if (TRILHA_FAULT("consumer.reprocess.before_settle"))
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point");
  if (failed == NULL && call->confirmed)
    trilha_deadletter_say_gauge(t->r->deadletter);
  else
    status = trilha_deadletter_settle(t->r->deadletter, t->id, t->token, failed, err);
  /* The store resolves a dead letter that an erasure keeps from ever being delivered. */
  const bool resolved = failed == NULL || trilha_text_is(failed->message, TRILHA_ERASED_REFUSAL " [SUBJECT_ERASED]");
  t->done->reprocessados += status == TRILHA_OK && resolved;
  t->done->failed += status == TRILHA_OK && !resolved;
  return status;
}

static trilha_status succeed(const trilha_call *call, trilha_error *err) {
  return settle(call, NULL, err);
}

static trilha_status fail(const trilha_call *call, trilha_failed_delivery failed, trilha_error *err) {
  return settle(call, &failed, err);
}

static const trilha_feed_operations retry_feed = {confirm, is_committed, NULL, succeed, fail, true, NULL};

static trilha_status run_row(const trilha_reprocess_how *how, retry *t, trilha_error *err) {
  const trilha_reprocessor *r = t->r;
  const trilha_consumer_options options = {
      .colonia = how->colonia,
      .handler = how->handler,
      .batch_handler = how->batch_handler,
      .handler_nome = how->handler_nome,
      .user = how->user,
      .max_attempts = (unsigned)how->max_attempts,
      .guarantee = how->atomic ? TRILHA_GUARANTEE_ATOMIC : TRILHA_GUARANTEE_DURABLE};
  trilha_caller caller = {.bus = r->bus, .store = r->store, .options = &options, .current = how->current};
  trilha_call call = {
      .op = &retry_feed, .feed = t, .events = &t->event, .due = &t->due, .count = 1, .attempt = t->attempts};
  trilha_status status = TRILHA_OK;
  if (how->consumer != NULL) {
    caller.run = how->consumer->run_reprocessed;
    caller.run_user = how->consumer->before_reprocess_user;
  }
  if (t->attempts >= trilha_deadletter_max_attempts(r->deadletter, how->max_attempts))
    status = r->store->delivery->dead_letter_last_attempt(r->store, t->id, t->token, soon(), err);
  if (status == TRILHA_OK) status = trilha_call_deliver(&caller, &call, err);
  trilha_caller_done(&caller);
  return status;
}

/* --- many rows -------------------------------------------------------------------------------------------------- */

typedef struct listed {
  int64_t *ids;
  size_t count, capacity;
} listed;

static trilha_status list_id(void *user, const trilha_dead_letter_row *row, trilha_error *err) {
  listed *l = user;
  if (l->count == l->capacity) {
    size_t capacity = l->capacity == 0 ? 64 : l->capacity * 2;
    int64_t *ids = realloc(l->ids, capacity * sizeof *ids);
    if (ids == NULL) return trilha_error_no_memory(err);
    l->ids = ids;
    l->capacity = capacity;
  }
  l->ids[l->count++] = row->id;
  return TRILHA_OK;
}

/* The rows pending now, oldest first: what this run will try, each once. */
static trilha_status list_pending(const trilha_reprocessor *r, const trilha_reprocess_how *how, listed *l,
                                  trilha_error *err) {
  trilha_dead_letter_filter filter = {.colonia = how->colonia, .status = TRILHA_TEXT("pendente")};
  for (;;) {
    size_t before = l->count;
    int64_t after = l->count == 0 ? 0 : l->ids[l->count - 1];
    trilha_status status =
        r->store->delivery->dead_letters_list(r->store, &filter, after, 500, soon(), list_id, l, err);
    if (status != TRILHA_OK || l->count - before < 500) return status;
  }
}

static void say_overtaken(const trilha_reprocessor *r, const retry *t, const trilha_error *error) {
  trilha_fields fields = {0};
  trilha_fields_i64(&fields, "dead_letter", t->id);
  trilha_fields_error(&fields, error);
  trilha_emit(r->diagnostics, TRILHA_WARNING, "dlq.retry_overtaken",
              "a retry took longer than its lease and changed nothing", &fields);
}

/* The event is read before its row is taken, so that an unreadable archive costs the row no attempt. */
static trilha_status read_event(retry *t, int64_t id, const atomic_bool *stop, trilha_error *err) {
  trilha_store *store = t->r->store;
  const trilha_dead_letter_filter filter = {.colonia = t->how->colonia, .status = TRILHA_TEXT("pendente"), .id = id};
  const trilha_status status =
      store->delivery->dead_letters_list(store, &filter, id - 1, 1, soon(), note_event, t, err);
  if (status != TRILHA_OK || !t->wanted) return status;
  return store->op->event_by_id(store, t->event_id, trilha_deadline_or_stop(soon(), stop), load, t, err);
}

static bool must_end(const trilha_reprocessor *r, const trilha_reprocess_how *how) {
  return (how->stop != NULL && atomic_load(how->stop)) ||
         (how->consumer != NULL && trilha_consumer_must_end(how->consumer)) ||
         (how->until_drain && trilha_bus_phase_of(r->bus) == TRILHA_BUS_DRAINING);
}

/* A dead letter may well crash the process, so it never runs beside a suspect. False: the run must end. */
static bool enter(const retry *t) {
  if (t->how->consumer != NULL) return trilha_consumer_admit(t->how->consumer, &t->event, 0);
  while (!trilha_suspects_enter()) {
    if (must_end(t->r, t->how)) return false;
    trilha_clock_sleep_ms(TRILHA_SUSPECT_POLL_MS);
  }
  return true;
}

/* A concurrent consumer releases its admission when all of its calls have ended. */
static void leave(trilha_consumer *consumer) {
  if (consumer == NULL)
    trilha_suspects_leave();
  else if (consumer->run_reprocessed == NULL)
    trilha_consumer_release(consumer);
}

static trilha_status take_and_run(retry *t, holding *held, int64_t id, const trilha_audit_row **audit,
                                  trilha_error *err) {
  const trilha_reprocessor *r = t->r;
  const trilha_reprocess_how *how = t->how;
  trilha_error own = {0};
  const trilha_kafka_feed *kafka = how->consumer == NULL ? NULL : how->consumer->feed;
  trilha_status status = r->store->delivery->dead_letters_take(r->store, how->colonia, how->types, how->type_count, &id,
                                                               1, 1, TRILHA_TEXT("reprocess"), t->lease_ms, *audit,
                                                               soon(), take_row, t, &t->token, err);
  if (status != TRILHA_OK || t->id == 0) return status;
  *audit = NULL;
  hold(held, t->id, t->token);
  status = trilha_kafka_begin_reprocess(kafka, t->event.event_id, &own);
  if (status == TRILHA_OK) status = run_row(how, t, &own);
  hold(held, 0, 0);
  if (status == TRILHA_OK) status = trilha_kafka_end_reprocess(kafka, t->event.event_id, &own);
  if (status != TRILHA_CONFLICT) return trilha_error_copy(err, &own);
  say_overtaken(r, t, &own); /* the lease expired, and another process has the row */
  return TRILHA_OK;
}

/* *audit: written with the first row that is taken, NULL from there on. */
static trilha_status run_id(retry *t, holding *held, int64_t id, const trilha_audit_row **audit, trilha_error *err) {
  trilha_consumer *consumer = t->how->consumer;
  const trilha_kafka_feed *kafka = consumer == NULL ? NULL : consumer->feed;
  bool inherited = false;
  trilha_status status = TRILHA_OK;
  if (t->in_copy)
    status = trilha_event_is_inherited(t->r->store, trilha_text_of(t->event.tipo), t->sequence_number, &inherited, err);
  if (status != TRILHA_OK || inherited) return status;
  status = trilha_kafka_may_reprocess(kafka, t->event.event_id, &t->wanted, err);
  if (status == TRILHA_OK && t->wanted && consumer != NULL && consumer->before_reprocess != NULL) {
    status = consumer->before_reprocess(consumer->before_reprocess_user, &t->event, err);
    t->wanted = !trilha_consumer_must_end(consumer);
  }
  if (status != TRILHA_OK || !t->wanted) return status;
  if (!enter(t)) {
    t->done->reason = "not finished in time";
    return TRILHA_OK;
  }
  status = take_and_run(t, held, id, audit, err);
  leave(consumer);
  return status;
}

bool trilha_reprocess_left_unreadable(const trilha_error *error) {
  return strncmp(error->code, "ARCHIVE_", strlen("ARCHIVE_")) == 0;
}

/* Rows whose archived event cannot be read stay pending, and the first such error is returned after the other rows.
 * After a slow failure no more files are tried, because each could take as long. */
static trilha_status run_all(const trilha_reprocessor *r, const trilha_reprocess_how *how, const int64_t *ids,
                             size_t count, const trilha_audit_row **audit, trilha_reprocessed *done,
                             trilha_error *err) {
  holding held;
  trilha_error unreadable = {0};
  atomic_bool skips_files = false;
  bool in_copy = false;
  trilha_deadline progress_at = trilha_deadline_in_ms(PROGRESS_MS);
  trilha_status status = trilha_event_is_inherited(r->store, (trilha_text){0}, 0, &in_copy, err);
  if (status == TRILHA_OK) status = holding_begin(&held, r, how->lease_ms, err);
  if (status != TRILHA_OK) return status;
  for (size_t at = 0; status == TRILHA_OK && at < count; at++) {
    if (must_end(r, how)) {
      done->reason = "not finished in time";
      break;
    }
    if (how->requests_of != NULL && trilha_deadline_passed(progress_at)) {
      trilha_reprocess_note_progress(r->store, how->requests_of, done);
      progress_at = trilha_deadline_in_ms(PROGRESS_MS);
    }
    retry t = {.r = r, .how = how, .done = done, .in_copy = in_copy, .lease_ms = held.lease_ms};
    trilha_error own = {0};
    const trilha_deadline slow = trilha_deadline_in_ms(SLOW_FAILURE_MS);
    status = trilha_bus_can_call(r->bus, how->colonia, &own);
    if (status == TRILHA_OK && ids[at] > 0)
      status = read_event(&t, ids[at], atomic_load(&skips_files) ? &skips_files : how->stop, &own);
    if (status != TRILHA_OK && trilha_reprocess_left_unreadable(&own)) {
      if (unreadable.status == TRILHA_OK) unreadable = own;
      if (trilha_deadline_passed(slow)) atomic_store(&skips_files, true);
      done->failed++;
      status = TRILHA_OK;
    } else if (status != TRILHA_OK) {
      trilha_error_copy(err, &own);
    } else if (t.wanted) {
      status = run_id(&t, &held, ids[at], audit, err);
    }
    trilha_arena_done(&t.arena);
  }
  holding_end(&held);
  return status == TRILHA_OK ? trilha_error_copy(err, &unreadable) : status;
}

trilha_status trilha_reprocess_rows(const trilha_reprocessor *r, const trilha_reprocess_how *how,
                                    trilha_reprocessed *ret_reprocessed, trilha_error *err) {
  listed pending = {0};
  *ret_reprocessed = (trilha_reprocessed){0};
  trilha_error own = {0};
  trilha_status status = TRILHA_OK;
  const int64_t *ids = how->ids;
  size_t count = how->id_count;
  const trilha_audit_row *audit = how->audit;
  int64_t recovered; /* rows that a crash left `retrying`: there may be no durable consumer that looks after them */
  status = r->store->delivery->dead_letters_recover(r->store, soon(), &recovered, &own);
  if (count == 0 && status == TRILHA_OK) {
    status = list_pending(r, how, &pending, &own);
    ids = pending.ids;
    count = pending.count;
  }
  if (status == TRILHA_OK && count > 0) status = run_all(r, how, ids, count, &audit, ret_reprocessed, &own);
  free(pending.ids);
  if (status == TRILHA_OK && ret_reprocessed->reason == NULL &&
      ret_reprocessed->reprocessados + ret_reprocessed->failed == 0)
    ret_reprocessed->reason = "nothing pending";
  return trilha_error_copy(err, &own);
}

trilha_status trilha_reprocess_explain(const trilha_reprocessor *r, const trilha_reprocessed *done, trilha_error *err) {
  bool in_copy = false;
  if (!trilha_text_is(trilha_text_of(done->reason), "nothing pending")) return TRILHA_OK;
  const trilha_status status = trilha_event_is_inherited(r->store, (trilha_text){0}, 0, &in_copy, err);
  return status == TRILHA_OK && in_copy ? trilha_consumer_copy_held(err) : status;
}

/* --- a whole colony --------------------------------------------------------------------------------------------- */

trilha_status trilha_reprocess_wait(const trilha_reprocessor *r, int64_t request, unsigned wait_ms,
                                    trilha_reprocessed *done, trilha_error *err) {
  const trilha_delivery_operations *op = r->store->delivery;
  trilha_deadline end = trilha_deadline_in_ms(wait_ms == 0 ? TRILHA_REPROCESS_WAIT_MS : wait_ms);
  const trilha_bus_phase first_phase = trilha_bus_phase_of(r->bus);
  for (;;) {
    bool finished;
    trilha_status status =
        op->request_read(r->store, request, soon(), &finished, &done->reprocessados, &done->failed, err);
    if (status != TRILHA_OK) return status;
    if (finished) {
      done->reason = done->reprocessados + done->failed == 0 ? "nothing pending" : NULL;
      return trilha_reprocess_explain(r, done, err);
    }
    /* A shutdown may have stopped the consumer that would answer, and it waits for this call. */
    const trilha_bus_phase phase = trilha_bus_phase_of(r->bus);
    if (trilha_deadline_passed(end) || phase != first_phase || phase == TRILHA_BUS_CLOSING) break;
    trilha_clock_sleep_ms(POLL_MS);
  }
  done->reason = "not finished in time";
  return TRILHA_OK;
}

trilha_status trilha_reprocess_obstacle(const trilha_reprocessor *r, trilha_text colonia, const char **ret_obstacle,
                                        const char **ret_why_left, trilha_error *err) {
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_text *types = NULL;
  size_t type_count = 0;
  trilha_chosen pending = {.filter = {.colonia = colonia, .status = TRILHA_TEXT("pendente"), .limit = INT64_MAX - 1}};
  trilha_status status = trilha_bus_listened_types(r->bus, colonia, &arena, &types, &type_count, err);
  for (size_t i = 0; status == TRILHA_OK && i < type_count; i++) trilha_chosen_add_type(&pending, types[i]);
  if (status == TRILHA_OK) status = trilha_chosen_begin(r->store, &pending, err);
  if (status == TRILHA_OK) status = trilha_chosen_add_all(r->store, &pending, err);
  *ret_obstacle = type_count == 0 ? trilha_chosen_obstacle(&pending) : NULL;
  *ret_why_left = trilha_chosen_unhandled(&pending) == 0 ? NULL
                  : pending.paused                       ? "colony paused"
                                                         : "no handler for the type";
  trilha_chosen_done(&pending);
  return status;
}

trilha_status trilha_reprocess_colony(const trilha_reprocessor *r, trilha_text colonia, trilha_text user,
                                      const trilha_audit_row *audit, unsigned wait_ms,
                                      trilha_reprocessed *ret_reprocessed, trilha_error *err) {
  *ret_reprocessed = (trilha_reprocessed){0};
  trilha_arena arena = {0};
  trilha_text *types = NULL;
  size_t type_count = 0;
  trilha_status status = trilha_bus_listened_types(r->bus, colonia, &arena, &types, &type_count, err);
  if (status == TRILHA_OK && type_count != 0) { /* types that nobody listens to here are left alone (ruling R17) */
    trilha_reprocess_how how = {.colonia = colonia, .types = types, .type_count = type_count, .audit = audit};
    how.until_drain = trilha_bus_phase_of(r->bus) == TRILHA_BUS_RUNNING; /* a shutdown hook may ask for a whole run */
    status = trilha_reprocess_rows(r, &how, ret_reprocessed, err);
    if (status == TRILHA_OK) status = trilha_reprocess_explain(r, ret_reprocessed, err);
  }
  trilha_arena_done(&arena);
  if (status != TRILHA_OK || type_count != 0) return status;
  int64_t request;
  bool listening, withdrawn;
  const trilha_delivery_operations *op = r->store->delivery;
  status = op->request_create(r->store, colonia, user, audit, soon(), &request, &listening, err);
  if (status != TRILHA_OK) return status;
  ret_reprocessed->reason = "no live listener";
  if (listening) status = trilha_reprocess_wait(r, request, wait_ms, ret_reprocessed, err);
  if (status != TRILHA_OK || !trilha_text_is(trilha_text_of(ret_reprocessed->reason), "not finished in time"))
    return status;
  return op->request_withdraw(r->store, request, soon(), &withdrawn, err);
}

/* --- one event ---------------------------------------------------------------------------------------------------- */

trilha_status trilha_redeliver_event(const trilha_reprocessor *r, trilha_text colonia, const trilha_event *event,
                                     trilha_error *err) {
  unsigned char id[16];
  trilha_outcome outcome = {0};
  TRILHA_BUFFER_SCOPED handler_nome;
  trilha_buffer_init(&handler_nome, 0);
  if (!trilha_uuid_parse(trilha_text_of(event->event_id), id))
    return trilha_error_set(err, TRILHA_USAGE, "UUID_INVALID", "event_id must be a UUID");
  trilha_status status = trilha_bus_deliver_now(r->bus, colonia, event, 1, &outcome, &handler_nome, err);
  if (status != TRILHA_OK) return status;
  if (outcome.success) {
    bool resolved;
    status = r->store->delivery->dead_letter_resolve(r->store, id, colonia, soon(), &resolved, err);
    if (status == TRILHA_OK && resolved) trilha_deadletter_say_gauge(r->deadletter);
  } else {
    trilha_failed_delivery failed = {.event = event,
                                     .colonia = colonia,
                                     .handler_nome = trilha_buffer_text(&handler_nome),
                                     .message = trilha_buffer_text(&outcome.message),
                                     .stack = trilha_buffer_text(&outcome.stack),
                                     .cause = outcome.cause};
    status = trilha_deadletter_record(r->deadletter, &failed, err);
  }
  trilha_outcome_done(&outcome);
  return status;
}
