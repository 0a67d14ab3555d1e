/* async/consume: an ordinary durable consumer whose handler offers each call as a delivery and waits for its end.
 *
 * Locks and ownership: the module's mutex guards a delivery's `waiter`. A concurrent call belongs to the consumer's
 * thread; the thread that ends its delivery only reads it, to wake that thread. */
#include <stdlib.h>

#include "async/async_internal.h"
#include "base/error.h"
#include "os/os.h"
#include "trilha/kafka.h"

/* --- the handler ------------------------------------------------------------------------------------------------- */

static trilha_async_delivery *delivery_new(const trilha_async_task *task, const trilha_event *events, size_t count,
                                           const trilha_delivery *context) {
  const trilha_text colonia = trilha_text_of(trilha_delivery_colonia(context));
  trilha_async_content *content = trilha_async_content_copy(events, count);
  trilha_async_delivery *d = trilha_async_delivery_new(content, colonia, (trilha_text){0}, task->node.item.token,
                                                       trilha_delivery_attempt(context));
  const char *traceparent = trilha_delivery_traceparent(context);
  if (d != NULL && traceparent != NULL)
    d->node.item.traceparent = trilha_arena_copy(&content->arena, trilha_text_of(traceparent));
  trilha_async_content_release(content);
  if (d == NULL) return NULL;
  d->finish = trilha_async_wake_waiter;
  d->lease_ms = task->lease_ms;
  d->timeout_ms = d->default_timeout_ms = trilha_bus_timeout_ms(task->async->parts.bus, colonia);
  return d;
}

static trilha_status report(const trilha_async_delivery *d, trilha_delivery *context) {
  switch (d->ending) {
    case TRILHA_ASYNC_SUCCEEDED:
      return TRILHA_OK;
    case TRILHA_ASYNC_FAILED:
      if (d->permanent) trilha_delivery_mark_permanent(context);
      trilha_delivery_set_cause(context, d->cause);
      return trilha_delivery_fail_with_stack(context, trilha_buffer_text(&d->message), trilha_buffer_text(&d->stack));
    case TRILHA_ASYNC_TIMED_OUT:
      return trilha_delivery_time_out(context, d->timeout_ms);
    default:
      return trilha_delivery_cancel(context);
  }
}

static bool can_start(void *user) {
  const trilha_async_task *task = user;
  trilha_async *async = task->async;
  pthread_mutex_lock(&async->mutex);
  const bool can =
      (async->first == NULL || async->takes != task->stalled_at_take) && !trilha_async_backlog_full(async, 1);
  pthread_mutex_unlock(&async->mutex);
  return can;
}

/* Locked. The handler may publish, so it waits here until the subscriptions have room, rather than be refused later.
 * False: the delivery was not offered. */
static bool offer(const trilha_async_task *task, trilha_async_delivery *d) {
  trilha_async *async = task->async;
  d->take_by_ns = trilha_deadline_in_ms(task->lease_ms).monotonic_ns;
  while (trilha_async_backlog_full(async, 1) && !task->stopping && trilha_clock_monotonic_ns() < d->take_by_ns)
    trilha_async_wait_until(async, &async->room, d->take_by_ns);
  if (trilha_async_backlog_full(async, 1)) return false;
  atomic_fetch_add(&d->references, 1);
  trilha_async_offer(async, d);
  trilha_async_supervise_at(async, d->take_by_ns);
  return true;
}

/* Locked. */
static void stall_unless_started(trilha_async_task *task, const trilha_async_delivery *d) {
  if (d->started_ns != 0 || d->ending == TRILHA_ASYNC_SUCCEEDED || d->ending == TRILHA_ASYNC_FAILED || task->stopping)
    return;
  task->stalled_at_take = task->async->takes;
  trilha_consumer_stall(task->consumer, can_start);
}

static trilha_status conclude(trilha_async_delivery *take_delivery, int take_socket, trilha_delivery *context) {
  if (take_socket >= 0 && take_delivery->ending >= TRILHA_ASYNC_TIMED_OUT) trilha_os_socket_abort(take_socket);
  if (take_socket >= 0) trilha_os_socket_close(take_socket);
  const trilha_status status = report(take_delivery, context);
  trilha_async_delivery_release(take_delivery);
  return status;
}

