/* bus/timeout: each colony's time limit, and a call of a handler that can be abandoned.
 *
 * The handler gets copies of its events and of its context, so nothing that it reads belongs to the delivering thread
 * or to the bus.
 *
 * Locks and ownership: the bus's mutex guards the limits, and is taken before a pool's. The handler runs on a thread of
 * its colony's pool while the delivering thread waits. A call's mutex guards `entries` and `expired`, and is taken
 * after the live mutex. The delivering thread frees the call, unless it was abandoned: then the pool's thread does. */
#include "bus/timeout.h"

#include <stdlib.h>

#include "base/error.h"
#include "base/timed.h"
#include "os/os.h"

/* --- limits ----------------------------------------------------------------------------------------------------- */

/* One per colony, kept as long as the bus. Each has its own pool, so that stuck calls stop no other colony. */
typedef struct trilha_limit {
  struct trilha_limit *next;
  bool has_own;
  unsigned timeout_ms;
  unsigned longest_call_ms; /* of the limits that single calls have set for themselves */
  trilha_timed_pool *pool;
  char colonia[];
} trilha_limit;

/* Bus mutex held. */
static trilha_limit *known_limit(const trilha_bus *bus, trilha_text colonia) {
  trilha_limit *limit = bus->limits;
  while (limit != NULL && !trilha_text_is(colonia, limit->colonia)) limit = limit->next;
  return limit;
}

/* Bus mutex held. NULL when out of memory. */
static trilha_limit *limit_of(trilha_bus *bus, trilha_text colonia) {
  trilha_limit *limit = known_limit(bus, colonia);
  if (limit != NULL) return limit;
  limit = calloc(1, sizeof *limit + colonia.size + 1);
  if (limit == NULL) return NULL;
  limit->pool = trilha_timed_pool_new();
  if (limit->pool == NULL) {
    free(limit);
    return NULL;
  }
  memcpy(limit->colonia, colonia.data, colonia.size);
  limit->next = bus->limits;
  bus->limits = limit;
  return limit;
}

trilha_status trilha_bus_set_timeout(trilha_bus *bus, trilha_text colonia, unsigned timeout_ms, trilha_error *err) {
  trilha_status status =
      colonia.data == NULL ? TRILHA_OK : trilha_bus_check_name(colonia, "colonia", TRILHA_COLONIA_CHARS_MAX, err);
  if (status != TRILHA_OK) return status;
  pthread_mutex_lock(&bus->mutex);
  trilha_limit *limit = colonia.data == NULL ? NULL : limit_of(bus, colonia);
  if (limit != NULL) {
    limit->has_own = true;
    limit->timeout_ms = timeout_ms;
  } else if (colonia.data == NULL) {
    bus->default_timeout_ms = timeout_ms;
  } else {
    status = trilha_error_no_memory(err);
  }
  if (timeout_ms != 0) atomic_store(&bus->has_limits, true);
  pthread_mutex_unlock(&bus->mutex);
  return status;
}

/* *ret_pool NULL: the colony has no limit. */
static trilha_status find_limit(trilha_bus *bus, trilha_text colonia, trilha_timed_pool **ret_pool,
                                unsigned *ret_timeout_ms, trilha_error *err) {
  pthread_mutex_lock(&bus->mutex);
  const trilha_limit *limit = limit_of(bus, colonia);
  *ret_timeout_ms = limit != NULL && limit->has_own ? limit->timeout_ms : bus->default_timeout_ms;
  pthread_mutex_unlock(&bus->mutex);
  *ret_pool = limit == NULL || *ret_timeout_ms == 0 ? NULL : limit->pool;
  return limit == NULL && *ret_timeout_ms != 0 ? trilha_error_no_memory(err) : TRILHA_OK;
}

unsigned trilha_bus_timeout_ms(trilha_bus *bus, trilha_text colonia) {
  if (!atomic_load(&bus->has_limits)) return 0;
  pthread_mutex_lock(&bus->mutex);
  const trilha_limit *limit = known_limit(bus, colonia);
  const unsigned timeout_ms = limit != NULL && limit->has_own ? limit->timeout_ms : bus->default_timeout_ms;
  pthread_mutex_unlock(&bus->mutex);
  return timeout_ms;
}

void trilha_bus_note_call_timeout(trilha_bus *bus, trilha_text colonia, unsigned timeout_ms) {
  pthread_mutex_lock(&bus->mutex);
  trilha_limit *limit = limit_of(bus, colonia);
  if (limit != NULL && timeout_ms > limit->longest_call_ms) limit->longest_call_ms = timeout_ms;
  pthread_mutex_unlock(&bus->mutex);
}

unsigned trilha_bus_longest_timeout_ms(trilha_bus *bus, trilha_text colonia) {
  unsigned longest_ms = trilha_bus_timeout_ms(bus, colonia);
  pthread_mutex_lock(&bus->mutex);
  const trilha_limit *limit = known_limit(bus, colonia);
  if (limit != NULL && limit->longest_call_ms > longest_ms) longest_ms = limit->longest_call_ms;
  pthread_mutex_unlock(&bus->mutex);
  return longest_ms;
}

