/* async/supervise: the thread that enforces time limits and the shutdown's deadline. It never waits for the store. */
#include "async/async_internal.h"
#include "base/diagnostics.h"

/* Locked. When the delivery times out or, if it has not started, is withdrawn. INT64_MAX: never. */
static int64_t limit_of(const trilha_async *async, const trilha_async_delivery *d) {
  int64_t limit_ns = INT64_MAX;
  const int64_t limits = d->overdue ? TRILHA_ASYNC_LATE_FACTOR_MAX : 1;
  if (d->started_ns != 0 && d->timeout_ms != 0) limit_ns = d->started_ns + limits * d->timeout_ms * 1000000;
  if (d->started_ns == 0 && d->begin_by_ns != 0) limit_ns = d->begin_by_ns;
  if (d->started_ns == 0 && d->take_by_ns != 0)
    limit_ns = d->taken ? async->caller_seen_ns + (int64_t)d->lease_ms * 1000000 : d->take_by_ns;
  return limit_ns;
}

/* Locked. Abandons the deliveries that have passed their limit, and returns the earliest limit of the others. */
static int64_t expire(trilha_async *async, int64_t now_ns, trilha_async_ended *ended) {
  int64_t earliest_ns = INT64_MAX;
  for (trilha_async_delivery *d = async->heads, *next; d != NULL; d = next) {
    next = d->next_head;
    const bool runs = d->started_ns != 0;
    if (runs && d->may_run_late && !d->overdue && limit_of(async, d) <= now_ns) trilha_async_set_overdue(async, d);
    const int64_t limit_ns = limit_of(async, d);
    if (limit_ns <= now_ns)
      trilha_async_abandon(async, d, runs ? TRILHA_ASYNC_TIMED_OUT : TRILHA_ASYNC_CANCELLED, ended);
    else if (limit_ns < earliest_ns)
      earliest_ns = limit_ns;
  }
  return earliest_ns;
}

/* Locked. */
static void cancel_all(trilha_async *async, trilha_async_ended *ended) {
  async->cancelled = true;
  trilha_async_cancel_publishes(async);
  while (async->heads != NULL) trilha_async_abandon(async, async->heads, TRILHA_ASYNC_CANCELLED, ended);
}

/* The next process repeats such a call and goes on, so the order holds only if the abandoned one ends with its process.
 * A subscriber's call becomes a dead letter instead. */
static void warn_if_abandoned(trilha_async *async, const trilha_async_delivery *d) {
  if (d->ending != TRILHA_ASYNC_CANCELLED || !d->taken || d->started_ns == 0 || d->queue != NULL) return;
  const trilha_envelope *message = d->content->envelope;
  trilha_fields fields = {0};
  if (message != NULL) {
    trilha_fields_text(&fields, "destination", message->destination);
    trilha_fields_text(&fields, "message_id", message->message_id);
    trilha_fields_text(&fields, "type", message->message_type);
  } else {
    trilha_fields_text(&fields, "colonia", d->colonia);
    if (d->content->count > 0) trilha_fields_string(&fields, "event_id", d->content->events->event_id);
  }
  trilha_emit(
      &async->sink, TRILHA_WARNING, "async.call_abandoned",
      "the shutdown's time ended while a handler was running, so another process repeats its call. Unless the "
      "handler stops or this process exits now, its effects can come out of order; allow the shutdown more time",
      &fields);
}

/* Locked. Completions that wait to be taken do not keep a shutdown open: they come before its item. */
static bool is_drained(const trilha_async *async) {
  return async->closing && async->publishes.uncompleted == 0 && async->deliveries == 0 && async->tasks == NULL;
}

void *trilha_async_supervise(void *user) {
  trilha_async *async = user;
  pthread_mutex_lock(&async->mutex);
  while (!is_drained(async)) {
    trilha_async_ended ended = {0};
    const int64_t now_ns = trilha_clock_monotonic_ns();
    int64_t wake_ns = expire(async, now_ns, &ended);
    const int64_t retry_ns = trilha_async_post_due_retries(async, now_ns);
    if (retry_ns < wake_ns) wake_ns = retry_ns;
    const int64_t check_ns = trilha_async_check_caller(async, now_ns, &ended);
    if (check_ns < wake_ns) wake_ns = check_ns;
    if (now_ns >= async->deadline_ns)
      cancel_all(async, &ended);
    else if (async->deadline_ns < wake_ns)
      wake_ns = async->deadline_ns;
    if (ended.first != NULL) {
      pthread_mutex_unlock(&async->mutex);
      for (const trilha_async_delivery *d = ended.first; d != NULL; d = d->next) warn_if_abandoned(async, d);
      trilha_async_finish(async, &ended);
      pthread_mutex_lock(&async->mutex);
    } else if (!trilha_async_reap(async) && !is_drained(async)) {
      async->supervisor_wakes_ns = wake_ns;
      trilha_async_wait_until(async, &async->supervise, wake_ns);
    }
  }
  TRILHA_ASSERT(async->heads == NULL && async->backlog == 0 && async->publishes.first == NULL);
  TRILHA_ASSERT(async->first_dead_letter == NULL);
  async->closed = true;
  if (async->closed_node != NULL) trilha_async_post(async, async->closed_node);
  async->closed_node = NULL;
  trilha_async_wake(async);
  pthread_cond_broadcast(&async->publishes.arrived);
  pthread_cond_broadcast(&async->publishes.vacant);
  pthread_cond_signal(&async->record);
  pthread_mutex_unlock(&async->mutex);
  return NULL;
}