trilha_status trilha_async_handle_batch(void *user, const trilha_event *events, size_t count,
                                        trilha_delivery *context) {
  trilha_async_task *task = user;
  trilha_async *async = task->async;
  int socket = -1;
  trilha_async_delivery *d = delivery_new(task, events, count, context);
  if (d == NULL) return trilha_delivery_fail(context, "out of memory before the handler was called");
  pthread_mutex_lock(&async->mutex);
  if (offer(task, d)) {
    trilha_async_await(async, d, context, &socket);
    trilha_async_retire(async, d);
  }
  stall_unless_started(task, d);
  pthread_mutex_unlock(&async->mutex);
  if (trilha_async_crashed_in(async, d) && task->consumer != NULL) trilha_consumer_note_crash(task->consumer);
  return conclude(d, socket, context);
}

trilha_status trilha_async_handle_one(void *task, const trilha_event *event, trilha_delivery *context) {
  return trilha_async_handle_batch(task, event, 1, context);
}

/* --- concurrent calls: no thread waits for them ------------------------------------------------------------------ */

typedef struct concurrent_call {
  trilha_async_waiter waiter; /* first; its semaphore is unused */
  trilha_async_task *task;
  trilha_async_delivery *delivery;
  void (*ended)(void *argument);
  void *argument;
} concurrent_call;

static void wake_consumer(trilha_async *async, trilha_async_delivery *d) {
  const concurrent_call *call = (concurrent_call *)(void *)d->waiter;
  call->ended(call->argument);
}

static void *begin_call(void *user, const trilha_event *event, trilha_delivery *context, void (*ended)(void *),
                        void *argument) {
  trilha_async_task *task = user;
  concurrent_call *call = malloc(sizeof *call);
  trilha_async_delivery *d = call == NULL ? NULL : delivery_new(task, event, 1, context);
  if (d == NULL) {
    free(call);
    trilha_delivery_fail(context, "out of memory before the handler was called");
    ended(argument);
    return NULL;
  }
  *call = (concurrent_call){{.context = context, .socket = -1}, task, d, ended, argument};
  d->finish = wake_consumer;
  pthread_mutex_lock(&task->async->mutex);
  const bool offered = offer(task, d);
  if (offered)
    d->waiter = &call->waiter;
  else
    stall_unless_started(task, d);
  trilha_async_unlock_and_wake(task->async);
  if (!offered) ended(argument);
  return call;
}

static trilha_status end_call(void *take_call) {
  concurrent_call *call = take_call;
  if (call == NULL) return TRILHA_NO_MEMORY;
  trilha_async *async = call->task->async;
  trilha_async_delivery *d = call->delivery;
  pthread_mutex_lock(&async->mutex);
  while (call->waiter.users > 0) pthread_cond_wait(&async->room, &async->mutex);
  if (d->waiter != NULL) trilha_async_retire(async, d);
  d->waiter = NULL;
  stall_unless_started(call->task, d);
  pthread_mutex_unlock(&async->mutex);
  if (trilha_async_crashed_in(async, d)) trilha_consumer_note_crash(call->task->consumer);
  const trilha_status status = conclude(d, call->waiter.socket, call->waiter.context);
  free(call);
  return status;
}

static const trilha_deferred_handler concurrent_handler = {begin_call, end_call};

/* --- the consumer ------------------------------------------------------------------------------------------------ */

static trilha_status run(void *consumer, trilha_error *err) {
  return trilha_consumer_run_until_stopped(consumer, err);
}

static void stop(void *consumer) {
  trilha_consumer_ask_stop(consumer);
}

static void destroy(void *consumer) {
  trilha_consumer_destroy(consumer);
}

/* `status` is that of making the consumer. */
static trilha_status start(trilha_status status, trilha_async_task *task, trilha_consumer *consumer, int64_t *ret_id,
                           trilha_error *error) {
  if (status != TRILHA_OK) {
    free(task);
    return status;
  }
  task->subject = consumer;
  task->run = run;
  task->stop = stop;
  task->destroy = destroy;
  return trilha_async_task_start(task, ret_id, error);
}