trilha_status trilha_bus_can_call(trilha_bus *bus, trilha_text colonia, trilha_error *err) {
  trilha_timed_pool *pool = NULL;
  unsigned timeout_ms = 0;
  trilha_status status = bus->deferred == NULL ? TRILHA_OK : bus->deferred->can_call(bus->deferred_user, err);
  if (status != TRILHA_OK || !atomic_load(&bus->has_limits)) return status;
  status = find_limit(bus, colonia, &pool, &timeout_ms, err);
  return pool == NULL ? status : trilha_timed_pool_check(pool, err);
}

void trilha_bus_count_timeouts(trilha_bus *bus, trilha_timeout_counts *sum) {
  pthread_mutex_lock(&bus->mutex);
  for (const trilha_limit *limit = bus->limits; limit != NULL; limit = limit->next)
    trilha_timed_pool_count(limit->pool, sum);
  pthread_mutex_unlock(&bus->mutex);
  if (bus->deferred != NULL) bus->deferred->count_timeouts(bus->deferred_user, sum);
}

void trilha_limits_free(trilha_bus *bus) {
  while (bus->limits != NULL) {
    trilha_limit *limit = bus->limits;
    bus->limits = limit->next;
    trilha_timed_pool_free(limit->pool);
    free(limit);
  }
}

/* --- one call --------------------------------------------------------------------------------------------------- */

struct trilha_timed_call {
  trilha_timed_job job; /* first */
  trilha_arena arena;
  trilha_attempt attempt;
  struct trilha_delivery delivery;
  trilha_outcome outcome;
  trilha_status status;

  pthread_mutex_t mutex;
  pthread_cond_t left;
  unsigned entries;
  bool expired;

  /* Written between enter and leave. */
  bool registered; /* in live->running */
  int socket;      /* a duplicate of that of the handler's transaction; -1: none */
};

trilha_status trilha_timed_call_enter(trilha_timed_call *call, trilha_error *err) {
  pthread_mutex_lock(&call->mutex);
  bool allowed = !call->expired || call->entries > 0;
  if (allowed) call->entries++;
  pthread_mutex_unlock(&call->mutex);
  if (allowed) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_CANCELLED, "HANDLER_TIMED_OUT",
                          "this call passed its time limit and its delivery has failed: roll back and return");
}

void trilha_timed_call_leave(trilha_timed_call *call) {
  pthread_mutex_lock(&call->mutex);
  call->entries--;
  pthread_cond_signal(&call->left);
  pthread_mutex_unlock(&call->mutex);
}

trilha_status trilha_timed_call_advance(trilha_timed_call *call, void *connection, trilha_error *err) {
  const trilha_attempt *attempt = &call->attempt;
  trilha_status status = trilha_timed_call_enter(call, err);
  if (status != TRILHA_OK) return status;
  status = attempt->advance(attempt->advance_user, connection, err);
  if (status == TRILHA_OK && attempt->connection_socket != NULL) {
    /* The handler may close its connection, after which the descriptor's number can mean another socket. */
    if (call->socket >= 0) trilha_os_socket_close(call->socket);
    call->socket = trilha_os_socket_duplicate(attempt->connection_socket(connection));
  }
  trilha_timed_call_leave(call);
  return status;
}

static void run(trilha_timed_job *job) {
  trilha_timed_call *call = (trilha_timed_call *)(void *)job;
  if (trilha_timed_call_enter(call, NULL) != TRILHA_OK) return;
  trilha_delivery_enter(call->delivery.bus->live, &call->delivery);
  call->registered = true;
  trilha_timed_call_leave(call);
  call->status = trilha_call_handler(&call->delivery);
}

/* Ends everything that ties the call to the bus and to the handler's connection. */
static void detach(trilha_timed_call *call) {
  if (call->registered) trilha_delivery_leave(call->delivery.bus->live, &call->delivery);
  if (call->socket >= 0) trilha_os_socket_close(call->socket);
}

static void expire(trilha_timed_job *job) {
  trilha_timed_call *call = (trilha_timed_call *)(void *)job;
  pthread_mutex_lock(&call->mutex);
  call->expired = true;
  while (call->entries > 0) pthread_cond_wait(&call->left, &call->mutex);
  pthread_mutex_unlock(&call->mutex);
  if (call->socket >= 0) trilha_os_socket_abort(call->socket);
  detach(call);
}

static void discard(trilha_timed_job *take_job) {
  trilha_timed_call *call = (trilha_timed_call *)(void *)take_job;
  trilha_outcome_done(&call->outcome);
  trilha_arena_done(&call->arena);
  pthread_cond_destroy(&call->left);
  pthread_mutex_destroy(&call->mutex);
  free(call);
}

