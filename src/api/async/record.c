/* async/record: the thread that writes the subscriptions' dead letters.
 *
 * Those that wait share a transaction, so that a shutdown can record a whole backlog.
 * Locks and ownership: async->mutex guards the list, and is not held while the store is used. The thread owns the
 * deliveries that it has taken from the list until it retires them. */
#include "async/async_internal.h"

enum {
  BATCH_MAX = 250,
  /* How long writing goes on after a shutdown's deadline: */
  BATCH_GRACE_MS = 10000, /* while the store accepts batches */
  SINGLE_GRACE_MS = 1000  /* after it has refused one */
};

void trilha_async_report_dropped(const trilha_async *async, size_t count, int64_t first_sequence) {
  trilha_fields fields = {0};
  trilha_fields_i64(&fields, "deliveries", (int64_t)count);
  trilha_fields_i64(&fields, "sequence_number", first_sequence);
  trilha_emit(&async->sink, TRILHA_ERROR, "async.deliveries_dropped",
              "stored events did not reach a subscription and have no dead letter; replay from this sequence number",
              &fields);
}

trilha_failed_delivery trilha_async_failure_of(const trilha_async_delivery *failed) {
  return (trilha_failed_delivery){.event = failed->content->events,
                                  .stored_payload = failed->content->stored_payload,
                                  .colonia = failed->colonia,
                                  .handler_nome = failed->handler_nome,
                                  .message = trilha_buffer_text(&failed->message),
                                  .stack = trilha_buffer_text(&failed->stack),
                                  .cause = failed->cause,
                                  .own_text = failed->ending != TRILHA_ASYNC_FAILED};
}

static bool has_time(trilha_async *async, int64_t grace_ms) {
  pthread_mutex_lock(&async->mutex);
  const bool has = !async->cancelled || trilha_clock_monotonic_ns() - async->deadline_ns <= grace_ms * 1000000;
  pthread_mutex_unlock(&async->mutex);
  return has;
}

/* Writes a batch from *next on, and moves *next past what was tried. False: the time is over. */
static bool record_batch(trilha_async *async, const trilha_async_delivery **next) {
  trilha_failed_delivery batch[BATCH_MAX];
  const trilha_async_delivery *after = *next;
  size_t count = 0;
  if (!has_time(async, BATCH_GRACE_MS)) return false;
  for (; after != NULL && count < BATCH_MAX; after = after->next_dead_letter)
    batch[count++] = trilha_async_failure_of(after->failed);
  if (count > 1 && trilha_deadletter_record_all(async->parts.deadletter, batch, count, NULL) == TRILHA_OK) {
    *next = after;
    return true;
  }
  /* One that the store refuses must not cost the others. Each reports its own failure. */
  for (size_t i = 0; i < count && *next != NULL; i++, *next = (*next)->next_dead_letter) {
    if (count > 1 && !has_time(async, SINGLE_GRACE_MS)) return false;
    (void)!trilha_deadletter_record(async->parts.deadletter, &batch[i], NULL);
  }
  return true;
}

static void record_list(trilha_async *async, const trilha_async_delivery *d) {
  int64_t lowest = INT64_MAX;
  size_t dropped = 0;
  for (bool in_time = true; d != NULL && in_time;) in_time = record_batch(async, &d);
  for (; d != NULL; d = d->next_dead_letter, dropped++)
    if (d->content->events->sequence_number < lowest) lowest = d->content->events->sequence_number;
  if (dropped > 0) trilha_async_report_dropped(async, dropped, lowest);
}

void *trilha_async_record(void *user) {
  trilha_async *async = user;
  pthread_mutex_lock(&async->mutex);
  while (!async->closed) {
    trilha_async_delivery *first = async->first_dead_letter;
    if (first == NULL) {
      pthread_cond_wait(&async->record, &async->mutex);
      continue;
    }
    async->first_dead_letter = async->last_dead_letter = NULL;
    pthread_mutex_unlock(&async->mutex);
    record_list(async, first);
    pthread_mutex_lock(&async->mutex);
    /* They are retired last, so that a report comes before TRILHA_ASYNC_CLOSED. */
    for (trilha_async_delivery *d = first, *next; d != NULL; d = next) {
      next = d->next_dead_letter;
      trilha_async_retire(async, d);
    }
  }
  pthread_mutex_unlock(&async->mutex);
  return NULL;
}
