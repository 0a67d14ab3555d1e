/* async/retry: retries of subscriptions.
 *
 * The caller runs a queue's deliveries one after the other without asking. So the deliveries behind one that may be
 * retried are withheld until it has ended. A retry is a new delivery at the head of the queue, withheld until its time.
 */
#include "async/async_internal.h"

void trilha_async_post_withheld(trilha_async *async, trilha_async_queue *queue) {
  while (queue->withheld != NULL && queue->barrier == NULL && queue->withheld->retry_at_ns == 0) {
    trilha_async_delivery *d = queue->withheld;
    queue->withheld = d->next;
    if (d->policy.attempts != 0) queue->barrier = d;
    atomic_fetch_add(&d->references, 1);
    trilha_async_post(async, &d->node);
  }
}

bool trilha_async_schedule_retry(trilha_async *async, trilha_async_delivery *failed) {
  trilha_async_queue *queue = failed->queue;
  if (failed->ending == TRILHA_ASYNC_CANCELLED || async->closing || async->retries_ended) return false;
  const int64_t delay_ms = trilha_retry_delay_ms(&failed->policy, failed->failures + 1, failed->permanent);
  const trilha_async_item *item = &failed->node.item;
  trilha_async_delivery *d = delay_ms == 0
                                 ? NULL
                                 : trilha_async_delivery_new(failed->content, failed->colonia, failed->handler_nome,
                                                             item->token, item->attempt + 1);
  if (d == NULL) return false;
  const int64_t now_ns = trilha_clock_monotonic_ns();
  d->policy = failed->policy;
  d->subscription = failed->subscription;
  d->failures = failed->failures + 1;
  d->first_failed_ns = failed->failures == 0 ? now_ns : failed->first_failed_ns;
  d->retry_at_ns = now_ns + delay_ms * 1000000;
  d->last_of_event = failed->last_of_event;
  failed->last_of_event = false; /* the event's bytes and its dead letter are the retry's now */
  failed->retry_delay_ms = delay_ms;
  trilha_async_subscribed(async, queue, d);
  trilha_async_open_after(async, failed, d);
  queue->withheld = d;
  pthread_cond_signal(&async->supervise);
  return true;
}

int64_t trilha_async_post_due_retries(trilha_async *async, int64_t now_ns) {
  int64_t earliest_ns = INT64_MAX;
  for (trilha_async_queue *queue = async->queues; queue != NULL; queue = queue->next) {
    trilha_async_delivery *d = queue->withheld;
    if (d == NULL || d->retry_at_ns == 0) continue;
    if (d->retry_at_ns <= now_ns || d->policy.attempts == 0 || async->closing || async->retries_ended) {
      d->retry_at_ns = 0;
      trilha_async_post_withheld(async, queue);
      trilha_async_wake(async);
    } else if (d->retry_at_ns < earliest_ns) {
      earliest_ns = d->retry_at_ns;
    }
  }
  return earliest_ns;
}

void trilha_async_end_retries_of(trilha_async *async, const trilha_async_queue *queue, int64_t subscription) {
  for (trilha_async_delivery *d = queue->first; d != NULL; d = d->next)
    if (d->subscription == subscription) d->policy = (trilha_retry_policy){0};
  pthread_cond_signal(&async->supervise);
}

void trilha_async_end_retries(trilha_async *async) {
  if (trilha_async_check(async, true, "", NULL) != TRILHA_OK) return;
  pthread_mutex_lock(&async->mutex);
  async->retries_ended = true;
  pthread_cond_signal(&async->supervise);
  pthread_mutex_unlock(&async->mutex);
}

size_t trilha_async_count_retrying(const trilha_async *async) {
  size_t count = 0;
  for (const trilha_async_queue *queue = async->queues; queue != NULL; queue = queue->next)
    count += queue->first != NULL && queue->first->failures != 0;
  for (const trilha_async_task *task = async->tasks; task != NULL; task = task->next)
    count += task->consumer != NULL && trilha_consumer_is_retrying(task->consumer);
  return count;
}