bool trilha_bus_copy_event(trilha_arena *arena, const trilha_event *from, trilha_event *to) {
  *to = *from;
  const char **const texts[] = {&to->event_id,    &to->tipo,           &to->versao_schema, &to->timestamp,
                                &to->origem,      &to->correlacao_id,  &to->criado_em,     &to->tenant_id,
                                &to->company_id,  &to->aggregate_type, &to->aggregate_key, &to->causation_id,
                                &to->traceparent, &to->tracestate};
  for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
    if (*texts[i] == NULL) continue;
    *texts[i] = trilha_arena_copy(arena, trilha_text_of(*texts[i]));
    if (*texts[i] == NULL) return false;
  }
  to->payload = trilha_arena_copy(arena, (trilha_text){from->payload, from->payload_size});
  return to->payload != NULL;
}

static bool copy_delivery(trilha_timed_call *call, const struct trilha_delivery *from) {
  const size_t count = from->attempt->count == 0 ? 1 : from->attempt->count;
  trilha_event *events = trilha_arena_array(&call->arena, count, sizeof *events);
  const trilha_text colonia = {trilha_arena_copy(&call->arena, from->colonia), from->colonia.size};
  if (events == NULL || colonia.data == NULL) return false;
  for (size_t i = 0; i < count; i++)
    if (!trilha_bus_copy_event(&call->arena, &from->attempt->event[i], &events[i])) return false;
  call->attempt = *from->attempt;
  call->attempt.event = events;
  struct trilha_delivery *to = &call->delivery;
  trilha_delivery_begin(to, from->bus, colonia);
  to->timed = call;
  to->attempt = &call->attempt;
  to->outcome = &call->outcome;
  to->ticket = from->ticket;
  to->depth = from->depth;
  to->trace = from->trace; /* read only between enter and leave */
  memcpy(to->traceparent, from->traceparent, strlen(from->traceparent) + 1);
  return true;
}

static trilha_timed_call *call_new(const struct trilha_delivery *from) {
  trilha_timed_call *call = calloc(1, sizeof *call);
  if (call == NULL) return NULL;
  call->job = (trilha_timed_job){run, expire, discard};
  call->socket = -1;
  pthread_mutex_init(&call->mutex, NULL);
  pthread_cond_init(&call->left, NULL);
  if (copy_delivery(call, from)) return call;
  discard(&call->job);
  return NULL;
}

static trilha_status fail(struct trilha_delivery *delivery, const trilha_error *why) {
  const trilha_attempt *attempt = delivery->attempt;
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", attempt->colonia);
  trilha_fields_text(&fields, "handler_nome", attempt->handler_nome);
  trilha_fields_string(&fields, "event_id", attempt->event->event_id);
  trilha_fields_i64(&fields, "sequence_number", attempt->event->sequence_number);
  trilha_fields_error(&fields, why);
  delivery->outcome->timed_out = why->status == TRILHA_TIMEOUT;
  if (delivery->outcome->timed_out)
    trilha_emit(&delivery->bus->diagnostics, TRILHA_ERROR, "event.handler_timed_out",
                "a handler passed its time limit and its call was abandoned", &fields);
  delivery->outcome->own_text = delivery->outcome->message.size == 0;
  trilha_buffer_add_format(&delivery->outcome->message, "%s [%s]", why->text, why->code);
  return why->status;
}

trilha_status trilha_delivery_time_out(trilha_delivery *delivery, unsigned timeout_ms) {
  trilha_error why = {0};
  trilha_bus_timed_out(timeout_ms, &why);
  return fail(delivery, &why);
}

static bool limits_itself(const struct trilha_delivery *delivery) {
  const trilha_deferred_subscribers *deferred = delivery->bus->deferred;
  const trilha_attempt *attempt = delivery->attempt;
  if (deferred == NULL) return false;
  if (attempt->handler != NULL) return attempt->handler == deferred->handler;
  return attempt->batch_handler == deferred->batch_handler;
}

trilha_status trilha_call_within_limit(struct trilha_delivery *delivery) {
  if (limits_itself(delivery)) return trilha_call_handler(delivery);
  trilha_error why = {0};
  trilha_timed_pool *pool = NULL;
  unsigned timeout_ms = 0;
  if (find_limit(delivery->bus, delivery->colonia, &pool, &timeout_ms, &why) != TRILHA_OK) return fail(delivery, &why);
  if (pool == NULL) return trilha_call_handler(delivery);
  trilha_timed_call *call = call_new(delivery);
  if (call == NULL) {
    trilha_error_no_memory(&why);
    return fail(delivery, &why);
  }
  trilha_status status = trilha_timed_run(pool, &call->job, timeout_ms, &why);
  if (status == TRILHA_TIMEOUT) return fail(delivery, &why);
  detach(call);
  *delivery->outcome = call->outcome;
  call->outcome = (trilha_outcome){0};
  status = status == TRILHA_OK ? call->status : fail(delivery, &why);
  discard(&call->job);
  return status;
}