trilha_status trilha_async_consume(trilha_async *async, const trilha_consumer_options *options, bool batches,
                                   uint64_t token, int64_t *ret_id, trilha_error *error) {
  trilha_status status = trilha_async_check_log(async, options != NULL, "the options", error);
  if (status != TRILHA_OK) return status;
  trilha_async_task *task = trilha_async_task_new(async, token);
  if (task == NULL) return trilha_error_no_memory(error);
  trilha_consumer *consumer = NULL;
  trilha_consumer_options own = *options;
  own.handler = batches ? NULL : trilha_async_handle_one;
  own.batch_handler = batches ? trilha_async_handle_batch : NULL;
  own.user = task;
  status = trilha_consumer_new(trilha_async_handle(async), &own, &consumer, error);
  if (status == TRILHA_OK) trilha_consumer_defer(consumer, &concurrent_handler);
  task->consumer = consumer;
  task->lease_ms = own.lease_ms == 0 ? TRILHA_CONSUMER_LEASE_MS : own.lease_ms;
  return start(status, task, consumer, ret_id, error);
}

trilha_status trilha_async_forward(trilha_async *async, uint64_t token, int64_t *ret_id, trilha_error *error) {
  trilha_status status = trilha_async_check_log(async, true, "nothing", error);
  if (status != TRILHA_OK) return status;
  trilha_async_task *task = trilha_async_task_new(async, token);
  if (task == NULL) return trilha_error_no_memory(error);
  trilha_consumer *forwarder = NULL;
  status = trilha_kafka_forwarder_new(trilha_async_handle(async), false, &forwarder, error);
  return start(status, task, forwarder, ret_id, error);
}

/* --- the effect's transaction ------------------------------------------------------------------------------------ */

/* Locked. NULL: see err, whose status is in *ret_status. */
static trilha_async_delivery *find_with_cursor(trilha_async *async, uint64_t id, trilha_status *ret_status,
                                               trilha_error *err) {
  trilha_async_delivery *d = trilha_async_find(async, id);
  if (d != NULL && d->waiter != NULL && d->waiter->context != NULL && d->waiter->users == 0) return d;
  if (d == NULL)
    *ret_status = trilha_async_no_delivery(err);
  else if (d->waiter != NULL && d->waiter->users > 0)
    *ret_status = trilha_error_set(err, TRILHA_USAGE, "DELIVERY_BUSY",
                                   "another thread is moving this delivery's cursor: move it in one transaction only");
  else
    *ret_status = trilha_error_set(err, TRILHA_UNSUPPORTED, "NO_CURSOR",
                                   "this delivery has no cursor: only a durable consumer's does");
  return NULL;
}

trilha_status trilha_async_receipt(trilha_async *async, uint64_t delivery, char **ret_receipt, trilha_error *error) {
  TRILHA_BUFFER_SCOPED receipt = {0};
  trilha_status status = trilha_async_check(async, ret_receipt != NULL, "ret_receipt", error);
  if (status != TRILHA_OK) return status;
  pthread_mutex_lock(&async->mutex);
  const trilha_async_delivery *d = find_with_cursor(async, delivery, &status, error);
  if (d != NULL) status = trilha_delivery_receipt(d->waiter->context, d->timeout_ms, &receipt, error);
  pthread_mutex_unlock(&async->mutex);
  if (status != TRILHA_OK) return status;
  return trilha_buffer_finish(&receipt, ret_receipt, NULL, error);
}

trilha_status trilha_async_advance_in(trilha_async *async, uint64_t delivery, void *connection, trilha_error *error) {
  trilha_status status = trilha_async_check(async, connection != NULL, "the connection", error);
  if (status != TRILHA_OK) return status;
  pthread_mutex_lock(&async->mutex);
  const trilha_async_delivery *d = find_with_cursor(async, delivery, &status, error);
  trilha_async_waiter *waiter = d == NULL ? NULL : d->waiter;
  if (waiter != NULL) waiter->users++;
  pthread_mutex_unlock(&async->mutex);
  if (waiter == NULL) return status;
  status = trilha_delivery_advance_in(waiter->context, connection, error);
  const int socket = status == TRILHA_OK ? trilha_delivery_socket(waiter->context, connection) : -1;
  if (socket >= 0) {
    /* The handler may close its connection, after which the descriptor's number can mean another socket. */
    if (waiter->socket >= 0) trilha_os_socket_close(waiter->socket);
    waiter->socket = trilha_os_socket_duplicate(socket);
  }
  pthread_mutex_lock(&async->mutex);
  TRILHA_ASSERT(waiter->users > 0);
  waiter->users--;
  pthread_cond_broadcast(&async->room);
  pthread_mutex_unlock(&async->mutex);
  return status;
}
